/** The extension in which a trust keeps the changes of variables that former signers made. */
import { concat, toHex, type Bytes } from '../../base/bytes.ts'
import { memoize } from '../../base/memoize.ts'
import type { Ext } from '../codec/collections.ts'
import type { Trust } from './trust.ts'
import { changeRefBytes } from './variables.ts'

/** Not critical, so older nodes still follow the trust. */
export const keptChangesTags = Array.from({ length: 8 }, (_, index) => 156 + index)
const refsPerTag = 1_024 / changeRefBytes

/** The references, in hex. */
export function keptChangesOf({ ext }: Pick<Trust, 'ext'>): ReadonlySet<string> {
  return decode(ext)
}

/** Null if they do not fit. */
export function withKeptChanges(trust: Trust, ids: readonly Bytes[]): Trust | null {
  if (ids.length > refsPerTag * keptChangesTags.length) return null
  const refs = ids.map((id) => id.subarray(0, changeRefBytes))
  const parts = keptChangesTags
    .map((tag, i) => ({ tag, bytes: concat(refs.slice(i * refsPerTag, (i + 1) * refsPerTag)) }))
    .filter(({ bytes }) => bytes.byteLength > 0)
  return {
    ...trust,
    ext: [...trust.ext.filter(({ tag }) => !keptChangesTags.includes(tag)), ...parts]
  }
}

const decode = memoize((ext: readonly Ext[]): ReadonlySet<string> => {
  const parts = ext.filter(({ tag }) => keptChangesTags.includes(tag))
  return new Set(parts.flatMap(({ bytes }) => toHex(bytes).match(/.{32}/g) ?? []))
})
