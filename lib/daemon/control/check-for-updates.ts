/** The daemon side of `ota-node check`. */
import { equal, toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Node } from '../node/node.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { ParsedStatement } from '../../core/trust/state/known-statement.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import { toZ32, toShortZ32 } from '../../core/trust/z32.ts'
import { authorityDigest } from '../../core/trust/queries/state-digest.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { ControlDeps } from './deps.ts'

/** Peers answer within a round trip. Later answers are still handled by normal gossip. */
const minWaitMs = SECOND
const maxWaitMs = 6 * SECOND
const pollMs = SECOND / 4

/** Ids are z-base-32. */
export interface UpdateCheckResult {
  /** `asked` peers were queried; `agree` of them now have this node's authority digest. */
  readonly asked: number
  readonly agree: number
  /** Statements admitted during the check. */
  readonly news: readonly { readonly id: string; readonly type: string }[]
  /** The latest release, if it is newer than the running one. */
  readonly newest: string | null
  readonly message: string
}

/**
 * Queries all peers and waits for their answers. Throws `NO_PEERS` if none is connected, and
 * `NOTHING_TO_DO` if there is neither a new statement nor a newer release.
 */
export async function checkForUpdates(
  node: Pick<Node, 'status'>,
  { clock, authority, pool, gossip }: Pick<ControlDeps, 'clock' | 'authority' | 'pool' | 'gossip'>
): Promise<UpdateCheckResult> {
  const before = authority.trustState
  if (readyPeers(gossip).length === 0) {
    throw new OtaError('NO_PEERS', 'no peer is connected', {
      hint: 'see the peers with: ota-node status'
    })
  }
  // Starting a search queries all peers at once. A search already in progress is left running.
  const isSearching = gossip.searchStep > 0
  gossip.search(true)
  await waitForAnswers(
    clock,
    () => countAgreeing(gossip, authority.trustState) === readyPeers(gossip).length
  )
  if (!isSearching && isUpToDate(pool, clock.wallMs())) gossip.search(false)
  const { trustState } = authority
  const news = newlyAdmitted(before, trustState)
  const newest = findNewerRelease(trustState, await node.status())
  const asked = readyPeers(gossip).length
  const peersText = `${pluralize(asked, 'peer')} asked`
  if (news.length === 0 && newest === null) {
    throw new OtaError('NOTHING_TO_DO', `${peersText}, there is nothing new`)
  }
  const received =
    news.length === 0 ? 'no new statements' : `${pluralize(news.length, 'statement')} received`
  const next = newest === null ? 'no newer release' : `newest release ${toShortZ32(newest)}`
  return {
    asked,
    agree: countAgreeing(gossip, trustState),
    news,
    newest: newest && toZ32(newest),
    message: `${peersText}: ${received}, ${next}`
  }
}

/** Whether the node has no reason of its own to keep searching. */
function isUpToDate(pool: ControlDeps['pool'], nowMs: number): boolean {
  const { state } = pool.freshness(nowMs)
  return (state === 'none' || state === 'fresh') && pool.claim(nowMs) === null
}

function readyPeers(gossip: ControlDeps['gossip']): ReturnType<ControlDeps['gossip']['peers']> {
  return gossip.peers().filter((peer) => peer.ready)
}

function countAgreeing(gossip: ControlDeps['gossip'], trustState: TrustState): number {
  const digest = authorityDigest(trustState)
  return readyPeers(gossip).filter((peer) => peer.digest !== null && equal(peer.digest, digest))
    .length
}

/** Waits until `agree` returns true, for at least `minWaitMs` and at most `maxWaitMs`. */
function waitForAnswers(clock: Clock, agree: () => boolean): Promise<void> {
  const startMs = clock.steadyMs()
  return new Promise((resolve) => {
    const poll = (): void => {
      const elapsedMs = clock.steadyMs() - startMs
      if (elapsedMs >= maxWaitMs || (elapsedMs >= minWaitMs && agree())) resolve()
      else clock.after(pollMs, poll)
    }
    poll()
  })
}

function newlyAdmitted(before: TrustState, after: TrustState): UpdateCheckResult['news'] {
  return [...after.held.values()].flatMap(({ parsed, status }) => {
    const previous = before.held.get(toHex(parsed.known.id))?.status.tag
    const isNew = status.tag === 'admitted' && previous !== 'admitted'
    return isNew ? [{ id: toZ32(parsed.known.id), type: statementType(parsed) }] : []
  })
}

function statementType(statement: ParsedStatement): string {
  return statement.tag === 'other' ? `type ${statement.known.body.type}` : statement.tag
}

function findNewerRelease(
  trustState: TrustState,
  { channel, running }: Awaited<ReturnType<Node['status']>>
): Uint8Array | null {
  const [newest] = admittedReleases(trustState, channel)
  if (newest === undefined) return null
  return running === null || compareOrder(newest.body, running) > 0 ? newest.id : null
}
