/**
 * The extensions of a release statement: the outcomes of earlier releases that its signers knew, the nodes
 * that may report on it, and what it requires of a machine. A release is in service if it is its channel's
 * newest whose rollout has completed.
 */

import type { Bytes } from '../../base/bytes.ts'
import { channelsMax } from '../../base/limits.ts'
import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import { inOrder, list, type Ext } from '../codec/collections.ts'
import { id, text } from '../codec/primitives.ts'
import type { Requirements } from '../ota-json/requirements.ts'
import { readPolicyExtension } from './approval-extensions.ts'

// A release or a revocation names the rollout outcomes that its author knew. Nodes sign outcomes too, but
// their records can be lost or revoked with them.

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

// A release that is planned for a single node names that node. Otherwise each node that only reads a mirror,
// and so is never counted, would assume that it is that node.

/** Not critical: older nodes ignore it. */
export const reportersTag = 131
const reportersMax = 8
const nodeKeys = list(reportersMax, id)

export function reportersExtension(keys: readonly Bytes[] | null = null): readonly Ext[] {
  if (keys === null) return []
  return [
    { tag: reportersTag, bytes: encodeWhole(nodeKeys, keys.slice(0, reportersMax), 'reporters') }
  ]
}

/** Empty if no node is known to report. Null if the plan applies to every node as it is. */
export function reportersOf({ ext }: { readonly ext: readonly Ext[] }): readonly Bytes[] | null {
  const found = readPolicyExtension(ext, reportersTag, nodeKeys)
  return typeof found === 'string' ? null : found
}

/** Not critical: older libraries ignore it. */
export const requirementsTag = 133

const [word, words] = [text(32), inOrder(16, text(32))]
const requirements = struct({ os: words, arch: words, node: word, installer: word })

/** States what all packs of a release agree on. Empty if that is nothing. */
export function requirementsExtension(all: readonly Requirements[]): readonly Ext[] {
  const shared = <K extends keyof Requirements>(key: K): Requirements[K] | undefined =>
    new Set(all.map((one) => String(one[key]))).size === 1 ? all[0]?.[key] : undefined
  const value = {
    os: shared('os') ?? [],
    arch: shared('arch') ?? [],
    node: shared('node') ?? '',
    installer: shared('installer') ?? ''
  }
  if (Object.values(value).every(({ length }) => length === 0)) return []
  return [{ tag: requirementsTag, bytes: encodeWhole(requirements, value, 'requirements') }]
}

export function requirementsOf({ ext }: { readonly ext: readonly Ext[] }): Requirements {
  const found = readPolicyExtension(ext, requirementsTag, requirements)
  return typeof found === 'string' ? {} : found
}
