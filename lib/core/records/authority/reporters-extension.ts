/**
 * The extension in which a release that is planned for one node says which node that is. Nodes that
 * only have a mirror are never counted, and would each take the plan for their own.
 */
import { encodeWhole } from '../codec/codec.ts'
import type { Bytes } from '../../base/bytes.ts'
import { list, type Ext } from '../codec/collections.ts'
import { id } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'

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
