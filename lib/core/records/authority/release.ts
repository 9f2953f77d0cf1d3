/**
 * The binary format of a release statement: one version of an app, with its files and its rollout policy.
 * Releases are ordered by `epoch` (a network-wide counter), then by `seq`. Draw signers add committed random
 * values to their signatures, from which the order of the nodes' upgrades is derived.
 */

import { releaseBytesMax } from '../../base/limits.ts'
import { refine, struct, encodeAndDecode, type Fail, type Infer } from '../codec/codec.ts'
import { ext, list, opt } from '../codec/collections.ts'
import { id, key, name, note, oneOf, text, u32, uint, within } from '../codec/primitives.ts'
import { floor, head } from './common-fields.ts'
import { policy } from './policy.ts'
import { toHex } from '../../base/bytes.ts'

/** A static hypercore: its key commits to its content. `bytes` are stored bytes. */
export type CoreRef = Infer<typeof core>
const core = struct({ key, blocks: uint, bytes: uint })

/** One directory tree for one platform. */
export type Artifact = Infer<typeof artifact>
const artifact = struct({
  /** "" for the only component. */
  component: text(32),
  /** Node's `platform-arch`, as `linux-x64`. */
  platform: name,
  treeDigest: id,
  entries: uint,
  /** Sum of file sizes. */
  bytes: uint,
  tree: core,
  patch: opt(core)
})

/** A git bundle and build recipe. A build is accepted only if it reproduces the signed tree. */
export type Source = Infer<typeof source>
const source = struct({
  core,
  bundleHash: id,
  commit: text(64),
  listingHash: id,
  recipeHash: id,
  toolchain: text(64)
})

export const releaseTexts = { label: text(64), notes: note(1_024) }

export type Release = Infer<typeof fields>
const fields = struct({
  head,
  channel: name,
  epoch: within(uint, { min: 1 }),
  // Fixed width, so a seq above 2^32 − 1 cannot be encoded.
  seq: within(u32, { min: 1 }),
  ...releaseTexts,
  kind: oneOf(['params', 'code', 'stateful']),
  supersedes: opt(id),
  fixes: opt(id),
  floor,
  /** Ascending keys of role `draw`. */
  drawSigners: list(16, key),
  /** Present iff a draw signer is named. */
  drawNumber: opt(u32),
  /** Sorted by their encoding when written. Attestations refer to an artifact by index. */
  artifacts: list(32, artifact),
  source: opt(source),
  policy,
  ext
})
const release = refine(fields, checkRelease)

function checkRelease(value: Release, fail: Fail): void {
  if (value.supersedes !== null && value.fixes !== null) {
    fail('NOT_CANONICAL', 'supersedes and fixes cannot both be set')
  }
  if (value.drawSigners.length > 0 !== (value.drawNumber !== null)) {
    fail('NOT_CANONICAL', 'a draw number is required if and only if there are draw signers')
  }
  if (value.artifacts.length === 0 && value.source === null) {
    fail('NOT_CANONICAL', 'an artifact or a source is required')
  }
  if (value.artifacts.length < 2) return
  const targets = new Set(value.artifacts.map((item) => `${item.component}\n${item.platform}`))
  if (targets.size < value.artifacts.length) {
    fail('NOT_CANONICAL', 'two artifacts for one component and platform')
  }
}

/** A standalone source, as passed from `pack` to `propose`. */
export const [encodeSource, decodeSource] = encodeAndDecode('source', source, releaseBytesMax)

/** Both also throw `POLICY_INVALID` for a value inside the policy. */
export const [encodeRelease, decodeRelease] = encodeAndDecode('release', release, releaseBytesMax)

/** Equal for two lists of artifacts exactly if they install the same files. */
export function treesKey(artifacts: readonly Artifact[]): string {
  return artifacts
    .map(({ treeDigest }) => toHex(treeDigest))
    .toSorted()
    .join()
}
