/**
 * Frames with which a canary asks other members to test it, or how their metrics have changed. Sent
 * only to peers with `HELLO_FEATURE.peerTest`. See spec/peer-tests.md.
 */
import { fromText, type Bytes } from '../../base/bytes.ts'
import { encodeWhole, struct, tagged, type Infer } from '../codec/codec.ts'
import { inOrder, opt } from '../codec/collections.ts'
import { blob, fixed, id, key, ms, oneOf, text, u8, uint, within } from '../codec/primitives.ts'
import { readingsMax } from '../ota-json/metrics-section.ts'
import { frameCodec } from './status.ts'

export const addressBytesMax = 1_024
const macBytes = 16
/** It follows the results of a `PeerReply`. */
export const progressKind = 4

/** Why a text may not be passed to a command as `OTA_PEER`, or null. Completes "it printed". */
export function addressFault(address: string): string | null {
  if (address === '') return 'nothing'
  if (fromText(address).byteLength > addressBytesMax) return `more than ${addressBytesMax} bytes`
  if (/[\p{C}\uFFFD]/u.test(address.replaceAll(/[\n\t]/g, ''))) return 'something other than text'
  return /(?:^|\s)-/.test(address) ? 'a word that begins with "-"' : null
}

const requestFields = {
  /** Random. Answers quote it, and return along the path that it took. */
  id: fixed(16),
  node: key,
  issuedMs: ms,
  /** The release that the sender is trying. */
  release: id,
  purpose: oneOf(['find-testers', 'test', 'trends']),
  /** The tester, and the sender's address in a box for it. Null for the other purposes. */
  to: opt(struct({ node: key, address: blob(addressBytesMax + macBytes) })),
  /** Without `to`: one member in so many answers. With 0, the sender's direct peers do. */
  oneIn: uint,
  /** For `trends`: how long the sender has run the release. */
  ageMs: ms
}
export type PeerRequest = Infer<typeof request>
const request = struct({ ...requestFields, signature: fixed(64) })
const signedRequest = tagged('upswell/peer-request/1', struct({ network: id, ...requestFields }))

/** `sealed` is a `PeerReply` or a `ProgressReply` for the sender of the request. */
const answerFields = { id: fixed(16), node: key, sealed: blob(2_048) }
export type PeerAnswer = Infer<typeof answer>
const answer = struct({ ...answerFields, signature: fixed(64) })
const signedAnswer = tagged('upswell/peer-answer/1', struct({ network: id, ...answerFields }))

export type PeerReply = Infer<typeof reply>
const reply = struct({
  result: oneOf(['declined', 'ready', 'passed', 'failed']),
  /** Each reading in thousandths of its usual value; null if both are zero. */
  trends: inOrder(readingsMax, struct({ name: text(64), permille: opt(uint) }))
})

/** As the age in a request for `trends`, it asks for the `ProgressReply` alone. Older nodes send trends anyway. */
export const progressOnlyAgeMs = 2 ** 48

/** The limits of a `ProgressReply`, which must fit an answer even with the most readings. */
export const progressLimits = { rises: 24, risesInAll: 160, ageS: 65_535 }

/** A further answer to `trends`. Nodes before 0.31.0 cannot decode its first byte, and ignore it. */
export type ProgressReply = Infer<typeof progress>
const progress = struct({
  kind: within(u8, { min: progressKind, max: progressKind }),
  /** 1 if the node runs another release than the one in the request. */
  isControl: within(u8, { min: 0, max: 1 }),
  /** If it has accepted that release: the seconds that its slowest reading needed after the start. Else 0. */
  startS: uint,
  readings: inOrder(
    readingsMax,
    struct({
      name: text(64),
      /** A gauge's last digits, as `BILLIONTHS/EXPONENT`. Version 0.31.0 sends its value as a decimal number, and ignores this form. */
      value: opt(text(24)),
      /** The seconds since each of its latest rises. */
      agesS: inOrder(progressLimits.rises, uint)
    })
  )
})

export function peerRequestInput(network: Bytes, value: Omit<PeerRequest, 'signature'>): Bytes {
  return encodeWhole(signedRequest, { ...value, network }, 'request')
}

export function peerAnswerInput(network: Bytes, value: Omit<PeerAnswer, 'signature'>): Bytes {
  return encodeWhole(signedAnswer, { ...value, network }, 'answer')
}

export const peerRequestFrame = frameCodec('request', request)
export const peerAnswerFrame = frameCodec('answer', answer)
export const peerReplyFormat = frameCodec('reply', reply)
export const progressReplyFormat = frameCodec('reply', progress)
