/** Reads what real database drivers have printed; see `fixtures/database-errors`. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { repoRoot } from '../paths.ts'

export interface Recording {
  /** As in `postgresql/node-pg`. */
  readonly driver: string
  /** Those that have this output, each as `outage/down/tcp` or `control/syntax/tcp`. */
  readonly situations: readonly string[]
  readonly output: string
}

const folder = join(repoRoot, 'fixtures', 'database-errors', 'outputs')

/** Leaves out the runs that did not fail. */
export function readRecordings(): readonly Recording[] {
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' }).toSorted()
  return files
    .filter((file) => file.endsWith('.txt'))
    .flatMap((file) => {
      const entries = readFileSync(join(folder, file), 'utf8').split(/^=== /m).slice(1)
      return entries.map((entry) => {
        const end = entry.indexOf('\n')
        const situations = entry.slice(0, end).split(' ')
        return { driver: file.replace('.txt', ''), situations, output: entry.slice(end + 1) }
      })
    })
    .filter(({ output }) => output !== '(no failure)\n')
}
