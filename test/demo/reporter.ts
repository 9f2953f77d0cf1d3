import type { Fleet } from './fleet.ts'
import type { Load } from './load.ts'

/** A status snapshot, rendered as text or JSON. */
export interface Facts {
  readonly phase: string
  readonly [fact: string]: string | number | boolean | null
}

/** Prints demo progress: a live view on a terminal, otherwise lines, or NDJSON with `--json`. */
export class DemoReporter {
  readonly #json: boolean
  readonly #live: boolean
  readonly #startMs = performance.now()
  readonly #printed = new Set<string>()
  #drawn = 0
  #last = ''

  constructor(json: boolean) {
    this.#json = json
    this.#live = !json && process.stdout.isTTY
  }

  /** Prints a permanent progress line. */
  step(text: string, facts: Facts): void {
    if (this.#json) return this.#line(JSON.stringify({ tag: 'step', data: { text, ...facts } }))
    this.#erase()
    const seconds = Math.round((performance.now() - this.#startMs) / 1_000)
    this.#line(`${Math.floor(seconds / 60)}:${String(seconds % 60).padStart(2, '0')}  ${text}`)
  }

  /** Prints what a node has done, unless it has been printed before. */
  event(text: string): void {
    if (this.#printed.has(text)) return
    this.#printed.add(text)
    this.step(this.#json ? text : `  ${text}`, { phase: 'node' })
  }

  /** Redraws the fleet status on a terminal. With `--json`, prints its changes. */
  fleet(fleet: Fleet, load: Load | null, facts: Facts): void {
    const key = JSON.stringify(facts)
    if (this.#live) return this.#draw(fleet, load, facts)
    if (!this.#json || key === this.#last) return
    this.#last = key
    this.#line(JSON.stringify({ tag: 'fleet', data: facts }))
  }

  /** Prints the summary table. */
  table(rows: readonly (readonly [string, string])[]): void {
    if (this.#json) return
    this.#erase()
    const width = Math.max(...rows.map(([name]) => name.length))
    for (const [name, value] of rows) this.#line(`  ${name.padEnd(width)}  ${value}`)
  }

  final(data: object): void {
    if (this.#json) this.#line(JSON.stringify({ tag: 'final', ...data }))
  }

  #draw(fleet: Fleet, load: Load | null, facts: Facts): void {
    this.#erase()
    const cells = fleet.members.map((member) => {
      const label = member.status?.running?.label ?? '–'
      return `${String(member.index + 1).padStart(2)} ${label.padEnd(7)}${mark(member.status?.state)}`
    })
    for (let at = 0; at < cells.length; at += 5)
      this.#paint(`  ${cells.slice(at, at + 5).join('  ')}`)
    this.#paint(`  waiting for ${facts.phase}`)
    if (load !== null) this.#paint(`  load: ${load.answered} answered, ${load.lost} failed`)
  }

  #paint(text: string): void {
    this.#drawn++
    this.#line(text.slice(0, process.stdout.columns || 80))
  }

  #erase(): void {
    if (this.#drawn > 0) process.stdout.write(`\u001b[${this.#drawn}A\u001b[0J`)
    this.#drawn = 0
  }

  #line(text: string): void {
    process.stdout.write(`${text}\n`)
  }
}

/** A one-character indicator of a node's state. */
function mark(state: string | undefined): string {
  if (state === undefined) return ' '
  if (state === 'trial' || state === 'cutover') return '*'
  if (state === 'back' || state === 'stuck') return '!'
  return ' '
}
