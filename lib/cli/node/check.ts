/** The daemon side of `ota-node check`. */
import { equal, toHex } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Clock } from '../../base/ports.ts'
import { SECOND } from '../../base/units.ts'
import type { Node } from '../../node/node.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { AnyKnown } from '../../trust/belief/known.ts'
import { admittedReleases, compareOrder } from '../../trust/belief/order.ts'
import { toName, toShortName } from '../../trust/names.ts'
import { authorityDigest } from '../../trust/views/digest.ts'
import { amount } from '../frame/text.ts'
import type { Around } from './around.ts'

/** Peers answer within a round trip. Later answers are still handled by normal gossip. */
const minWaitMs = SECOND
const maxWaitMs = 6 * SECOND
const pollMs = SECOND / 4

/** Ids are z-base-32. */
export interface CheckView {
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
export async function checkNow(
  node: Pick<Node, 'status'>,
  { clock, authority, pool, wire }: Pick<Around, 'clock' | 'authority' | 'pool' | 'wire'>
): Promise<CheckView> {
  const before = authority.believed
  if (readyPeers(wire).length === 0) {
    throw new OtaError('NO_PEERS', 'no peer is connected', {
      hint: 'see the peers with: ota-node status'
    })
  }
  // Starting a search queries all peers at once. A search already in progress is left running.
  const isSearching = wire.rung > 0
  wire.search(true)
  await waitForAnswers(clock, () => countAgreeing(wire, authority.believed) === readyPeers(wire).length)
  if (!isSearching && isUpToDate(pool, clock.wallMs())) wire.search(false)
  const { believed } = authority
  const news = newlyAdmitted(before, believed)
  const newest = findNewerRelease(believed, await node.status())
  const asked = readyPeers(wire).length
  const peersText = `${amount(asked, 'peer')} asked`
  if (news.length === 0 && newest === null) {
    throw new OtaError('NOTHING_TO_DO', `${peersText}, there is nothing new`)
  }
  const received = news.length === 0 ? 'no new statements' : `${amount(news.length, 'statement')} received`
  const next = newest === null ? 'no newer release' : `newest release ${toShortName(newest)}`
  return {
    asked,
    agree: countAgreeing(wire, believed),
    news,
    newest: newest && toName(newest),
    message: `${peersText}: ${received}, ${next}`
  }
}

/** Whether the node has no reason of its own to keep searching. */
function isUpToDate(pool: Around['pool'], nowMs: number): boolean {
  const { state } = pool.freshness(nowMs)
  return (state === 'none' || state === 'fresh') && pool.claim(nowMs) === null
}

function readyPeers(wire: Around['wire']): ReturnType<Around['wire']['peers']> {
  return wire.peers().filter((peer) => peer.ready)
}

function countAgreeing(wire: Around['wire'], believed: Believed): number {
  const digest = authorityDigest(believed)
  return readyPeers(wire).filter((peer) => peer.digest !== null && equal(peer.digest, digest)).length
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

function newlyAdmitted(before: Believed, after: Believed): CheckView['news'] {
  return [...after.held.values()].flatMap(({ any, standing }) => {
    const previous = before.held.get(toHex(any.known.id))?.standing.tag
    const isNew = standing.tag === 'admitted' && previous !== 'admitted'
    return isNew ? [{ id: toName(any.known.id), type: typeOf(any) }] : []
  })
}

function typeOf(any: AnyKnown): string {
  return any.tag === 'other' ? `type ${any.known.body.type}` : any.tag
}

function findNewerRelease(
  believed: Believed,
  { channel, running }: Awaited<ReturnType<Node['status']>>
): Uint8Array | null {
  const [newest] = admittedReleases(believed, channel)
  if (newest === undefined) return null
  return running === null || compareOrder(newest.body, running) > 0 ? newest.id : null
}
