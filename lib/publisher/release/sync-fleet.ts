/** Learns what a draft depends on from peers. */
import { OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { ownsFeed } from '../network/local-feeds.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { syncStatements } from '../network/sync.ts'
import type { Operation } from '../operation.ts'
import { isUnsynced } from '../restored-home.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { sleep } from '../../core/base/sleep.ts'
import { toHex } from '../../core/base/bytes.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeRow } from '../fleet/types.ts'

/** A sole signer's first release has nobody to wait for. */
const FIRST_RELEASE_MS = SECOND
const COUNT_MS = 10 * SECOND
const STABLE_MS = 2 * SECOND

/**
 * Syncs the statements. Throws `NO_PEERS` if nobody answers and the home is new, restored, or one
 * that does not normally publish.
 */
export async function syncFleet(operation: Operation, session: PeerSession): Promise<void> {
  const { publisher, authority } = session
  if (session.network === null) return
  const { trust, releases } = authority.trustState
  const isOutdated =
    (await isUnsynced(publisher, 'statements')) ||
    !(await ownsFeed(publisher, authority.trustState))
  const isSolo = trust !== null && roleMembers(trust.body, 'release').length === 1
  const isFirst = isSolo && !isOutdated && releases.length === 0
  const options = { ...operation, timeoutMs: isFirst ? FIRST_RELEASE_MS : null }
  if (await syncStatements(options, publisher, session)) return
  if (isOutdated) {
    throw new OtaError('NO_PEERS', 'no peer answered, and this home may lack the newest release', {
      hint: 'nothing was published; name a node with --peers, or skip the check with --alone'
    })
  }
  if (!isFirst) {
    operation.out.warn('no peer answered: continuing with the releases known to this home')
    if (session.whyNoPeers !== null) operation.out.note(session.whyNoPeers)
  }
}

/**
 * Counts a channel's nodes, or returns null if none is known. The census alone would include other
 * channels and miss nodes that have just joined.
 */
export async function countChannel(
  { out, signal }: Operation,
  { publisher: { clock }, authority, peer }: PeerSession,
  channel: string
): Promise<number | null> {
  const poller = new NodePoller(clock, authority, peer)
  const startMs = clock.steadyMs()
  let [count, changedMs] = [0, startMs]
  for (let tick = 0; clock.steadyMs() < startMs + COUNT_MS; tick++) {
    signal.throwIfAborted()
    const { nodes, total, peers } = poller.read()
    if (peers === 0) break
    // Peers keep the status of a server for a week after it is gone.
    const isGone = ({ key, state }: NodeRow): boolean =>
      state === 'offline' || peer.pool.presence.get(toHex(fromZ32(key)))?.state === 'left'
    const own = nodes.filter(
      (node) => node.member && (node.channel ?? channel) === channel && !isGone(node)
    )
    const isSure = poller.isComplete || own.every(({ ageMs }) => ageMs <= poller.connectedForMs)
    const estimate = Math.round((own.length * total) / Math.max(1, nodes.length))
    if (estimate !== count) [count, changedMs] = [estimate, clock.steadyMs()]
    if (clock.steadyMs() >= changedMs + STABLE_MS && isSure && peer.isSettled(startMs)) break
    // Memberships and the census that depends on them take separate rounds.
    if (tick % 2 === 0 && tick <= 4) peer.gossip?.startSyncRound()
    out.progress('counting nodes', pluralize(count, 'node'))
    await sleep(clock, SECOND / 2, signal)
  }
  await peer.saveCensus()
  return count === 0 ? null : count
}
