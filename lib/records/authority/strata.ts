import type { Bytes } from '../../base/bytes.ts'
import { encodeWhole, refine, type Codec } from '../codec/codec.ts'
import { list, type Ext } from '../codec/lists.ts'
import { text } from '../codec/values.ts'
import { readTerm, type Term } from './assent.ts'
import { policyTags } from './body.ts'

/** So many tests of labels divide a fleet; with the platforms there are sixteen strata at most. */
export const strataMax = 7
/** Bytes of one test; all of them fit into one extension. */
export const stratumBytesMax = 128

const strata: Codec<readonly string[]> = refine(
  list(strataMax, text(stratumBytesMax)),
  (tests, fail) => {
    const isPlain = tests.length > 0 && !tests.includes('') && new Set(tests).size === tests.length
    if (!isPlain) fail('NOT_CANONICAL', 'strata are one or more different tests')
  }
)

/** Tests of labels by which a policy divides the fleet; a node belongs to the first it passes. */
export function strataOf(ext: readonly Ext[]): Term<readonly string[]> {
  return readTerm(ext, policyTags.strata, strata)
}

/** The extensions with these strata in place of those they had; an empty list: with none. */
export function withStrata(ext: readonly Ext[], tests: readonly string[]): readonly Ext[] {
  const others = ext.filter(({ tag }) => tag !== policyTags.strata)
  if (tests.length === 0) return others
  const bytes: Bytes = encodeWhole(strata, tests, 'strata')
  return [...others, { tag: policyTags.strata, bytes }].toSorted((a, b) => a.tag - b.tag)
}
