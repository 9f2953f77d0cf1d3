import { setTimeout as sleep } from 'node:timers/promises'
import { MINUTE } from '../../../core/base/units.ts'
import { isActive, journalTail } from '../../../daemon/systemd/service-manager.ts'
import type { CommandContext } from '../../shared/program.ts'
import { failedStart, type StartedUnit } from './wait-for-app.ts'
import { readSeederLog } from '../../../core/records/released-sentences.ts'

const pollMs = 500

/** Returns the line in which a seeder names its addresses. */
export async function waitForSeeder(
  context: CommandContext,
  started: StartedUnit
): Promise<string> {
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
