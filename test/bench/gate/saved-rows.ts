import { appendFile, readdir, readFile } from 'node:fs/promises'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Outcome } from './scenarios.ts'
import { distPath } from '../../support/paths.ts'

/** One finished row as a line of the file. */
interface Row {
  readonly id: string
  readonly runs: number
  /** Digest of the measured code; rows with another digest are rerun. */
  readonly code: string
  readonly outcomes: Readonly<Record<string, Outcome>>
}

/** Finished rows, optionally saved to a file so that an interrupted benchmark can resume. */
export class Rows {
  readonly #path: string | null
  readonly #code: string
  readonly #done: Map<string, Row['outcomes']>

  private constructor(path: string | null, code: string, done: Map<string, Row['outcomes']>) {
    this.#path = path
    this.#code = code
    this.#done = done
  }

  /** Loads the rows with the same run count and code digest. */
  static async open(path: string | null, runs: number): Promise<Rows> {
    const code = await codeDigest()
    const text = path === null ? '' : await readFile(path, 'utf8').catch(emptyIfMissing)
    const rows = text
      .split('\n')
      // Ignore a truncated line.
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

function emptyIfMissing(error: unknown): string {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
  throw error
}

const measured = ['lib/evidence', 'lib/rollout/gate', 'lib/rollout/plan', 'test/bench/gate']

async function codeDigest(): Promise<string> {
  const hash = createHash('sha256')
  for (const folder of measured) {
    const names = await readdir(distPath(folder))
    for (const name of names.filter((file) => file.endsWith('.js')).toSorted()) {
      hash.update(await readFile(join(distPath(folder), name)))
    }
  }
  return hash.digest('hex').slice(0, 16)
}
