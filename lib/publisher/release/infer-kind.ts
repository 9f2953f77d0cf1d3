import type { Release } from '../../core/records/authority/release.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import type { PublisherContext } from '../context.ts'
import type { Proposal } from '../drafts/release.ts'
import { cachedOtaJson } from '../pack.ts'
import { changesOnlyParams } from '../params-review.ts'
import { matchingArtifact } from '../previous-release.ts'

/**
 * Compares the packs with the channel's newest release: `stateful` if the state's schema changes,
 * `params` if only parameters do, else `code`. Null if that release's files are not in this home.
 */
export async function inferKind(
  publisher: PublisherContext,
  trustState: TrustState,
  { channel, packs, policy }: Pick<Proposal, 'channel' | 'packs' | 'policy'>
): Promise<Release['kind'] | null> {
  const [newest = null] = admittedReleases(trustState, channel)
  // A plan that restarts the controls is invalid for a `params` release.
  let isParams = packs.length > 0 && policy.mode.control === 'observe'
  let isKnown = true
  for (const { file, otaJson } of packs) {
    const before = matchingArtifact(newest, file.artifact)
    const old = before === null ? null : await cachedOtaJson(publisher, before.treeDigest)
    if (old !== null && old.state.schema !== otaJson.state.schema) return 'stateful'
    isKnown &&= before === null || old !== null
    isParams &&= before !== null && (await changesOnlyParams(publisher, before, file.artifact))
  }
  if (!isKnown) return null
  return isParams ? 'params' : 'code'
}
