import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { fromText, toText } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { UnitFile } from './unit-files.ts'

/** The command that runs this installation's `ota-node`. */
export const ownProgram: readonly string[] = [
  process.execPath,
  fileURLToPath(new URL('../../../bin/ota-node.js', import.meta.url))
]

/** The text of an installed unit, or null. */
export async function readUnit(disk: Disk, folder: string, file: string): Promise<string | null> {
  const bytes = await disk.read(join(folder, file))
  return bytes === null ? null : toText(bytes)
}

export async function writeUnit(disk: Disk, folder: string, unit: UnitFile): Promise<void> {
  const path = join(folder, unit.file)
  try {
    await disk.makeFolder(folder, 0o755)
    await disk.writeDurable(path, fromText(unit.text))
    await disk.chmod(path, 0o644)
  } catch (cause) {
    if (!isOtaError(cause, 'NO_PERMISSION')) throw cause
    throw new OtaError('NO_PERMISSION', `${path} cannot be written`, {
      hint: 'run as root, or print the unit with --dry-run and install it manually',
      cause
    })
  }
}
