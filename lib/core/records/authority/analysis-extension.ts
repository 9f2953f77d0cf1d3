/**
 * The optional part of a release's rollout policy that configures the canary analysis, in which each node
 * compares the new version's errors and latency with the old version's.
 */

import { equal } from '../../base/bytes.ts'
import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { bool, ms, oneOf, ppm, text, uint, within } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import { policyTags } from './statement-body.ts'

export const defaultAnalysisTerms: AnalysisTerms = {
  policy: 'prefer',
  errorRatio: 1_500,
  errorMarginPpm: 5_000,
  latencyRatio: 1_500,
  latencyMarginMs: 10,
  splitPpm: 0,
  sticky: false,
  metricMargins: []
}

const ratio = within(uint, { min: 1_000, max: 1_000_000 })

/** Ratios are in thousandths. A regression must exceed both the ratio and the absolute margin. */
export type AnalysisTerms = Infer<typeof codec>
const codec = struct({
  /** With `require`, a node without enough data neither upgrades nor reports success. */
  policy: oneOf(['off', 'prefer', 'require']),
  errorRatio: ratio,
  errorMarginPpm: ppm,
  latencyRatio: ratio,
  latencyMarginMs: ms,
  /** The new version's share of the traffic; 0 for no split. */
  splitPpm: ppm,
  sticky: bool,
  /** Absolute margins of named metrics, in millionths of their unit. */
  metricMargins: list(5, struct({ name: text(32), margin: uint }))
})

/** The policy's terms, or null if they cannot be decoded. */
export function analysisTermsOf(ext: readonly Ext[]): AnalysisTerms | null {
  const critical = readPolicyExtension(ext, policyTags.requiredAnalysis, codec)
  const terms =
    critical === 'none' ? readPolicyExtension(ext, policyTags.analysis, codec) : critical
  return terms === 'none' ? defaultAnalysisTerms : terms === 'unreadable' ? null : terms
}

/**
 * Adds the terms unless they are the defaults. Only `require` uses a critical tag: a node too old to know
 * that tag does not install the release.
 */
export function withAnalysisTerms(ext: readonly Ext[], terms: AnalysisTerms): readonly Ext[] {
  const bytes = encodeWhole(codec, terms, 'analysis')
  if (equal(bytes, encodeWhole(codec, defaultAnalysisTerms, 'analysis'))) return ext
  const tag = terms.policy === 'require' ? policyTags.requiredAnalysis : policyTags.analysis
  return [...ext, { tag, bytes }].toSorted((a, b) => a.tag - b.tag)
}
