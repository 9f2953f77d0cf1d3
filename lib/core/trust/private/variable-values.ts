/**
 * Encrypts and decrypts the values in a signed change of environment variables. They are sealed twice: to the
 * channel's key, then to the network's group key, which is replaced when a reader is revoked.
 */

import { alloc, equal, fromText, toText, type Bytes } from '../../base/bytes.ts'
import { orNull } from '../../base/errors.ts'
import { authorityBytesMax, envFileVariablesMax } from '../../base/limits.ts'
import type { VariableChange } from '../../records/authority/variables.ts'
import { decodeWhole, encodeWhole, struct } from '../../records/codec/codec.ts'
import { inOrder } from '../../records/codec/collections.ts'
import { blob, id } from '../../records/codec/primitives.ts'
import { hash } from '../hash.ts'
import type { TrustState } from '../state/trust-state.ts'
import { seal, unseal } from './box.ts'
import { findChannelPair } from './channel-boxes.ts'
import type { ReaderSecret } from './record-boxes.ts'
import { findGroup } from './release-keys.ts'

/** Hides the length of short values. */
const blockBytes = 128

const plaintext = struct({
  /** So that a signer cannot move another change's values to other names or another channel. */
  context: id,
  values: inOrder(envFileVariablesMax, blob(authorityBytesMax)),
  padding: blob(blockBytes)
})

type Subject = Pick<VariableChange, 'channel' | 'edits' | 'group' | 'channelKey'>

function contextOf(network: Bytes, { channel, edits }: Subject): Bytes {
  const names = edits.map(({ action, name }) => `${action} ${name}`)
  return hash([fromText('upswell/variables/1'), network, fromText([channel, ...names].join('\n'))])
}

/** `values` are in the order of the edits; that of an `unset` is empty. */
export function sealValues(network: Bytes, change: Subject, values: readonly string[]): Bytes {
  const fields = { context: contextOf(network, change), values: values.map(fromText) }
  const size = encodeWhole(plaintext, { ...fields, padding: alloc(0) }, 'values').byteLength
  const padded = { ...fields, padding: alloc(blockBytes - (size % blockBytes)) }
  const inner = seal(encodeWhole(plaintext, padded, 'values'), change.channelKey)
  return seal(inner, change.group)
}

/** Null if the change is not for this reader, or does not hold the values that it names. */
export function openValues(
  trustState: TrustState,
  change: VariableChange,
  reader: ReaderSecret
): readonly string[] | null {
  const group = findGroup(trustState, change.group, reader)
  const channel = group && findChannelPair(trustState, change, reader)
  const inner = group && unseal(change.sealed, group)
  const bytes = inner && channel && unseal(inner, channel)
  const options = { what: 'values', bytesMax: authorityBytesMax }
  const opened = bytes && orNull(() => decodeWhole(plaintext, bytes, options))
  if (opened?.values.length !== change.edits.length) return null
  return equal(opened.context, contextOf(trustState.network, change))
    ? opened.values.map(toText)
    : null
}
