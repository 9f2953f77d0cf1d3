import { closeSync, mkdirSync, openSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../../core/base/errors.ts'
import { EDGES } from '../../../core/cutover/edges/edge-numbers.ts'
import type { JournalDraft } from '../../../core/records/journal-line.ts'

/**
 * Fault injection for tests. `OTA_CRASH_AFTER_EDGE=EDGE[:COUNT][,…]` kills this process with
 * SIGKILL once that edge (a number or name from `EDGES`) has been journaled COUNT times, by default
 * once. A marker in `run/` makes each entry fire only once per home.
 */
export class CrashPoint {
  readonly #run: string
  readonly #entries: readonly { readonly edge: number; readonly count: number }[]
  readonly #seen = new Map<number, number>()

  constructor(run: string, setting: string | undefined) {
    this.#run = run
    this.#entries = (setting ?? '')
      .split(',')
      .filter((entry) => entry !== '')
      .map((entry) => {
        const [edge = '', count = '1'] = entry.split(':')
        return { edge: parseEdge(edge), count: Number(count) }
      })
  }

  /** Call after `lines` are on disk. */
  passed(lines: readonly JournalDraft[]): void {
    if (this.#entries.length === 0) return
    for (const line of lines) {
      if (line.tag !== 'edge') continue
      const seen = (this.#seen.get(line.edge) ?? 0) + 1
      this.#seen.set(line.edge, seen)
      const entry = this.#entries.find(({ edge, count }) => edge === line.edge && count === seen)
      if (entry !== undefined && this.#mark(entry.edge, entry.count)) {
        process.kill(process.pid, 'SIGKILL')
      }
    }
  }

  #mark(edge: number, count: number): boolean {
    mkdirSync(this.#run, { recursive: true, mode: 0o700 })
    try {
      closeSync(openSync(join(this.#run, `crashed-${edge}-${count}`), 'wx', 0o600))
      return true
    } catch (error) {
      if (errorCode(error) === 'EEXIST') return false
      throw error
    }
  }
}

function parseEdge(edge: string): number {
  const named = Object.entries(EDGES).find(([, name]) => name === edge)
  return Number(named?.[0] ?? edge)
}
