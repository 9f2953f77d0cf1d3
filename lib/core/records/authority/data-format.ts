/**
 * The extension in which a release states the format of the app's data. With it, a node can plan its upgrades
 * before it downloads anything. A schema is the number of a format. A one-way release converts the data, so a
 * node cannot go back from it.
 */

import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { bool, uint } from '../codec/primitives.ts'
import type { StateRules } from '../ota-json/types.ts'
import { readPolicyExtension } from './approval-extensions.ts'
import type { Release } from './release.ts'

/** Not critical: older nodes ignore it. */
export const dataFormatTag = 132

/** The first version of Upswell that knows `state.oneWay` and can upgrade through intermediate releases. */
export const oneWaySince = '0.31.0'

export type DataFormat = Infer<typeof dataFormat>
const dataFormat = struct({
  schema: uint,
  /** The program converts data of another schema, which earlier versions then cannot read. */
  isOneWay: bool
})

export function dataFormatOfRules({ schema, oneWay = false }: StateRules): DataFormat {
  return { schema, isOneWay: oneWay }
}

/** Empty for an app that does not number its data format. */
export function dataFormatExtension(rules: StateRules | undefined): readonly Ext[] {
  if (rules === undefined || rules.class === 'none') return []
  if (rules.schema === 0 && rules.oneWay !== true) return []
  const bytes = encodeWhole(dataFormat, dataFormatOfRules(rules), 'data format')
  return [{ tag: dataFormatTag, bytes }]
}

/** Null if the app does not number its data format, or an older publisher drafted the release. */
export function dataFormatOf({ ext }: { readonly ext: readonly Ext[] }): DataFormat | null {
  const found = readPolicyExtension(ext, dataFormatTag, dataFormat)
  return typeof found === 'string' ? null : found
}

/** The schemas that a release is said to read. `schema`, its own, is null if it states none. */
interface SchemaReader {
  readonly schema: number | null
  readonly from: readonly number[]
}

export function schemaReaderOf(release: Release): SchemaReader {
  const schema = dataFormatOf(release)?.schema ?? null
  return { schema, from: release.policy.targeting.requires.schemas }
}

/**
 * Whether a release can take over data of this schema. Null if its statement does not tell: an older
 * publisher lists only source schemas, so a higher one may be the release's own.
 */
export function readsSchema({ schema, from }: SchemaReader, data: number): boolean | null {
  if (from.includes(data) || data === (schema ?? (from.length === 0 ? 0 : null))) return true
  return schema === null && data > Math.max(...from) ? null : false
}

/** Whether a node that has started a release of format `later` cannot return to one of `earlier`. */
export function preventsReturn(later: DataFormat | null, earlier: DataFormat | null): boolean {
  // A rollback runs no migration, so the earlier release reads only its own schema.
  const reader = { schema: earlier?.schema ?? null, from: [] }
  return later?.isOneWay === true && readsSchema(reader, later.schema) !== true
}
