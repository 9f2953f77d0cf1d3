/** Publishes a signed release, and checks that its number is its own. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { admittedReleases, compareOrder } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { requireRelease } from '../drafts/release.ts'
import { draftFromStatement, type Draft } from '../drafts/request.ts'
import { withPeer } from '../network/peer-session.ts'
import type { PublisherNetworkOptions } from '../network/publisher-peer.ts'
import { RolloutObserver } from '../fleet/rollout-observer.ts'
import { waitForCopies } from '../network/seeding.ts'
import { verdictError } from '../release/rollout-result.ts'
import { requireAuthority } from '../trust-store.ts'
import { commitWithPeer, publishCommit, type Commit, type Committed } from './commit.ts'
import { ClashWatcher, type KeyOpener } from './settle-clash.ts'

interface ReleaseCommitOptions {
  /** Null stays offline. */
  readonly network: PublisherNetworkOptions | null
  readonly openKey: KeyOpener | null
}

/**
 * Like `publishCommit`, but throws `STALLED` or `HALTED` if a shared number keeps nodes from
 * installing the release. `id` differs from the draft's if its files were published again.
 */
export async function publishReleaseCommit(
  operation: Operation,
  publisher: PublisherContext,
  commit: Commit,
  { network, openKey }: ReleaseCommitOptions
): Promise<Committed & { readonly id: Bytes }> {
  const { draft, wait } = commit
  const authority = await requireAuthority(publisher)
  if (network === null || !isCurrentRelease(authority.trustState, draft))
    return { ...(await publishCommit(operation, publisher, commit, network)), id: draft.id }
  return await withPeer(operation, { publisher, authority, network }, async (peer) => {
    const home = { publisher, authority, peer }
    const { feeds } = await commitWithPeer(operation, publisher, home, { ...commit, wait: 'alone' })
    const watcher = new ClashWatcher(operation, home, {
      release: requireRelease(authority.trustState, draft.id),
      observer: new RolloutObserver(publisher, authority, peer),
      openKey
    })
    for (;;) {
      const { id, statement } = watcher.release
      const copies = await waitForCopies(operation, publisher, peer, {
        draft: draftFromStatement(statement),
        wait,
        isInterrupted: () => watcher.find() !== null
      })
      await watcher.confirm()
      const verdict = await watcher.update()
      const hasCopies = wait === 'alone' || copies.whole >= wait
      if (verdict === null && hasCopies)
        return { feeds, copies, trustState: authority.trustState, id }
      if (verdict !== null && verdict !== 'pending') throw verdictError(verdict)
      await sleep(publisher.clock, SECOND / 2, operation.signal)
      operation.signal.throwIfAborted()
    }
  })
}

/** Committing an earlier release again only adds signatures. */
function isCurrentRelease(trustState: TrustState, { id, body }: Draft): boolean {
  if (body.tag !== 'release') return false
  const [newest] = admittedReleases(trustState, body.release.channel)
  const isPublished = trustState.held.get(toHex(id))?.settled === true
  return !isPublished || newest === undefined || compareOrder(newest.body, body.release) <= 0
}
