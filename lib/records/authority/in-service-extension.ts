/**
 * The extension in which a release or a revocation names the releases that its author knew to be in
 * service. Unlike verdicts, it survives the loss or revocation of every node.
 */
import type { Bytes } from '../../base/bytes.ts'
import { channelsMax } from '../../base/limits.ts'
import { encodeWhole } from '../codec/codec.ts'
import { list, type Ext } from '../codec/collections.ts'
import { id } from '../codec/primitives.ts'
import { readPolicyExtension } from './approval-extensions.ts'

/** Not critical: older nodes ignore it. */
export const inServiceTag = 129

const ids = list(channelsMax, id)

export function inServiceExtension(releases: readonly Bytes[]): readonly Ext[] {
  if (releases.length === 0) return []
  return [
    { tag: inServiceTag, bytes: encodeWhole(ids, releases.slice(0, channelsMax), 'releases') }
  ]
}

export function inServiceOf({ ext }: { readonly ext: readonly Ext[] }): readonly Bytes[] {
  const found = readPolicyExtension(ext, inServiceTag, ids)
  return typeof found === 'string' ? [] : found
}
