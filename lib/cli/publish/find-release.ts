import { equal } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import { requireRelease } from '../../publisher/drafts/release.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { CommandContext } from '../shared/program.ts'
import { resolveReleaseArgument, type PublisherHome } from '../../publisher/trust-store.ts'
import { syncUntil, withPeer } from '../../publisher/network/peer-session.ts'
import { online } from './network-options.ts'

/** How long to query peers for a release that is not stored locally. */
const FIND_MS = 10 * SECOND

/**
 * Resolves the release that a command names, querying peers if needed unless `--alone` is set.
 * Throws `USAGE` if it is unknown, and `THRESHOLD_NOT_MET` without a quorum, since nodes ignore
 * evidence about such releases.
 */
export async function findAdmittedRelease(
  context: CommandContext,
  home: PublisherHome
): Promise<KnownRelease> {
  const { publisher, authority } = home
  const [arg = ''] = context.args
  const isDone = () =>
    orNull(() => resolveReleaseArgument(authority.trustState, arg), 'USAGE') !== null
  if (!isDone() && !context.flags.has('alone')) {
    const withinMs = Math.min(context.timeoutMs ?? FIND_MS, FIND_MS)
    await withPeer(context, { ...(await online(context, home)), feeds: false }, (peer) =>
      syncUntil(context, { publisher, peer }, { what: 'looking up the release', withinMs, isDone })
    )
  }
  const { trustState } = authority
  const release = requireRelease(trustState, resolveReleaseArgument(trustState, arg))
  if (trustState.releases.some(({ id }) => equal(id, release.id))) return release
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortZ32(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}
