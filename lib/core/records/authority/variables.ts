/**
 * The binary format of a signed change of a channel's environment variables. The names are readable, and the
 * values are encrypted in `sealed`. Nodes try a change, which then passes or fails. See spec/variables.md.
 */

import { authorityBytesMax, envFileVariablesMax } from '../../base/limits.ts'
import { encodeAndDecode, refine, struct, type Infer } from '../codec/codec.ts'
import { ext, inOrder, list, type Ext } from '../codec/collections.ts'
import { blob, fixed, key, name, oneOf, text, uint, within } from '../codec/primitives.ts'
import { head } from './common-fields.ts'

/** Changes refer to each other by this many bytes of their ids. */
export const changeRefBytes = 16
/** More than a channel can have variables, since each variable may come from a different change. */
const earlierChangesMax = 224

/** An empty extension: the change has passed without a trial. Older nodes ignore it. */
export const forcedChange: Ext = { tag: 128, bytes: new Uint8Array(0) }

export function isForced(value: { readonly ext: readonly Ext[] }): boolean {
  return value.ext.some(({ tag }) => tag === forcedChange.tag)
}

const variableName = refine(text(128), (value, fail) => {
  if (!/^[A-Za-z_]\w*$/.test(value)) fail('NOT_CANONICAL', 'invalid name of a variable')
})

export type VariableEdit = Infer<typeof edit>
const edit = struct({
  name: variableName,
  /** `expand` sets a value in which the node fills in placeholders such as `{state}`. */
  action: oneOf(['set', 'expand', 'unset'])
})

export type EarlierChange = Infer<typeof earlierChange>
const earlierChange = struct({
  ref: fixed(changeRefBytes),
  /** What the author knew. `open` leaves the verdict to the servers. */
  verdict: oneOf(['open', 'passed', 'failed'])
})

/** Signed by a quorum of role `release`. */
export type VariableChange = Infer<typeof change>
const change = refine(
  struct({
    head,
    channel: name,
    seq: within(uint, { min: 1 }),
    edits: inOrder(envFileVariablesMax, edit),
    /** The channel's changes that still matter. Any other is dropped once it is old. */
    earlier: list(earlierChangesMax, earlierChange),
    /** The network's group key and the channel's key. Reading the values takes both. */
    group: key,
    channelKey: key,
    sealed: blob(authorityBytesMax),
    ext
  }),
  ({ edits }, fail) => {
    if (new Set(edits.map((one) => one.name)).size < edits.length)
      fail('NOT_CANONICAL', 'a variable is named twice')
  }
)

export const [encodeVariableChange, decodeVariableChange] = encodeAndDecode(
  'change of variables',
  change,
  authorityBytesMax
)
