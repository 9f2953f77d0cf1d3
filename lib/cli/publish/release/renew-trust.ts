/** Renews a trust that is about to expire, in the course of a release. */
import { equal } from '../../../core/base/bytes.ts'
import { attempt, isOtaError } from '../../../core/base/errors.ts'
import { MINUTE } from '../../../core/base/units.ts'
import type { Entry } from '../../../core/records/authority/statement.ts'
import { countSigners, roleMembers } from '../../../core/trust/state/quorum.ts'
import { currentTrust } from '../../../publisher/drafts/control.ts'
import { draftRenewal } from '../../../publisher/drafts/draft-trust.ts'
import { ownsFeed } from '../../../publisher/network/local-feeds.ts'
import type { PeerSession } from '../../../publisher/network/peer-session.ts'
import { commitWithPeer, verifySigned } from '../../../publisher/operations/commit.ts'
import { loadTrusts, signWithKey } from '../../../publisher/operations/sign.ts'
import { openTrustProposal } from '../../../publisher/home/trust-renewal.ts'
import { isUnsynced } from '../../../publisher/home/restored-home.ts'
import { listKeys } from '../../../publisher/keys/key-store.ts'
import type { CommandContext } from '../../shared/program.ts'
import { openKey, type Passphrases } from '../open-key.ts'

/** An unattended command must go on. */
const answerWaitMs = MINUTE

const day = (ms: number): string => new Date(ms).toISOString().slice(0, 10)

/** Offers the renewal if this home can sign it alone. A failure is only a warning. */
export async function offerRenewal(
  context: CommandContext,
  session: PeerSession,
  passphrases: Passphrases
): Promise<void> {
  const { publisher, authority } = session
  const { trustState } = authority
  const draft = draftRenewal(trustState, publisher.clock.wallMs())
  if (draft?.body.tag !== 'trust') return
  const trust = currentTrust(trustState).body
  const label = context.flags.text('key')
  const roots = (await listKeys(publisher)).filter(
    (info) =>
      (label === null || info.label === label) &&
      roleMembers(trust, 'root').some(({ key }) => equal(key, info.key))
  )
  const { need } = countSigners(trust, 'root', { signers: [] })
  if (roots.length < need || !(await knowsNewestTrust(session))) return
  const proposed = await openTrustProposal(publisher, trust.version)
  if (proposed !== null) {
    context.out.warn(`the trust was not renewed: trust ${proposed} is drafted, but not published`)
    return
  }
  const until = day(draft.body.trust.expiresMs)
  const result = await attempt(async () => {
    const question = `trust ${trust.version} is valid until ${day(trust.expiresMs)}; renew it until ${until}?`
    if (!(await context.confirm(question, answerWaitMs))) return
    const loaded = await loadTrusts(publisher, draft, trustState)
    const entries: Entry[] = []
    for (const info of roots.slice(0, need)) {
      const open = (draws: boolean) => openKey(context, publisher, info, { passphrases, draws })
      entries.push(await signWithKey(loaded, info, open))
    }
    const commit = { ...(await verifySigned(context, publisher, draft, entries)), isSynced: true }
    await session.withStore('offline', () => commitWithPeer(context, publisher, session, commit))
    const data = { trust: draft.id, version: trust.version + 1 }
    context.out.result('renew', data, `renewed the trust until ${until}`)
  })
  if (isOtaError(result)) context.out.warn(`the trust was not renewed: ${result.message}`)
}

/** Another successor of the current trust would make the renewal a fork. */
async function knowsNewestTrust({ publisher, authority, peer }: PeerSession): Promise<boolean> {
  const { trustState } = authority
  const { version } = currentTrust(trustState).body
  const hasSuccessor =
    [...trustState.held.values()].some(
      ({ parsed }) => parsed.tag === 'trust' && parsed.known.body.version > version
    ) || (peer.gossip?.peers() ?? []).some(({ trustVersion }) => trustVersion > version)
  if (hasSuccessor || trustState.fork.length > 0) return false
  if (peer.gossip?.peers().some(({ trustVersion }) => trustVersion === version) === true)
    return true
  return (await ownsFeed(publisher, trustState)) && !(await isUnsynced(publisher, 'statements'))
}
