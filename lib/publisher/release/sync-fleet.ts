/** Learns what a draft depends on from peers. */
import { OtaError } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { ownsFeed } from '../network/local-feeds.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { syncStatements } from '../network/sync.ts'
import type { Operation } from '../context.ts'
import { isUnsynced } from '../home/restored-home.ts'
import { roleMembers } from '../../core/trust/state/quorum.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import { sleep } from '../../core/base/sleep.ts'
import type { ChannelCount } from '../members/fleet-size.ts'
import { mergeNodes, readKnownNodes } from '../members/known-nodes.ts'
import { callRoll } from './roll-call.ts'
import { countInstallations } from '../members/audience.ts'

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
  if (await syncStatements(options, publisher, session, isOutdated)) return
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
 * Counts a channel's members, including silent ones that are probably running. Returns null if no
 * peer answers or no node is known. The census alone would include other channels, and miss nodes
 * that have just joined or that no peer can reach.
 */
export async function countChannel(
  { out, signal }: Operation,
  session: PeerSession,
  channel: string
): Promise<ChannelCount | null> {
  const { publisher, authority, peer } = session
  const { clock } = publisher
  const poller = new NodePoller(clock, authority, peer)
  const known = await readKnownNodes(publisher)
  const startMs = clock.steadyMs()
  let count: ChannelCount = { nodes: 0, keys: [], counted: [], missing: [] }
  let changedMs = startMs
  for (let tick = 0; clock.steadyMs() < startMs + COUNT_MS; tick++) {
    signal.throwIfAborted()
    const list = poller.read()
    if (list.peers === 0) break
    const { heard, counted, missing } = callRoll(session, channel, list, known)
    const keys = [...heard, ...counted].map(({ key }) => key)
    const nodes = Math.round(
      (keys.length * Math.max(1, list.total)) / Math.max(1, list.nodes.length)
    )
    if (nodes !== count.nodes) changedMs = clock.steadyMs()
    count = { nodes, keys, counted, missing }
    const isFresh = heard.every(({ seenMs }) => list.atMs - seenMs <= poller.connectedForMs)
    const isSure = counted.length === 0 && (poller.isComplete || isFresh)
    if (clock.steadyMs() >= changedMs + STABLE_MS && isSure && peer.isSettled(startMs)) break
    // Memberships and the census that depends on them take separate rounds.
    if (tick % 2 === 0 && tick <= 4) peer.gossip?.startSyncRound()
    out.progress('counting nodes', String(nodes))
    await sleep(clock, SECOND / 2, signal)
  }
  await peer.saveCensus()
  const installations = await countPrograms(signal, session, poller, channel)
  if (installations !== null)
    return { ...count, nodes: installations, counted: [], missing: [], isIntermittent: true }
  return count.nodes === 0 ? null : count
}

/** As `countInstallations`. Waits for the programs that are online to answer. */
async function countPrograms(
  signal: AbortSignal,
  { publisher, authority, peer }: PeerSession,
  poller: NodePoller,
  channel: string
): Promise<number | null> {
  const { clock } = publisher
  let list = poller.read()
  while (
    list.peers > 0 &&
    !poller.isComplete &&
    list.nodes.some(({ kind }) => kind === 'library')
  ) {
    signal.throwIfAborted()
    await sleep(clock, SECOND / 2, signal)
    list = poller.read()
  }
  const answered = list.nodes.filter(({ ageMs }) => ageMs <= poller.connectedForMs)
  const sighting = { statuses: peer.gossip?.names.list() ?? [], memberships: peer.memberships() }
  const known = mergeNodes(await readKnownNodes(publisher), sighting, list.atMs)
  const online = list.peers > 0 && { online: new Set(answered.map(({ key }) => key)) }
  return countInstallations(known, authority.trustState, { channel, nowMs: list.atMs, ...online })
}
