/** The policy extension that divides a fleet into strata by label selectors. */
import type { Bytes } from '../../base/bytes.ts'
import { encodeWhole, refine, type Codec } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { text } from '../codec/primitives.ts'
import { readPolicyExtension, type ExtensionValue } from './approval-extensions.ts'
import { policyTags } from './statement-body.ts'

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
