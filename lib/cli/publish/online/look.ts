import { toHex } from '../../../base/bytes.ts'
import { SECOND } from '../../../base/units.ts'
import type { Authority } from '../../../authority/authority.ts'
import { noop } from '../../../base/noop.ts'
import { sleep } from '../../../base/sleep.ts'
import { Pool } from '../../../crowd/pool.ts'
import type { Desk } from '../../../publish/desk.ts'
import type { Against } from '../../../publish/drafts/control.ts'
import type { KnownRelease } from '../../../trust/belief/known.ts'
import type { OperationOptions } from '../../../publish/operation.ts'
import { amount } from '../../frame/text.ts'
import { openKept, type Station } from './station.ts'

/** How long one look waits for peers and their evidence. */
const LOOK_MS = 10 * SECOND
const AGAIN_MS = SECOND
/** Seconds in which a whole look asks every other one. */
const ASKED_OFTEN = 12

/** What keys said alone, as this home keeps it; nobody is asked. */
export async function keptEvidence(desk: Desk, authority: Authority): Promise<Pool> {
  const pool = new Pool(authority.believed)
  await openKept(desk, pool, noop)
  return pool
}

/** Until two rounds with peers are through; nobody there is shown, not an error. */
export async function firstLook(
  context: OperationOptions,
  desk: Desk,
  station: Station
): Promise<void> {
  const startMs = desk.clock.steadyMs()
  const endMs = startMs + (context.timeoutMs ?? LOOK_MS)
  while (!context.signal.aborted && desk.clock.steadyMs() < endMs) {
    if (station.wire?.settled(startMs) === true) return
    context.out.progress('asking peers', amount(station.wire?.peers().length ?? 0, 'peer'))
    await sleep(desk.clock, AGAIN_MS / 4, context.signal)
  }
}

/**
 * Until peers were asked twice and the second time brought nobody new. Who has just come holds
 * nothing, and slots arrive before what is said from them: a first look alone may find nobody, or
 * only some. The end of its time ends it too.
 */
export async function wholeLook(
  context: OperationOptions,
  desk: Desk,
  station: Station,
  counted: (pool: Pool) => number
): Promise<void> {
  const { clock } = desk
  let sinceMs = clock.steadyMs()
  const endMs = sinceMs + (context.timeoutMs ?? LOOK_MS)
  let before = 0
  for (let tick = 0; !context.signal.aborted && clock.steadyMs() < endMs; tick++) {
    const { wire, pool } = station
    const heard = counted(pool)
    if (wire?.settled(sinceMs) === true) {
      if (heard > 0 && heard === before) return
      before = heard
      sinceMs = clock.steadyMs()
    }
    // Peers answer a few such questions at once, and then one in ten seconds.
    if (tick % (tick < ASKED_OFTEN ? 2 : 10) === 0) wire?.walk()
    context.out.progress('counting', amount(heard, 'node'))
    await sleep(desk.clock, AGAIN_MS, context.signal)
  }
}

/** Live brakes and disputes of a release, over all its platforms. */
export function againstOf(pool: Pool, release: KnownRelease, nowMs: number): Against {
  const hex = toHex(release.id)
  const disputes = release.body.artifacts.flatMap(
    (_, index) => pool.attestations(hex, index, nowMs).conflicts
  )
  return { brakes: pool.brakes(hex, nowMs).live, disputes }
}
