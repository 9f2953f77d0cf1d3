import { appendFile, readdir, readFile } from 'node:fs/promises'
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import { distPath } from '../../support/paths.ts'

/** One finished piece of work as a line of the file. */
interface Row {
  readonly id: string
  /** Digest of the measured code; rows with another digest are rerun. */
  readonly code: string
  readonly result: unknown
}

/** Finished work, optionally saved to a file so that a benchmark can resume or be split. */
export class Rows {
  readonly #path: string | null
  readonly #code: string
  readonly #done: Map<string, unknown>

  private constructor(path: string | null, code: string, done: Map<string, unknown>) {
    this.#path = path
    this.#code = code
    this.#done = done
  }

  /** Loads the rows with the same code digest. */
  static async open(path: string | null): Promise<Rows> {
    const code = await codeDigest()
    const text = path === null ? '' : await readFile(path, 'utf8').catch(emptyIfMissing)
    const rows = text
      .split('\n')
      // Ignore a truncated line.
      .filter((line) => line.endsWith('}'))
      .map((line) => JSON.parse(line) as Row)
      .filter((row) => row.code === code)
    return new Rows(path, code, new Map(rows.map(({ id, result }) => [id, result])))
  }

  /** The saved result, or that of `run`. The id must name all of its parameters. */
  async resultOf<T>(id: string, run: () => T): Promise<T> {
    if (this.#done.has(id)) return this.#done.get(id) as T
    const result = run()
    this.#done.set(id, result)
    const row: Row = { id, code: this.#code, result }
    if (this.#path !== null) await appendFile(this.#path, `${JSON.stringify(row)}\n`)
    return result
  }
}

function emptyIfMissing(error: unknown): string {
  if (error instanceof Error && 'code' in error && error.code === 'ENOENT') return ''
  throw error
}

const measured = ['lib/core/evidence', 'lib/core/rollout', 'lib/publisher/sim', 'test/bench/gate']

async function codeDigest(): Promise<string> {
  const hash = createHash('sha256')
  for (const folder of measured) {
    const names = await readdir(distPath(folder), { recursive: true })
    for (const name of names.filter((file) => file.endsWith('.js')).toSorted()) {
      hash.update(await readFile(join(distPath(folder), name)))
    }
  }
  return hash.digest('hex').slice(0, 16)
}
