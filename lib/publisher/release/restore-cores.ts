/** Lets a repeated command seed the release that an earlier run published, even from another home. */
import { equal } from '../../core/base/bytes.ts'
import { isOtaError } from '../../core/base/errors.ts'
import { releaseCores } from '../../core/records/authority/privacy.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { buildPublished } from '../network/release-cores.ts'
import type { Operation } from '../operation.ts'
import { publishedContent } from './published-trees.ts'
import { releaseName, treesKey } from './select.ts'

/**
 * Builds the cores of a published release that the store lacks. `pack` puts its files and patches
 * into the home's cache; by default they come from another release with the same files. Failures
 * are only reported, since the nodes may have the release already.
 */
export async function restoreCores(
  operation: Operation,
  session: PeerSession,
  release: KnownRelease,
  pack: () => Promise<unknown> = async () => await packFromTwin(operation, session, release)
): Promise<void> {
  const { publisher, peer } = session
  const cores = releaseCores(release.body)
  const name = releaseName(release)
  const report = (error: unknown): void => {
    operation.signal.throwIfAborted()
    if (!isOtaError(error)) throw error
    operation.out.warn(`cannot restore the files of ${name}: ${error.message}`)
  }
  const stored = await session.withStore('offline', () =>
    Promise.all(cores.map((core) => peer.store.hasWhole(core)))
  )
  if (!stored.includes(false)) return
  await pack().catch(report)
  const build = async (): Promise<void> => {
    for (const { platform } of await buildPublished(publisher, peer, release.body))
      operation.out.warn(
        `this home lacks the ${platform} files of ${name}: nodes need another source`
      )
  }
  await session.withStore('offline', build).catch(report)
}

async function packFromTwin(
  operation: Operation,
  session: PeerSession,
  { id, body }: KnownRelease
): Promise<void> {
  const twin = session.authority.trustState.releases.find(
    (other) => !equal(other.id, id) && treesKey(other.body.artifacts) === treesKey(body.artifacts)
  )
  if (twin !== undefined) await publishedContent(operation, session, twin)
}
