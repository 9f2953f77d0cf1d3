import { equal } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { SECOND } from '../../core/base/units.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { requireRelease } from '../../publisher/drafts/release.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { CommandContext } from '../shared/program.ts'
import {
  labelledReleases,
  resolveInHome,
  resolveReleaseArgument
} from '../../publisher/home/release-argument.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { releaseName } from '../../publisher/release/select.ts'
import type { PublisherHome } from '../../publisher/trust-store.ts'
import { syncUntil } from '../../publisher/network/peer-session.ts'
import { withSyncedView, type SyncedView } from './synced-view.ts'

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
    return { release: await findNamedRelease(context, home, view), pool: view.peer.pool }
  })
  if (authority.trustState.releases.some(({ id }) => equal(id, release.id)))
    return { release, pool }
  throw new OtaError(
    'THRESHOLD_NOT_MET',
    `release ${toShortZ32(release.id)} has no quorum here, so no node runs it`,
    { hint: 'see: ota-publish log' }
  )
}

/** Resolves the release that `pause`, `abort`, `widen` or `resume` names. */
export async function findControlledRelease(
  context: CommandContext,
  home: PublisherHome,
  view: SyncedView,
  action: string
): Promise<KnownRelease> {
  const { args } = context
  const release = await findNamedRelease(context, home, view)
  if (action !== 'abort') return release
  const { trustState } = home.authority
  const [newest] = labelledReleases(trustState, args[0] ?? '')
    .filter(({ body }) => body.channel === release.body.channel)
    .toSorted((a, b) => compareOrder(b.body, a.body))
  if (newest === undefined || equal(newest.id, release.id)) return release
  // Repeating an abort must not end the good release before the bad one.
  if (refusals(trustState, newest.id).aborted.length === 0) return release
  throw new OtaError('USAGE', `${releaseName(newest)} is already aborted`, {
    hint: `to abort the earlier release with this label too, use its id: ${toShortZ32(release.id)}`
  })
}

/** Says which release a shared label was taken for. Peers know best which one is live. */
async function findNamedRelease(
  context: CommandContext,
  home: PublisherHome,
  { result, peer, askFleet }: SyncedView
): Promise<KnownRelease> {
  const [arg = ''] = context.args
  const isShared = labelledReleases(home.authority.trustState, arg).length > 1
  if (isShared) await askFleet()
  const scope = isShared && result === 'synced' ? { pool: peer.pool } : {}
  const { trustState } = home.authority
  const release = requireRelease(
    trustState,
    await resolveInHome(home.publisher, trustState, arg, scope)
  )
  const { channel, seq } = release.body
  if (isShared)
    context.out.note(
      `several releases have this label: using ${releaseName(release)}, number ${seq} of ${channel}`
    )
  return release
}
