/** Resolves the release that a command or a call names, with what peers know of it. */
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'
import type { Operation } from '../context.ts'
import { requireRelease } from '../drafts/release.ts'
import { labelledReleases, resolveInHome } from '../home/release-argument.ts'
import type { PublisherPeer } from '../network/publisher-peer.ts'
import type { SyncResult } from '../network/sync-need.ts'
import type { PublisherHome } from '../trust-store.ts'
import { releaseName } from './select.ts'

interface FleetView {
  readonly result: SyncResult
  readonly peer: PublisherPeer
  readonly askFleet: () => Promise<void>
}

/** Resolves the release that `pause`, `abort`, `widen` or `resume` names. */
export async function findControlledRelease(
  operation: Operation,
  home: PublisherHome,
  view: FleetView,
  { name, action }: { readonly name: string; readonly action: string }
): Promise<KnownRelease> {
  const release = await findNamedRelease(operation, home, view, name)
  if (action !== 'abort') return release
  const { trustState } = home.authority
  const [newest] = labelledReleases(trustState, name)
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
export async function findNamedRelease(
  operation: Operation,
  home: PublisherHome,
  { result, peer, askFleet }: FleetView,
  name: string
): Promise<KnownRelease> {
  const isShared = labelledReleases(home.authority.trustState, name).length > 1
  if (isShared) await askFleet()
  const scope = isShared && result === 'synced' ? { pool: peer.pool } : {}
  const { trustState } = home.authority
  const release = requireRelease(
    trustState,
    await resolveInHome(home.publisher, trustState, name, scope)
  )
  const { channel, seq } = release.body
  if (isShared)
    operation.out.note(
      `several releases have this label: using ${releaseName(release)}, number ${seq} of ${channel}`
    )
  return release
}
