/** A plan's `followerSpread`. The extension is not critical, so older followers ignore it. */
import { encodeWhole } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { ms } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'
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
