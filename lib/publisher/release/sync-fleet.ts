/** Learns what a draft depends on from peers. */
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { ownsFeed } from '../network/local-feeds.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { syncHome } from '../network/sync-home.ts'
import { pollMs } from '../network/sync.ts'
import type { Operation } from '../context.ts'
import { isOnlySource, type SyncResult } from '../network/sync-need.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import type { NodeRow } from '../fleet/types.ts'
import { sampleScale } from '../fleet/rollout-state.ts'
import { sleep } from '../../core/base/sleep.ts'
import { countInstallations, type ChannelCount } from '../members/fleet-size.ts'
import { mergeNodes, readKnownNodes } from '../members/known-nodes.ts'
import { callRoll } from './roll-call.ts'

/** A count ends after this time, and then includes the nodes that have not answered. */
const COUNT_MS = 10 * SECOND
/** Unless every known node has answered, the count must stay the same for this long. */
const STABLE_MS = 2 * SECOND
/**
 * When a count starts its sync rounds. Memberships and the census that depends on them take separate
 * rounds, and a round with a nearby peer ends within milliseconds.
 */
const ROUNDS_MS = [0, 50, 250, SECOND, 2 * SECOND]
/** A server reports at least every ten minutes. */
const RECENT_MS = 11 * MINUTE

/**
 * Syncs before a release is drafted. A release may come before the first server, so only a home
 * that is new, or does not normally publish, refuses if no peer answers.
 */
export async function syncFleet(operation: Operation, session: PeerSession): Promise<SyncResult> {
  const isUsual = await ownsFeed(session.publisher, session.authority.trustState)
  const need = { subject: 'releases', refuses: isUsual ? 'if-new' : 'always' } as const
  const { publisher, authority, peer } = session
  const poller = (session.poller = await createPoller(session))
  const home = { publisher, authority, peer, hasHeardAll: () => poller.hasHeardAll() }
  // The operation's timeout is for the rollout.
  const result = await syncHome({ ...operation, timeoutMs: null }, home, need)
  if (result === 'unanswered' && session.whyNoPeers !== null && !(await isOnlySource(session)))
    operation.out.note(session.whyNoPeers)
  await session.peer.rememberInService()
  return result
}

async function createPoller({ publisher, authority, peer }: PeerSession): Promise<NodePoller> {
  const poller = new NodePoller(publisher.clock, authority, peer)
  poller.remember(await readKnownNodes(publisher))
  return poller
}

/** Nodes answer one poll a second, so a count uses the sync's poll if all have just answered it. */
async function pollerForCount(session: PeerSession): Promise<NodePoller> {
  const { poller } = session
  const isCurrent = poller !== null && poller.connectedForMs <= STABLE_MS && poller.hasHeardAll()
  return isCurrent ? poller : await createPoller(session)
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
  const { publisher, peer } = session
  const { clock } = publisher
  const poller = await pollerForCount(session)
  const known = await readKnownNodes(publisher)
  const startMs = clock.steadyMs()
  let count: ChannelCount = { nodes: 0, keys: [], counted: [], missing: [] }
  let changedMs = startMs
  for (let rounds = 0; clock.steadyMs() < startMs + COUNT_MS;) {
    signal.throwIfAborted()
    const list = poller.read()
    if (list.peers === 0) break
    session.countedNodes = list.nodes
    const { heard, counted, missing } = callRoll(session, channel, list, known)
    const keys = [...heard, ...counted].map(({ key }) => key)
    const nodes = Math.round(keys.length * sampleScale(list))
    if (nodes !== count.nodes) changedMs = clock.steadyMs()
    count = { nodes, keys, counted, missing }
    const isFresh = heard.every(({ seenMs }) => list.atMs - seenMs <= poller.connectedForMs)
    const isSure = counted.length === 0 && (poller.isComplete || isFresh)
    const isFinal = clock.steadyMs() >= changedMs + STABLE_MS || poller.hasHeardAll()
    if (isFinal && isSure && peer.isSettled(startMs)) break
    const waitedMs = clock.steadyMs() - startMs
    if (waitedMs >= (ROUNDS_MS[rounds] ?? Infinity)) {
      rounds += 1
      peer.gossip?.startSyncRound()
    }
    out.progress('counting nodes', String(nodes))
    await sleep(clock, pollMs(waitedMs), signal)
  }
  await peer.saveCensus()
  const installations = await countPrograms(signal, session, poller, channel)
  if (installations !== null)
    return { ...count, nodes: installations, counted: [], missing: [], isIntermittent: true }
  return count.nodes === 0 ? null : count
}

/** A channel's nodes. One that has not reported since the session reconnected is as last counted. */
export function recentNodes(
  { publisher, authority, peer, countedNodes }: PeerSession,
  channel: string
): readonly NodeRow[] {
  const { nodes } = new NodePoller(publisher.clock, authority, peer).read()
  const rows = new Map(countedNodes.map((node) => [node.key, node]))
  for (const node of nodes)
    if (node.state !== 'unknown' || !rows.has(node.key)) rows.set(node.key, node)
  return [...rows.values()].filter((node) => node.channel === channel && node.ageMs < RECENT_MS)
}

export function onlineNodes(session: PeerSession, channel: string): readonly NodeRow[] {
  return recentNodes(session, channel).filter(({ state }) => state !== 'offline')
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
  const polled = { statuses: peer.gossip?.names.list() ?? [], memberships: peer.memberships() }
  const known = mergeNodes(await readKnownNodes(publisher), polled, list.atMs)
  return countInstallations(known, authority.trustState, { channel, nowMs: list.atMs })
}
