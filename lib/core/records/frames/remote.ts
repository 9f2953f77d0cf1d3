/** Frames for a signer's requests to nodes. Sent only to peers with `HELLO_FEATURE.remote`. */
import { alloc, type Bytes } from '../../base/bytes.ts'
import { KIB } from '../../base/units.ts'
import {
  encodeAndDecode,
  encodeWhole,
  struct,
  tagged,
  type Codec,
  type Infer
} from '../codec/codec.ts'
import { inOrder, opt } from '../codec/collections.ts'
import { blob, bool, fixed, id, key, ms, name, oneOf, uint } from '../codec/primitives.ts'
import { clipped } from '../status-report.ts'
import { frameCodec } from './status.ts'

/** Longer lines of an app are cut into several. */
export const logLineBytesMax = 8 * KIB
const sealedBytesMax = 40 * KIB

const requestFields = {
  /** Random. Answers return along the path that it took. */
  id: fixed(16),
  issuedMs: ms,
  /** The X25519 key for the answers. A request that repeats it prolongs the earlier one. */
  session: key,
  /** Null asks every node, or those of `channel`. */
  node: opt(key),
  channel: opt(name),
  action: oneOf(['logs', 'restart', 'move', 'stop-run']),
  /** For logs: at most this many earlier lines, no older than `sinceMs` unless that is 0. */
  lines: uint,
  sinceMs: ms,
  follows: bool,
  /** For `restart` and `stop-run`: the random value in the node's `ticket` reply. It acts on each once. */
  ticket: opt(fixed(16)),
  signer: key
}
export type RemoteRequest = Infer<typeof request>
const request = withArgument(struct({ ...requestFields, signature: fixed(64) }))
const signedRequest = tagged(
  'upswell/remote-request/1',
  withArgument(struct({ network: id, ...requestFields }))
)

/**
 * Appends the action's argument to a request. For `move` it is the node's new membership and keys, sealed for
 * that node. For `stop-run` it is the name of the job or release command to stop.
 */
function withArgument<T extends { readonly action: string }>(
  codec: Codec<T>
): Codec<T & { readonly grant?: Bytes; readonly process?: string }> {
  const grant = blob(2 * KIB)
  const processName = clipped(32)
  return {
    write(writer, value) {
      codec.write(writer, value)
      if (value.action === 'move') grant.write(writer, value.grant ?? alloc(0))
      if (value.action === 'stop-run') processName.write(writer, value.process ?? '')
    },
    read(reader) {
      const value = codec.read(reader)
      if (value.action === 'stop-run')
        return { ...value, process: reader.field('process', () => processName.read(reader)) }
      if (value.action !== 'move') return value
      return { ...value, grant: reader.field('grant', () => grant.read(reader)) }
    }
  }
}

const answerFields = { id: fixed(16), node: key, sealed: blob(sealedBytesMax) }
export type RemoteAnswer = Infer<typeof answer>
const answer = struct({ ...answerFields, signature: fixed(64) })
const signedAnswer = tagged('upswell/remote-answer/1', struct({ network: id, ...answerFields }))

export type LogLine = Infer<typeof logLine>
const logLine = struct({
  atMs: ms,
  /** The start of the id of the release that printed it, as text; empty if that is unknown. */
  release: clipped(8),
  text: blob(logLineBytesMax)
})

/** The content of an answer. All text is untrusted. */
export type RemoteReply = Infer<typeof reply>
const reply = struct({
  /** The author, so that no node can pass on another's reply as its own. */
  node: key,
  /** Counts the replies of a session from 0, which reveals lost and repeated ones. */
  seq: uint,
  /** The node's clock. */
  nowMs: ms,
  /** For logs, `lines` means that more lines follow at once, and `current` that the reader has caught up. */
  state: oneOf([
    'refused',
    'lines',
    'current',
    'ticket',
    'restarting',
    'restarted',
    'unneeded',
    'failed',
    'moved'
  ]),
  message: clipped(512),
  ticket: opt(fixed(16)),
  /** Output before these lines that was left out, because there was too much. */
  skippedBytes: uint,
  lines: inOrder(4_096, logLine)
})

export function requestSigningInput(
  network: Bytes,
  value: Omit<RemoteRequest, 'signature'>
): Bytes {
  return encodeWhole(signedRequest, { ...value, network }, 'request')
}

export function answerSigningInput(network: Bytes, value: Omit<RemoteAnswer, 'signature'>): Bytes {
  return encodeWhole(signedAnswer, { ...value, network }, 'answer')
}

export const remoteRequestFrame = frameCodec('request', request)
export const remoteAnswerFrame = frameCodec('answer', answer)
export const [encodeRemoteReply, decodeRemoteReply] = encodeAndDecode(
  'reply',
  reply,
  sealedBytesMax
)
