/** Waits for evidence to sync from peers. */
import { toHex } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import { sleep } from '../../core/base/sleep.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import type { ReleaseObjections } from '../drafts/control.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { PublisherPeer } from './publisher-peer.ts'

const SYNC_TIMEOUT_MS = 10 * SECOND
const POLL_MS = SECOND
/** For this many seconds, peers are polled every other second. */
const BURST_SECONDS = 12

/**
 * Syncs until the count is stable or time runs out. One round may be incomplete, because
 * memberships arrive before the evidence that depends on them.
 */
export async function syncUntilStable(
  context: OperationOptions,
  publisher: PublisherContext,
  peer: PublisherPeer,
  countNodes: (pool: Pool) => number
): Promise<void> {
  const { clock } = publisher
  let sinceMs = clock.steadyMs()
  const endMs = sinceMs + (context.timeoutMs ?? SYNC_TIMEOUT_MS)
  let before = 0
  for (let tick = 0; !context.signal.aborted && clock.steadyMs() < endMs; tick++) {
    const { gossip, pool } = peer
    const count = countNodes(pool)
    if (peer.isSettled(sinceMs)) {
      if (count > 0 && count === before) return
      before = count
      sinceMs = clock.steadyMs()
    }
    // Peers allow a short burst, then one request every ten seconds.
    if (tick % (tick < BURST_SECONDS ? 2 : 10) === 0) gossip?.startSyncRound()
    context.out.progress('counting', pluralize(count, 'node'))
    await sleep(publisher.clock, POLL_MS, context.signal)
  }
}

/** Live brakes and disputes of a release, over all its platforms. */
export function releaseObjections(
  pool: Pool,
  release: KnownRelease,
  nowMs: number
): ReleaseObjections {
  const hex = toHex(release.id)
  const disputes = release.body.artifacts.flatMap(
    (_, index) => pool.attestations(hex, index, nowMs).conflicts
  )
  return { brakes: pool.brakes(hex, nowMs).live, disputes }
}
