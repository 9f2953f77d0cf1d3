/** Completes a release's settings, and fetches what it replaces. */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { clientAddressWarnings } from '../../core/records/ota-json/client-address.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { standingReleases } from '../review/earlier-releases.ts'
import { currentRelease } from '../guards/forgotten.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { ReleaseContent, ReleaseSettings } from './propose.ts'
import type { PatchBase } from '../patches/bases.ts'
import { matchingArtifact } from '../pack/previous-release.ts'
import { readPlanHead } from '../drafts/read-plan.ts'
import { publishedOtaJson } from './published-trees.ts'

export type ChannelSettings = ReleaseSettings & { readonly channel: string }

/** Takes missing settings from the plan. The channel defaults to `stable`. */
export async function withChannel(
  publisher: PublisherContext,
  settings: ReleaseSettings
): Promise<ChannelSettings> {
  const plan = await readPlanHead(publisher, settings.plan)
  const channel = checkChannel(settings.channel ?? plan.channel ?? 'stable')
  const named = settings.supersedes ?? settings.fixes ?? plan.supersedes ?? plan.fixes
  if (settings.isHotfix === true && named !== null) {
    throw new OtaError('USAGE', '--now already ends every other rollout of the channel', {
      hint: 'omit --fixes and --supersedes, also in the plan file'
    })
  }
  return {
    ...settings,
    channel,
    kind: settings.kind ?? plan.kind,
    supersedes: settings.supersedes ?? plan.supersedes,
    fixes: settings.fixes ?? plan.fixes,
    floor: settings.floor ?? plan.floor
  }
}

export function checkChannel(name: string): string {
  if (/^[a-z0-9][a-z0-9.-]{0,31}$/.test(name)) return name
  throw new OtaError('USAGE', `"${escapeText(name)}" is not a valid channel`, {
    hint: 'use up to 32 lower-case letters, digits, dots and dashes'
  })
}

/** The `ota.json` of the release that `content` replaces, or null if it is unknown. */
export async function replacedOtaJson(
  operation: Operation,
  session: PeerSession,
  channel: string,
  { packs: [first] }: ReleaseContent
): Promise<OtaJson | null> {
  const [newest = null] = admittedReleases(session.authority.trustState, channel)
  const artifact = first === undefined ? null : matchingArtifact(newest, first.file.artifact)
  return artifact === null ? null : await publishedOtaJson(operation, session, artifact)
}

/** Fetches the metadata of the releases that a draft is checked against, if this home lacks it. */
export async function fetchReplaced(
  operation: Operation,
  session: PeerSession,
  channel: string,
  { packs }: ReleaseContent
): Promise<void> {
  const { trustState } = session.authority
  const [newest = null] = admittedReleases(trustState, channel)
  const fleet = { trustState, pool: session.peer.pool, nowMs: session.publisher.clock.wallMs() }
  const [inService = null] = standingReleases(fleet, channel)
  for (const release of new Set([newest, currentRelease(trustState, channel), inService])) {
    const matching = packs.flatMap(({ file }) => matchingArtifact(release, file.artifact) ?? [])
    const artifacts = matching.length > 0 ? matching : (release?.body.artifacts.slice(0, 1) ?? [])
    for (const artifact of artifacts) await publishedOtaJson(operation, session, artifact)
  }
}

/** Warns once, at the release that begins to hide them, since nothing in `ota.json` accepts it. */
export async function warnOfHiddenClients(
  operation: Operation,
  session: PeerSession,
  channel: string,
  content: ReleaseContent
): Promise<void> {
  const warnings = new Set(content.packs.flatMap(({ otaJson }) => clientAddressWarnings(otaJson)))
  if (warnings.size === 0) return
  const before = await replacedOtaJson(operation, session, channel, content)
  const known = before === null ? [] : clientAddressWarnings(before)
  for (const warning of warnings) if (!known.includes(warning)) operation.out.warn(warning)
}

/** Accepts the releases whose nodes may get this app: those of its channel, or after a promotion. */
export function sameAppFilter(
  operation: Operation,
  session: PeerSession,
  channel: string,
  { name }: OtaJson
): (base: PatchBase) => Promise<boolean> {
  return async ({ release, artifact }) =>
    release.body.channel === channel ||
    ((await publishedOtaJson(operation, session, artifact))?.name ?? name) === name
}
