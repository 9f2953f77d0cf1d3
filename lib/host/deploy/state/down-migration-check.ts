import type { Disk } from '../../../core/base/ports.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { Home } from '../home/home.ts'
import { orNull } from '../../../core/base/errors.ts'

/** Whether the installed release can convert its state to the previous version's schema. */
export async function canMigrateDown(
  disk: Disk,
  home: Home,
  { release, prev }: Pointer
): Promise<boolean> {
  const ota = await orNull(() => readOtaJson(disk, home.tree(release)))
  return ota?.state.downTo.includes(Number(prev?.gen.split('-')[0])) ?? false
}
