import { appendFile, readdir, readFile } from 'node:fs/promises'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Outcome } from './cells.ts'
import { distPath } from '../../tools/paths.ts'

/** One finished row as a line of the file. */
interface Row {
  readonly id: string
  readonly runs: number
  /** Digest of the code that was measured: rows of another are played again. */
  readonly code: string
  readonly outcomes: Readonly<Record<string, Outcome>>
}

/** Rows that are finished, in a file if one is named: a bench that was stopped goes on. */
export class Rows {
  readonly #path: string | null
  readonly #code: string
  readonly #done: Map<string, Row['outcomes']>

  private constructor(path: string | null, code: string, done: Map<string, Row['outcomes']>) {
    this.#path = path
    this.#code = code
    this.#done = done
  }

  /** Reads what was played with as many runs by the same code. */
  static async open(path: string | null, runs: number): Promise<Rows> {
    const code = await codeDigest()
    const text = path === null ? '' : await readFile(path, 'utf8').catch(absent)
    const rows = text
      .split('\n')
      // a line that was cut off with the process is played again
      .filter((line) => line.endsWith('}'))
      .map((line) => JSON.parse(line) as Row)
      .filter((row) => row.runs === runs && row.code === code)
    return new Rows(path, code, new Map(rows.map(({ id, outcomes }) => [id, outcomes])))
  }

  get(id: string): Row['outcomes'] | undefined {
    return this.#done.get(id)
  }

  async add(id: string, runs: number, outcomes: Row['outcomes']): Promise<void> {
    this.#done.set(id, outcomes)
    const row: Row = { id, runs, code: this.#code, outcomes }
    if (this.#path !== null) await appendFile(this.#path, `${JSON.stringify(row)}\n`)
  }
}

function absent(error: unknown): string {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
  throw error
}

const measured = ['lib/crowd', 'lib/rollout/gate', 'lib/rollout/plan', 'test/bench/gate']

async function codeDigest(): Promise<string> {
  const hash = createHash('sha256')
  for (const folder of measured) {
    const names = await readdir(distPath(folder))
    for (const name of names.filter((one) => one.endsWith('.js')).toSorted()) {
      hash.update(await readFile(join(distPath(folder), name)))
    }
  }
  return hash.digest('hex').slice(0, 16)
}
