/** Prepares a release's cores and waits for peers to replicate them. */
import { toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import { byteProgress } from '../pack/pack-work.ts'
import type { TrustCarryover } from '../drafts/orphaned-releases.ts'
import { draftName, type Draft } from '../drafts/request.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { pluralize } from '../../core/base/format-text.ts'
import {
  isTreeAvailable,
  tryBuildTree,
  buildPatches,
  buildPublished,
  buildSourceCore,
  buildTree,
  countCoreCopies
} from './release-cores.ts'
import { treesKey } from '../../core/records/authority/release.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { waitUntil, type PublisherPeer } from './publisher-peer.ts'

export const copiesWaitMs = 10 * MINUTE

/** Must complete before the release is announced. */
export async function buildCores(
  context: OperationOptions,
  publisher: PublisherContext,
  { peer, trustState }: { readonly peer: PublisherPeer; readonly trustState: TrustState },
  draft: Draft
): Promise<void> {
  if (draft.body.tag !== 'release') return
  const isPublished = trustState.held.has(toHex(draft.id))
  const isSettled = trustState.held.get(toHex(draft.id))?.settled === true
  const { source, channel, artifacts } = draft.body.release
  // The draft may repeat a release, or itself, that a lost home published. Nodes wait for that one.
  const [newest] = admittedReleases(trustState, channel)
  if (newest !== undefined && treesKey(newest.body.artifacts) === treesKey(artifacts))
    await buildPublished(publisher, peer, newest.body)
  if (!(await buildSourceCore(publisher, peer, source)) && !isPublished) {
    throw new OtaError('INCOMPLETE', 'the source is not on this machine', {
      hint: 'commit on the machine that packed it: source bundles are not reproducible'
    })
  }
  for (const artifact of draft.body.release.artifacts) {
    const { platform } = artifact
    const phase = 'preparing the download'
    context.out.progress(phase, platform)
    // Adding signatures to a published release does not need its folder to be unchanged.
    if (isSettled && (await isTreeAvailable(publisher, peer, artifact)))
      await tryBuildTree(publisher, peer, artifact)
    else await buildTree(publisher, peer, artifact, byteProgress(publisher, context, phase))
    if ((await buildPatches(publisher, peer, artifact)) || isPublished) continue
    throw new OtaError('INCOMPLETE', `the patches for ${platform} are not on this machine`, {
      hint: 'commit where it was packed, or pack and propose it again here: ota-publish pack DIR'
    })
  }
}

export interface Copies {
  /** Peers with every tree core or, for other statements, with the same trust state. */
  readonly whole: number
  /** Peers with every patch core; null if there are no patches. */
  readonly patches: number | null
  /** Names the least replicated platform, as ` of linux-arm64`. Empty for a single platform. */
  readonly of: string
}

interface CopyRequest {
  readonly draft: Draft
  readonly wait: 'alone' | number
  /** Peers must have its signatures too. */
  readonly carryover?: TrustCarryover
  /** Ends the wait early. */
  readonly isInterrupted?: () => boolean
}

/**
 * Throws `NOT_SEEDED` on timeout; the statement stays published. Only trees are awaited, because
 * patches are an optimisation.
 */
export async function waitForCopies(
  context: OperationOptions,
  publisher: PublisherContext,
  peer: PublisherPeer,
  { draft, wait, carryover, isInterrupted }: CopyRequest
): Promise<Copies> {
  if (wait === 'alone' || peer.gossip === null) return { whole: 0, patches: null, of: '' }
  const count = (): Copies => countCopies(peer, draft, carryover)
  const later = draft.body.tag === 'release' ? '; they wait for any earlier rollout' : ''
  const withinMs = context.timeoutMs ?? copiesWaitMs
  const isDone = (): boolean => {
    const { whole, of } = count()
    const peers = pluralize(peer.gossip?.peers().length ?? 0, 'peer')
    context.out.progress(`waiting for copies${of}`, `${whole} of ${wait}, ${peers}`)
    return whole >= wait || isInterrupted?.() === true
  }
  const late = (): OtaError => {
    const { whole, of } = count()
    const have = `${whole} of ${wait} full copies${of} elsewhere`
    return new OtaError('NOT_SEEDED', `${draftName(draft)} is committed, but has ${have}`, {
      hint: `keep "ota-publish seed" running until nodes have downloaded it${later}`,
      facts: { have: whole, need: wait }
    })
  }
  await waitUntil(publisher, isDone, { withinMs, signal: context.signal, late })
  return count()
}

function countCopies(peer: PublisherPeer, { id, body }: Draft, carryover?: TrustCarryover): Copies {
  const releases = carryover?.answers.map(({ release }) => release.id) ?? []
  const signed = peer.countSignatureCopies([id, ...releases])
  if (body.tag !== 'release') {
    const expelled = body.tag === 'trust' ? (peer.gossip?.expelledWithTrust ?? 0) : 0
    return { whole: Math.min(peer.countSyncedPeers(), signed) + expelled, patches: null, of: '' }
  }
  const { artifacts } = body.release
  const { trees, patches, rarest } = countCoreCopies(peer, artifacts)
  const of = artifacts.length > 1 && rarest !== null ? ` of ${rarest}` : ''
  return { whole: Math.min(trees, signed), patches, of }
}
