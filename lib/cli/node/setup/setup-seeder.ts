/** The part of `setup --seed` that differs from a node's: the restricted unit and its first start. */
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isOtaError, orNull, OtaError } from '../../../core/base/errors.ts'
import { escapeText } from '../../../core/base/format-text.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { readSeederLog } from '../../../core/records/released-sentences.ts'
import { unitFolder } from '../../../daemon/systemd/installed-services.ts'
import { planRestriction, privateProgramPath } from '../../../daemon/systemd/restricted-service.ts'
import {
  ensureUser,
  isActive,
  journalTail,
  readUnit,
  systemctl,
  writeUnit
} from '../../../daemon/systemd/service-manager.ts'
import {
  seederUnit,
  serviceFile,
  type SeederOptions,
  type UnitFile
} from '../../../daemon/systemd/unit-files.ts'
import { bestEffort } from '../../../host/system/system-errors.ts'
import type { CommandContext } from '../../shared/program.ts'
import { userName } from './choose-service.ts'
import { installUnit, restartUnit } from './install-unit.ts'
import { failedStart, type StartedUnit } from './wait-for-app.ts'

const pollMs = 500

/** Returns the line in which a seeder names its addresses. */
async function waitForSeeder(context: CommandContext, started: StartedUnit): Promise<string> {
  const untilMs = performance.now() + (context.timeoutMs ?? MINUTE)
  do {
    await sleep(pollMs, undefined, { signal: context.signal })
    const log = readSeederLog(await journalTail(started.unit, started.sinceMs, 1_000))
    // A seeder that has run before goes on without a port that is taken.
    if (log.lacksPort) break
    if (log.addressLine !== undefined) return log.addressLine
  } while (performance.now() < untilMs && (await isActive(started.unit)))
  throw await failedStart(context, started)
}

/** The folders that a seeder's home may have. */
const ownFolder = /^(?:daemon|damaged|log|pending|run|tmp|trusted|lost\+found|.*\.toml\.d)$/

export interface SeederPlan {
  readonly unit: UnitFile
  /** Null if the seeder has to run as root. */
  readonly user: string | null
  /** The text of the installed unit. */
  readonly previous: string | null
}

/** Changes nothing. Warns if the seeder cannot have a user of its own. */
export async function planSeeder(
  { out }: CommandContext,
  disk: Disk,
  options: SeederOptions
): Promise<SeederPlan> {
  const { name, home, config, program } = options
  const previous = await orNull(() => readUnit(disk, unitFolder, serviceFile(name)))
  // A seeder can create folders in its home, and must not get root back by that.
  const obstacle = /^User=/m.test(previous ?? '') ? null : findObstacle(options)
  if (obstacle !== null) {
    out.warn(`the seeder runs as root, because ${obstacle}, then run setup again`)
    return { unit: seederUnit(options, null), user: null, previous }
  }
  const [user, files] = [userName(name), config === null ? [] : [config, `${config}.d`]]
  const restriction = planRestriction({ user, home, files }, program)
  return { unit: seederUnit(options, restriction), user, previous }
}

/** Why the service cannot have a user of its own, with the remedy. Null if it can. */
function findObstacle({ home, program }: SeederOptions): string | null {
  const path = privateProgramPath(program)
  if (path !== null) return `other users cannot read ${path}; run chmod -R o+rX on it`
  let other: string | undefined
  bestEffort(() => {
    const entries = readdirSync(home, { withFileTypes: true })
    other = entries.find((entry) => entry.isDirectory() && !ownFolder.test(entry.name))?.name
  })
  if (other === undefined) return null
  return `its user would also get ${escapeText(join(home, other))}; move that out of the home`
}

/**
 * Returns the line that names the seeder's addresses. If an existing seeder does not start, its
 * previous unit and settings are put back.
 */
export async function startSeeder(
  context: CommandContext,
  disk: Disk,
  { unit, user, previous }: SeederPlan,
  revert: (() => Promise<void>) | null
): Promise<string> {
  if (user !== null) await ensureUser(user)
  const started = await installUnit(context, disk, unit)
  if (user !== null && !/^User=/m.test((await readUnit(disk, unitFolder, unit.file)) ?? ''))
    context.out.warn('the seeder still runs as root; delete its edited unit, then run setup again')
  try {
    await restartUnit(context, started)
    return escapeText(await waitForSeeder(context, started))
  } catch (cause) {
    const isUnchanged = revert === null && previous === unit.text
    if (previous === null || isUnchanged || !isOtaError(cause, 'APP_DOWN')) throw cause
    await revert?.()
    await writeUnit(disk, unitFolder, { file: unit.file, text: previous })
    await systemctl(['daemon-reload'])
    await restartUnit(context, started)
    const hint = `its previous unit and settings were put back; ${cause.hint}`
    throw new OtaError(cause.code, cause.message, { hint, cause })
  }
}
