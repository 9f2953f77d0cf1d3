import { isOtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { readRunSpec } from '../app/runspec.ts'
import type { RunSpec } from '../app/runspec-format.ts'
import type { Home } from '../home/home.ts'

/** The run spec of a data release. Null for a program, or if the file cannot be read. */
export async function readDataSpec(
  disk: Disk,
  home: Home,
  release: string
): Promise<RunSpec | null> {
  try {
    const spec = await readRunSpec(disk, home.runSpec(release))
    return spec.argv.length === 0 ? spec : null
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}
