import type { Site } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { readRunSpec } from '../../spec/runspec.ts'
import { orNull } from '../../../../core/base/errors.ts'

/** The stored form has no other mark, because older daemons wrote and read none. */
export function isDataSpec({ runner, argv }: RunSpec): boolean {
  return runner === undefined && argv.length === 0
}

/** Null for another kind of release, or if the run spec cannot be read. */
export async function readDataSpec({ disk, home }: Site, release: string): Promise<RunSpec | null> {
  const spec = await orNull(() => readRunSpec(disk, home.runSpec(release)))
  return spec !== null && isDataSpec(spec) ? spec : null
}
