/** Brings a home's statements up to date before a number is chosen or published. */
import type { Authority } from '../../core/authority/authority.ts'
import { OtaError } from '../../core/base/errors.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import type { Draft } from '../drafts/request.ts'
import { refuseTakenNumber } from '../drafts/taken-number.ts'
import { signingSlots } from '../keys/signing-journal.ts'
import { isUnsynced, markSynced, markUnsynced } from '../home/restored-home.ts'
import { warnOfExpiry } from '../home/trust-expiry.ts'
import type { PublisherNetworkOptions, PublisherPeer } from './publisher-peer.ts'
import { withPeer } from './peer-session.ts'
import { hasStatementsOf } from '../../net/replica/network.ts'

/** Longer than the interval at which nodes redial a static peer. */
const SYNC_MS = 15 * SECOND
/**
 * For a home that cannot go on without a peer. Behind a symmetric NAT, each side attempts one hole
 * punch every 20 seconds, and not every attempt succeeds.
 */
const PUNCH_MS = 90 * SECOND
/** Time for further peers to connect, since the first one may be outdated too. */
const MORE_PEERS_MS = SECOND
/** Time for peers with other statements to deliver one. They send at least one every 2.5 s. */
const DISAGREEMENT_MS = 6 * SECOND
const POLL_MS = 100

interface OpenHome {
  readonly peer: PublisherPeer
  readonly authority: Authority
}

/**
 * Waits until the home has caught up with its peers. Returns false if it has caught up with none in
 * time. Each new statement restarts the timeout.
 */
export async function syncStatements(
  { out, signal, timeoutMs }: OperationOptions,
  publisher: PublisherContext,
  { peer, authority }: OpenHome,
  isRequired = false
): Promise<boolean> {
  const { clock } = publisher
  if (peer.gossip === null || !peer.canHavePeers) return false
  const isPatient = isRequired || (await isUnsynced(publisher, 'statements'))
  const startMs = clock.steadyMs()
  let state = authority.trustState
  let changedMs = clock.steadyMs()
  let agreedMs: number | null = null
  for (;;) {
    signal.throwIfAborted()
    const nowMs = clock.steadyMs()
    if (state !== authority.trustState) {
      state = authority.trustState
      changedMs = nowMs
      agreedMs = null
    }
    const connected = (peer.gossip?.peers() ?? []).filter(({ ready }) => ready).length
    const agreeing = countCaughtUp({ peer, authority })
    agreedMs = agreeing === 0 ? null : (agreedMs ?? nowMs)
    // A peer that arrives late still gets its time to answer.
    const isPunching =
      isPatient && timeoutMs === null && connected === 0 && peer.gossip?.reachesDht() === true
    if (isPunching && nowMs - startMs < PUNCH_MS - SYNC_MS) changedMs = nowMs
    const isLate = nowMs - changedMs >= (timeoutMs ?? SYNC_MS)
    const waitMs = agreeing < connected ? DISAGREEMENT_MS : MORE_PEERS_MS
    if (agreedMs !== null && (isLate || nowMs - agreedMs >= waitMs)) {
      await markSynced(publisher, 'statements')
      return true
    }
    if (isLate && !authority.isBusy) return false
    out.progress('syncing with peers', pluralize(connected, 'peer'))
    await sleep(clock, POLL_MS, signal)
  }
}

/**
 * Counts peers that have the same digest, which covers each channel's newest release, or nothing
 * more to offer. Digests stay different if a release predates the home's checkpoint.
 */
function countCaughtUp({ peer, authority }: OpenHome): number {
  if (authority.trustState.trust === null || authority.isBusy) return 0
  const isSame = hasStatementsOf(authority.trustState)
  return (peer.gossip?.peers() ?? []).filter((other) => {
    const { offers = [] } = other
    if (isSame(other)) return true
    return offers.length > 0 && authority.wants(offers).length === 0
  }).length
}

/** Connects and syncs. With `feeds` it also opens the store, which speeds up a long history. */
export async function syncHome(
  context: OperationOptions,
  publisher: PublisherContext,
  options: {
    readonly authority: Authority
    readonly network: PublisherNetworkOptions
    readonly feeds?: boolean
  }
): Promise<boolean> {
  const { authority, network, feeds = false } = options
  if (authority.trustState.trust === null) await markUnsynced(publisher, 'statements')
  return await withPeer(context, { publisher, authority, network, feeds }, (peer) =>
    syncStatements(context, publisher, { peer, authority })
  )
}

/**
 * Syncs if online, then throws `EQUIVOCATION` if the draft's number is taken. A home known to be
 * unsynced throws `NO_PEERS` if it cannot check. A pause or abort has no number and never waits.
 */
export async function prepareCommit(
  context: OperationOptions,
  publisher: PublisherContext,
  home: OpenHome,
  draft: Draft
): Promise<void> {
  const [number] = signingSlots(draft.network, draft.body)
  if (number === undefined) return
  const isOnline = home.peer.gossip !== null
  const wasUnsynced = await isUnsynced(publisher, 'statements')
  const timeoutMs = wasUnsynced
    ? context.timeoutMs
    : Math.min(context.timeoutMs ?? SYNC_MS, SYNC_MS)
  const isSynced = await syncStatements({ ...context, timeoutMs }, publisher, home)
  refuseTakenNumber(home.authority.trustState, draft)
  if (draft.body.tag !== 'trust') warnOfExpiry(context, publisher, home.authority.trustState)
  if (isSynced) return
  const unconfirmed = `no peer confirmed that ${number.text} is unused`
  if (isOnline && wasUnsynced) {
    throw new OtaError('NO_PEERS', `this home is new or restored, and ${unconfirmed}`, {
      hint: 'nothing was published; name a node with --peers, or skip the check with --alone'
    })
  }
  if (isOnline || wasUnsynced) context.out.warn(unconfirmed)
  // Committing offline declares the home up to date; it may never have peers to ask.
  await markSynced(publisher, 'statements')
}
