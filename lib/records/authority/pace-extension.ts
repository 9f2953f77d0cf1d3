/** The policy extension that lets measured traffic shorten a plan's waits. */
import type { Ext } from '../codec/collections.ts'
import type { Policy } from './policy.ts'
import { policyTags } from './statement-body.ts'

/** Whether a stage widens as soon as its nodes have measured enough clean traffic. */
export function isPaced({ ext }: Pick<Policy, 'ext'>): boolean {
  return ext.some(({ tag }) => tag === policyTags.pace)
}

/** The extension is empty and not critical: older nodes ignore it and wait for the signed bakes. */
export function withPace(ext: readonly Ext[]): readonly Ext[] {
  if (isPaced({ ext })) return ext
  return [...ext, { tag: policyTags.pace, bytes: new Uint8Array(0) }].toSorted(
    (a, b) => a.tag - b.tag
  )
}
