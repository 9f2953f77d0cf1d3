/** Resolves the release that a user names by its label, `CHANNEL/LABEL` or the start of its id. */
import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import { findByIdPrefix, toShortZ32 } from '../../core/trust/z32.ts'
import type { NarrowReleases } from '../../core/trust/queries/resolve-release.ts'
import { storedReleases } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { compareOrder, conflictingReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'

export interface LabelScope {
  /** The channel that the command is about. Its releases are preferred. */
  readonly channel?: string
  /** The fleet's evidence. Defaults to what the home has stored. */
  readonly pool?: PoolView
}

/** The releases with this label or `CHANNEL/LABEL`. Only labels that a quorum signed are trusted. */
export function labelledReleases(trustState: TrustState, arg: string): readonly KnownRelease[] {
  const all = trustState.releases.filter(
    ({ body }) => arg !== '' && (body.label === arg || `${body.channel}/${body.label}` === arg)
  )
  // A release that shared its number stands behind the one that was published in its place.
  const isReissued = (known: KnownRelease): boolean =>
    conflictingReleases(trustState, known).length > 0 &&
    all.some(
      ({ body }) => body.channel === known.body.channel && compareOrder(body, known.body) > 0
    )
  return all.filter((known) => !isReissued(known))
}

/** Throws `USAGE` if nothing matches, or if `narrow` leaves several releases of that label. */
export function resolveReleaseArgument(
  trustState: TrustState,
  arg: string,
  narrow: NarrowReleases = (releases) => releases
): Bytes {
  const labelled = labelledReleases(trustState, arg)
  const matches = labelled.length > 1 ? narrow(labelled) : labelled
  const [first] = matches
  if (first === undefined) {
    const ids = storedReleases(trustState).map(({ id }) => id)
    return findByIdPrefix(arg, ids, 'release')
  }
  if (matches.length === 1) return first.id
  const names = matches.map(({ id, body }) => `${toShortZ32(id)} (${body.channel} ${body.seq})`)
  const hasOnePerChannel = new Set(matches.map(({ body }) => body.channel)).size === matches.length
  const byChannel = hasOnePerChannel ? `; or the channel, as in ${first.body.channel}/${arg}` : ''
  throw new OtaError('USAGE', `${labelled.length} releases have the label "${arg}"`, {
    hint: `use an id: ${names.join(', ')}${byChannel}`
  })
}

/** Like `resolveReleaseArgument`. A shared label means the live release, or else the one in service. */
export async function resolveInHome(
  publisher: PublisherContext,
  trustState: TrustState,
  arg: string,
  scope: LabelScope = {}
): Promise<Bytes> {
  if (labelledReleases(trustState, arg).length <= 1) return resolveReleaseArgument(trustState, arg)
  return resolveReleaseArgument(trustState, arg, await loadNarrowing(publisher, trustState, scope))
}

export async function resolveAllInHome(
  publisher: PublisherContext,
  trustState: TrustState,
  args: readonly string[]
): Promise<readonly Bytes[]> {
  return await Promise.all(args.map((arg) => resolveInHome(publisher, trustState, arg)))
}

export async function loadNarrowing(
  publisher: PublisherContext,
  trustState: TrustState,
  { channel, pool }: LabelScope = {}
): Promise<NarrowReleases> {
  // Imported on demand: most labels name one release.
  const { narrowToCurrent } = await import('../../core/rollout/outcome/in-service.ts')
  const { loadStoredEvidence } = await import('./stored-evidence.ts')
  const evidence = pool ?? (await loadStoredEvidence(publisher, { trustState }))
  const fleet = { trustState, pool: evidence, nowMs: publisher.clock.wallMs() }
  return (releases) => narrowToCurrent(fleet, releases, channel)
}
