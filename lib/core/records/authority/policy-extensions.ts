/**
 * Three optional parts of a release's rollout policy: the period over which followers (nodes without an
 * invite) upgrade after the members; the strata, which are groups of nodes, chosen by label selectors, that
 * are judged separately; and the findings (symptoms in the new version) that the author accepts.
 */

import type { Bytes } from '../../base/bytes.ts'
import { encodeWhole, refine, type Codec } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { ms, text } from '../codec/primitives.ts'
import { readPolicyExtension, type ExtensionValue } from './approval-extensions.ts'
import type { Policy } from './policy.ts'
import { policyTags } from './statement-body.ts'

/** The period after completion over which followers upgrade. 0 if the plan sets none. */
export function followerSpreadOf({ ext }: Pick<Policy, 'ext'>): number {
  const value = readPolicyExtension(ext, policyTags.followerSpread, ms)
  return typeof value === 'number' ? value : 0
}

/** Replaces the extension. A period of 0 removes it. */
export function withFollowerSpread(ext: readonly Ext[], spreadMs: number): readonly Ext[] {
  const tag = policyTags.followerSpread
  const others = ext.filter((item) => item.tag !== tag)
  if (spreadMs === 0) return others
  const bytes = encodeWhole(ms, spreadMs, 'followerSpread')
  return [...others, { tag, bytes }].toSorted((a, b) => a.tag - b.tag)
}

/** The maximum number of selectors. Combined with platforms, there are at most 16 strata. */
export const strataMax = 7
/** The maximum size of a selector, chosen so that all fit into one extension. */
export const stratumBytesMax = 128

const strata: Codec<readonly string[]> = refine(
  list(strataMax, text(stratumBytesMax)),
  (selectors, fail) => {
    const isValid =
      selectors.length > 0 &&
      !selectors.includes('') &&
      new Set(selectors).size === selectors.length
    if (!isValid) fail('NOT_CANONICAL', 'strata must be one or more distinct selectors')
  }
)

/** The policy's stratum selectors. A node belongs to the first one it matches. */
export function strataOf(ext: readonly Ext[]): ExtensionValue<readonly string[]> {
  return readPolicyExtension(ext, policyTags.strata, strata)
}

/** Replaces the strata extension. An empty list removes it. */
export function withStrata(ext: readonly Ext[], selectors: readonly string[]): readonly Ext[] {
  const others = ext.filter(({ tag }) => tag !== policyTags.strata)
  if (selectors.length === 0) return others
  const bytes: Bytes = encodeWhole(strata, selectors, 'strata')
  return [...others, { tag: policyTags.strata, bytes }].toSorted((a, b) => a.tag - b.tag)
}

export const findingKinds = [
  'idle-worker',
  'failure-words',
  'error-output',
  'dropped-connections',
  'resource-use',
  'redirects'
] as const
export type FindingKind = (typeof findingKinds)[number]

const codec = list(32, text(32))

/** Includes kinds that only a later version knows, which a signer must see too. */
export function acceptedNamesOf(ext: readonly Ext[]): readonly string[] {
  const names = readPolicyExtension(ext, policyTags.acceptedFindings, codec)
  return typeof names === 'string' ? [] : names
}

export function acceptedFindingsOf(ext: readonly Ext[]): readonly FindingKind[] {
  const names = acceptedNamesOf(ext)
  return findingKinds.filter((kind) => names.includes(kind))
}

export function withAcceptedFindings(
  ext: readonly Ext[],
  kinds: readonly FindingKind[]
): readonly Ext[] {
  if (kinds.length === 0) return ext
  const bytes = encodeWhole(codec, [...new Set(kinds)].toSorted(), 'accepted findings')
  return [...ext, { tag: policyTags.acceptedFindings, bytes }].toSorted((a, b) => a.tag - b.tag)
}
