import { isOtaError } from '../../../../core/base/errors.ts'
import type { Site } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { readRunSpec } from '../../spec/runspec.ts'

/** The stored form has no other mark, because older daemons wrote and read none. */
export function isDataSpec({ runner, argv }: RunSpec): boolean {
  return runner === undefined && argv.length === 0
}

/** Null for another kind of release, or if the run spec cannot be read. */
export async function readDataSpec({ disk, home }: Site, release: string): Promise<RunSpec | null> {
  try {
    const spec = await readRunSpec(disk, home.runSpec(release))
    return isDataSpec(spec) ? spec : null
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}
