/** Installs and restarts the unit that `setup` has generated. */
import { join } from 'node:path'
import { OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { unitFolder } from '../../../daemon/systemd/installed-services.ts'
import {
  isActive,
  readUnit,
  systemctl,
  writeUnit
} from '../../../daemon/systemd/service-manager.ts'
import { isOutdatedUnit, type UnitFile } from '../../../daemon/systemd/unit-files.ts'
import type { CommandContext } from '../../shared/program.ts'
import type { StartedUnit } from './wait-for-app.ts'

/** Writes and enables the unit. One that was edited by hand is kept. */
export async function installUnit(
  { out }: CommandContext,
  disk: Disk,
  unit: UnitFile
): Promise<StartedUnit> {
  const started = { unit: unit.file.replace(/\.service$/, ''), sinceMs: Date.now() }
  const path = join(unitFolder, unit.file)
  const existing = await readUnit(disk, unitFolder, unit.file)
  if (existing === '') {
    throw new OtaError('CONFIG_INVALID', `${unit.file} is masked`, {
      hint: `run: systemctl unmask ${started.unit}`
    })
  }
  if (existing !== unit.text) {
    if (existing === null || isOutdatedUnit(existing, unit.text)) {
      await writeUnit(disk, unitFolder, unit)
    } else out.warn(`${path} differs from the generated unit and was kept`)
  }
  await systemctl(['daemon-reload'])
  await systemctl(['enable', unit.file])
  return started
}

export async function restartUnit(
  { out, signal }: CommandContext,
  { unit }: StartedUnit
): Promise<void> {
  const file = `${unit}.service`
  out.progress(`starting ${unit}`, '')
  await systemctl(['restart', file], signal).catch(async (error: unknown) => {
    // A failed start is reported from the journal, which has its cause.
    if (signal.aborted || (await isActive(file))) throw error
  })
}
