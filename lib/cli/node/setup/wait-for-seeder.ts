import { setTimeout as sleep } from 'node:timers/promises'
import { MINUTE } from '../../../core/base/units.ts'
import { isActive, journalTail } from '../../../daemon/systemd/service-manager.ts'
import type { CommandContext } from '../../shared/program.ts'
import { failedStart, type StartedUnit } from './wait-for-app.ts'

const pollMs = 500

/** Returns the line in which a seeder names its addresses. A seeder has no control socket to ask. */
export async function waitForSeeder(
  context: CommandContext,
  started: StartedUnit
): Promise<string> {
  const untilMs = performance.now() + (context.timeoutMs ?? MINUTE)
  do {
    await sleep(pollMs, undefined, { signal: context.signal })
    const lines = await journalTail(started.unit, started.sinceMs, 1_000)
    // A seeder that has run before goes on without a port that is taken.
    if (lines.some((text) => text.includes('port unavailable: '))) break
    const line = lines.findLast((text) => text.startsWith('seeding at '))
    if (line !== undefined) return line
  } while (performance.now() < untilMs && (await isActive(started.unit)))
  throw await failedStart(context, started)
}
