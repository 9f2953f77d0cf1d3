/**
 * The extension in which a release states the format of the app's data. With it, a node can plan its
 * upgrades before it downloads anything.
 */
import { encodeWhole, struct, type Infer } from '../codec/codec.ts'
import type { Ext } from '../codec/collections.ts'
import { bool, uint } from '../codec/primitives.ts'
import type { StateRules } from '../ota-json/types.ts'
import { readPolicyExtension } from './approval-extensions.ts'

/** Not critical: older nodes ignore it. */
export const dataFormatTag = 132

/** The first version that knows `state.oneWay`, and finds its way through several releases. */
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

/** Whether a node that has started a release of format `later` cannot return to one of `earlier`. */
export function preventsReturn(later: DataFormat | null, earlier: DataFormat | null): boolean {
  return later?.isOneWay === true && later.schema !== (earlier?.schema ?? 0)
}
