/** A channel carries one app, so a release of another would replace it on every node. */
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext, Operation } from '../context.ts'
import type { Proposal } from '../drafts/release.ts'
import { cachedOtaJson } from '../pack/pack.ts'

/** The newest release of a channel that was not aborted. */
export function currentRelease(trustState: TrustState, channel: string): KnownRelease | null {
  const isInUse = ({ id }: KnownRelease): boolean => refusals(trustState, id).aborted.length === 0
  return admittedReleases(trustState, channel).find(isInUse) ?? null
}

/** Throws `USAGE` if the packs name different apps, or another than the channel's. */
export async function refuseOtherApp(
  { out }: Operation,
  publisher: PublisherContext,
  trustState: TrustState,
  { channel, packs }: Pick<Proposal, 'channel' | 'packs'>
): Promise<void> {
  const main = packs.filter(({ file }) => file.artifact.component === '')
  const [name, other] = new Set(main.map(({ otaJson }) => escapeText(otaJson.name)))
  if (other !== undefined) {
    throw new OtaError('USAGE', `the packs are of different apps: "${name}" and "${other}"`, {
      hint: 'release each app on its own --channel, or pass --force'
    })
  }
  const current = currentRelease(trustState, channel)
  if (name === undefined || current === null) return
  for (const { component, treeDigest } of current.body.artifacts) {
    const before = component === '' ? await cachedOtaJson(publisher, treeDigest) : null
    if (before === null) continue
    const have = escapeText(before.name)
    if (have === name) return
    const text = `channel ${channel} carries "${have}": "${name}" would replace it on every node`
    throw new OtaError('USAGE', text, {
      hint: 'release it on a channel of its own, or pass --force if the app was renamed',
      facts: { channel, have: before.name, name }
    })
  }
  out.note(`cannot check that ${channel} carries "${name}": its last release's files are not here`)
}
