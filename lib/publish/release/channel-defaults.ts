/** Fills in the channel and kind that a release's settings leave open. */
import { OtaError } from '../../base/errors.ts'
import { escapeText } from '../../base/format-text.ts'
import type { OtaJson } from '../../records/ota-json/types.ts'
import { admittedReleases } from '../../trust/state/release-order.ts'
import type { PublisherContext } from '../context.ts'
import type { PeerSession } from '../network/peer-session.ts'
import type { Operation } from '../operation.ts'
import type { ReleaseContent, ReleaseSettings } from '../operations/propose.ts'
import { matchingArtifact } from '../previous-release.ts'
import { readPlanHead } from '../read-plan.ts'
import { publishedOtaJson } from './published-trees.ts'

export type ChannelSettings = ReleaseSettings & { readonly channel: string }

/** Takes a missing channel or kind from the plan. The channel defaults to `stable`. */
export async function withChannel(
  publisher: PublisherContext,
  settings: ReleaseSettings
): Promise<ChannelSettings> {
  const plan = await readPlanHead(publisher, settings.plan)
  const channel = checkChannel(settings.channel ?? plan.channel ?? 'stable')
  return { ...settings, channel, kind: settings.kind ?? plan.kind }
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

/** Unless a kind is given, a release is `stateful` if it changes the state's schema. */
export async function inferKind(
  operation: Operation,
  session: PeerSession,
  { kind, channel }: ChannelSettings,
  content: ReleaseContent
): Promise<NonNullable<ReleaseSettings['kind']>> {
  if (kind !== null) return kind
  const before = await replacedOtaJson(operation, session, channel, content)
  const migrates =
    before !== null &&
    content.packs.some(({ otaJson }) => otaJson.state.schema !== before.state.schema)
  return migrates ? 'stateful' : 'code'
}
