/** Publishes evidence and waits for peers to receive it. */
import { median } from '../../core/base/collections.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { maxClockSkewMs as aheadMsMax } from '../../core/evidence/gossip-interface.ts'
import { noPeerText } from '../../net/gossip/discovery/no-peers.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { waitUntil, type PublisherPeer } from './publisher-peer.ts'

const WAIT_MS = MINUTE
/** Interval between anti-entropy rounds while waiting. */
const SYNC_INTERVAL_MS = 5 * SECOND

/** Throws `CONTROL_OUT_OF_BOUNDS` if nodes would ignore the evidence. */
export async function publishOrThrow(
  localPeer: PublisherPeer,
  what: string,
  evidence: Evidence
): Promise<void> {
  const { answer } = await localPeer.publish(evidence)
  if (answer === 'accepted' || answer === 'duplicate') return
  throw new OtaError('CONTROL_OUT_OF_BOUNDS', `nodes would ignore ${what}, so it was not sent`, {
    hint: 'its key or its release left the trust, or the key reached its limit for this epoch'
  })
}

/**
 * Waits until `reach` peers are connected and two (or the only one) have synced since
 * `sinceSteadyMs`. Returns the peer count, 0 offline. Throws `NO_PEERS` on timeout (the evidence
 * stays on disk) and `CLOCK_SKEW` if peers would ignore it as future-dated.
 */
export async function waitForPeers(
  context: OperationOptions,
  publisher: PublisherContext,
  localPeer: PublisherPeer,
  options: { readonly what: string; readonly reach: number; readonly sinceSteadyMs: number }
): Promise<number> {
  const { what, reach, sinceSteadyMs } = options
  const { gossip } = localPeer
  if (gossip === null) return 0
  const readyPeers = () => gossip.peers().filter((peer) => peer.ready)
  const ready = (): number => readyPeers().length
  let lastSyncMs = sinceSteadyMs
  const isDelivered = (): boolean => {
    const nowMs = publisher.clock.steadyMs()
    if (nowMs - lastSyncMs >= SYNC_INTERVAL_MS && ready() > 0) {
      lastSyncMs = nowMs
      gossip.startSyncRound()
    }
    context.out.progress(`sending ${what}`, pluralize(ready(), 'peer'))
    return ready() >= reach && localPeer.isSettled(sinceSteadyMs)
  }
  const late = (): OtaError => {
    const have = ready()
    const none = gossip.whyNoPeers()?.cause === 'refused' ? noPeerText(true) : 'no peer responded'
    const status = have === 0 ? none : `${pluralize(have, 'peer')} of ${reach} may have it`
    return new OtaError('NO_PEERS', `${what} is signed and stored locally, but ${status}`, {
      hint: 'keep "ota-publish seed" running to relay it; check --bootstrap and --peers',
      facts: { have, need: reach }
    })
  }
  const withinMs = context.timeoutMs ?? WAIT_MS
  await waitUntil(publisher, isDelivered, { withinMs, signal: context.signal, late })
  checkClockSkew(what, readyPeers())
  return ready()
}

/** Nodes ignore evidence dated too far in the future. */
function checkClockSkew(what: string, peers: readonly { readonly skewMs: number }[]): void {
  const aheadMs = median(peers.map(({ skewMs }) => -skewMs)) ?? 0
  if (aheadMs <= aheadMsMax) return
  const skew = formatDuration(aheadMs)
  const delay = formatDuration(aheadMs - aheadMsMax)
  const text = `${what} has no effect yet: this clock is ${skew} ahead of the peers`
  throw new OtaError('CLOCK_SKEW', text, {
    hint: `correct this clock and retry; nodes will accept this one in ${delay}`
  })
}
