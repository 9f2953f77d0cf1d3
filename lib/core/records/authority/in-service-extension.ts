/**
 * The extension in which a release or a revocation names the outcomes that its author knew of.
 * Unlike verdicts, it survives the loss or revocation of every node.
 */
import { channelsMax } from '../../base/limits.ts'
import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { id } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'

/** Not critical: older nodes ignore it. */
export const inServiceTag = 129

export type NamedOutcomes = Infer<typeof outcomes>
const outcomes = struct({
  /** Each channel's release in service. */
  completed: list(channelsMax, id),
  /** Each channel's newest halted release, if it is newer than that. */
  halted: list(channelsMax, id)
})
const none: NamedOutcomes = { completed: [], halted: [] }

export function inServiceExtension({ completed, halted } = none): readonly Ext[] {
  if (completed.length + halted.length === 0) return []
  const value = { completed: completed.slice(0, channelsMax), halted: halted.slice(0, channelsMax) }
  return [{ tag: inServiceTag, bytes: encodeWhole(outcomes, value, 'outcomes') }]
}

export function inServiceOf({ ext }: { readonly ext: readonly Ext[] }): NamedOutcomes {
  const found = readPolicyExtension(ext, inServiceTag, outcomes)
  return typeof found === 'string' ? none : found
}
