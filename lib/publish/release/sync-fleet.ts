import { OtaError } from '../../base/errors.ts'
import { SECOND } from '../../base/units.ts'
import { syncUntilStable } from '../network/evidence-sync.ts'
import { ownsFeed } from '../network/local-feeds.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { syncStatements } from '../network/sync.ts'
import type { Operation } from '../operation.ts'
import { isUnsynced } from '../restored-home.ts'
import { roleMembers } from '../../trust/state/quorum.ts'

/** A sole signer's first release has nobody to wait for. */
const FIRST_RELEASE_MS = SECOND

/**
 * Learns the newest releases and, with `count`, the fleet size before drafting. Throws `NO_PEERS` if nobody answers
 * and the home is new, restored, or one that does not normally publish.
 */
export async function syncFleet(
  operation: Operation,
  session: PeerSession,
  { count }: { readonly count: boolean }
): Promise<void> {
  const { publisher, authority, peer } = session
  if (session.network === null) return
  const { trust, releases } = authority.trustState
  const isOutdated =
    (await isUnsynced(publisher, 'statements')) ||
    !(await ownsFeed(publisher, authority.trustState))
  const isSolo = trust !== null && roleMembers(trust.body, 'release').length === 1
  const isFirst = isSolo && !isOutdated && releases.length === 0
  const options = { ...operation, timeoutMs: isFirst ? FIRST_RELEASE_MS : null }
  if (await syncStatements(options, publisher, session)) {
    if (!count || authority.trustState.releases.length === 0) return
    await syncUntilStable(options, publisher, peer, () => peer.census())
    await peer.saveCensus()
  } else if (isOutdated) {
    throw new OtaError('NO_PEERS', 'no peer answered, and this home may lack the newest release', {
      hint: 'nothing was published; name a node with --peers, or skip the check with --alone'
    })
  } else if (!isFirst) {
    operation.out.warn('no peer answered: continuing with the releases known to this home')
  }
}
