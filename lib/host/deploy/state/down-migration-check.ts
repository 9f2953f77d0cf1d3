import { isOtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { Home } from '../home/home.ts'

/** Whether the installed release can convert its state to the previous version's schema. */
export async function canMigrateDown(
  disk: Disk,
  home: Home,
  { release, prev }: Pointer
): Promise<boolean> {
  try {
    const { state } = await readOtaJson(disk, home.tree(release))
    return state.downTo.includes(Number(prev?.gen.split('-')[0]))
  } catch (error) {
    if (isOtaError(error)) return false
    throw error
  }
}
