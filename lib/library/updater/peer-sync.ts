/** Synchronises with peers on demand, because periodic rounds are too slow for a short run. */
import { setTimeout as delay } from 'node:timers/promises'
import { equal } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Components } from '../subscribe/components.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'

const pollMs = 50
/** Evidence arrives in bursts. A pause of this length suggests that the last one has ended. */
const quietMs = 300
/** Bounds each wait, since a peer may never agree and a busy network is never quiet. */
const stepMsMax = 3 * SECOND
/** Longer than the time that gossip allows a round's pushes to arrive. */
const roundsMsMax = 6 * SECOND

/** Polls `condition`. Returns false on abort or after `limitMs`. */
async function waitUntil(
  condition: () => boolean,
  signal: AbortSignal,
  limitMs = Infinity
): Promise<boolean> {
  const untilMs = performance.now() + limitMs
  while (!signal.aborted && performance.now() < untilMs) {
    if (condition()) return true
    await delay(pollMs)
  }
  return false
}

/** For each connected peer, whether it has the same statements. Empty until a trust is known. */
export function peerAgreement({
  authority: { trustState },
  gossip
}: Components): readonly boolean[] {
  const peers = gossip.peers().filter(({ ready }) => ready)
  if (trustState.trust === null || peers.length === 0) return []
  const own = authorityDigest(trustState)
  return peers.map(({ digest }) => digest !== null && equal(digest, own))
}

/** Exchanges statements and evidence in both directions. Returns false if `signal` aborts first. */
export async function syncWithPeers(components: Components, signal: AbortSignal): Promise<boolean> {
  const { gossip } = components
  if (!(await waitUntil(() => peerAgreement(components).includes(true), signal))) return false
  let changedMs = performance.now()
  const unsubscribe = gossip.onChange(() => {
    changedMs = performance.now()
  })
  const isQuiet = (): boolean =>
    performance.now() >= changedMs + quietMs && !peerAgreement(components).includes(false)
  await waitUntil(isQuiet, signal, stepMsMax)
  unsubscribe()
  const sinceMs = Math.floor(performance.now())
  // Peers limit the rate of rounds, so back off.
  for (let waitMs = 200; !signal.aborted; waitMs *= 2) {
    gossip.startSyncRound()
    if (await waitUntil(() => gossip.settled(sinceMs), signal, waitMs)) return true
    if (2 * waitMs > roundsMsMax) return !signal.aborted
  }
  return false
}
