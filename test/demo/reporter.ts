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
    this.#line(text)
  }

  /** Redraws the fleet status on a terminal; elsewhere prints only changes. */
  fleet(fleet: Fleet, load: Load | null, facts: Facts): void {
    const key = JSON.stringify(facts)
    if (this.#live) return this.#draw(fleet, load, facts)
    if (key === this.#last) return
    this.#last = key
    if (this.#json) this.#line(JSON.stringify({ tag: 'fleet', data: facts }))
    else this.#line(`  ${formatFacts(facts)}`)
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
      return `${String(member.index).padStart(2)} ${label.padEnd(7)}${mark(member.status?.state)}`
    })
    for (let at = 0; at < cells.length; at += 5)
      this.#paint(`  ${cells.slice(at, at + 5).join('  ')}`)
    this.#paint(`  ${formatFacts(facts)}`)
    if (load !== null) this.#paint(`  load: ${load.answered} answered, ${load.lost} lost`)
  }

  #paint(text: string): void {
    this.#drawn++
    this.#line(text.slice(0, process.stdout.columns))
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

function formatFacts(facts: Facts): string {
  return Object.entries(facts)
    .map(([name, value]) => (name === 'phase' ? String(value) : `${name} ${value}`))
    .join('  ')
}
