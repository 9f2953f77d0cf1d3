import { equal } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { CommandContext } from '../shared/program.ts'
import { labelledReleases, resolveReleaseArgument } from '../../publisher/home/release-argument.ts'
import { findNamedRelease } from '../../publisher/release/find-named.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import { syncUntil } from '../../publisher/network/peer-session.ts'
import { withSyncedView } from './synced-view.ts'

/** How long to wait for a release that the first peers to answer lack too. */
const FIND_MS = 10 * SECOND

/**
 * Syncs, and resolves the release that a command names. Throws `USAGE` if it is unknown, and
 * `THRESHOLD_NOT_MET` without a quorum, since nodes ignore evidence about such releases.
 */
export async function findAdmittedRelease(
  context: CommandContext,
  home: PublisherHome
): Promise<{ readonly release: KnownRelease; readonly pool: Pool }> {
  const { publisher, authority } = home
  const [arg = ''] = context.args
  const isDone = () =>
    labelledReleases(authority.trustState, arg).length > 0 ||
    orNull(() => resolveReleaseArgument(authority.trustState, arg), 'USAGE') !== null
  const request = { subject: 'releases', isOnline: !context.dryRun || !isDone() } as const
  const { release, pool } = await withSyncedView(context, home, request, async (view) => {
    const withinMs = Math.min(context.timeoutMs ?? FIND_MS, FIND_MS)
    const lookup = { what: 'looking up the release', withinMs, isDone }
    if (view.result === 'synced') await syncUntil(context, { publisher, peer: view.peer }, lookup)
    return { release: await findNamedRelease(context, home, view, arg), pool: view.peer.pool }
  })
  if (authority.trustState.releases.some(({ id }) => equal(id, release.id)))
    return { release, pool }
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortZ32(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}
