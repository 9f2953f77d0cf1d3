/** Stores a value that is too large for one extension in several, with consecutive tags. */
import { concat, type Bytes } from '../../base/bytes.ts'
import type { Ext } from '../codec/collections.ts'

/** The size limit of one extension. */
export const partBytes = 1_024

/** `whole` must fit into one part for each tag. */
export function splitExtension(tags: readonly number[], whole: Bytes): readonly Ext[] {
  return tags
    .map((tag, index) => ({ tag, bytes: whole.slice(index * partBytes, (index + 1) * partBytes) }))
    .filter(({ bytes }) => bytes.byteLength > 0)
}

export function joinExtension(tags: readonly number[], ext: readonly Ext[]): Bytes {
  return concat(tags.flatMap((tag) => ext.find((part) => part.tag === tag)?.bytes ?? []))
}
