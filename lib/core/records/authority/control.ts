/**
 * The binary format of a control statement, with which the signers steer one release's rollout. Abort ends
 * it, and widen opens a later stage. A resume lifts pauses and brakes (one signer's temporary block). `ext`
 * holds optional tagged additions, which older nodes may not know.
 */

import { authorityBytesMax } from '../../base/limits.ts'
import {
  refine,
  struct,
  encodeAndDecode,
  type Fail,
  type Infer,
  decodeWhole,
  encodeWhole
} from '../codec/codec.ts'
import { ext, list, type Ext } from '../codec/collections.ts'
import { id, key, note, oneOf, u32, uint, name } from '../codec/primitives.ts'
import { floor, head } from './common-fields.ts'
import { memoize } from '../../base/memoize.ts'
import { orNull } from '../../base/errors.ts'

/** Pause, resume, abort or widen of one release, signed by a quorum of role `release`. */
export type Control = Infer<typeof fields>
const fields = struct({
  head,
  action: oneOf(['pause', 'resume', 'abort', 'widen'], 'UNSUPPORTED', 1),
  release: id,
  /** For a resume, the highest known resume number + 1. Otherwise the current number. */
  resume: u32,
  floor,
  /** The target stage of a widen; otherwise 0. */
  stage: uint,
  /** The controls, brakes and disputed attestations that a resume lifts; otherwise empty. */
  lifts: list(64, id),
  /** The reporting keys that a resume excludes; otherwise empty. */
  exclude: list(256, key),
  reason: note(256),
  ext
})
const control = refine(fields, checkControl)

/** Fields that an action does not use must be empty, so that they cannot carry hidden data. */
function checkControl(value: Control, fail: Fail): void {
  const { action } = value
  if (action !== 'abort' && value.floor.tag !== 'none') {
    fail('NOT_CANONICAL', `floor on ${action}, only abort may set it`)
  }
  if (action !== 'widen' && value.stage !== 0) {
    fail('NOT_CANONICAL', `stage on ${action}, only widen may set it`)
  }
  if (action !== 'resume' && value.lifts.length + value.exclude.length > 0) {
    fail('NOT_CANONICAL', `lifts or exclude on ${action}, only resume may set them`)
  }
  if (action === 'resume' && value.resume === 0) {
    fail('NOT_CANONICAL', 'resume number 0, need the highest known + 1')
  }
}

export const [encodeControl, decodeControl] = encodeAndDecode('control', control, authorityBytesMax)

/** A pause with this extension retires its release's channel. Older nodes see only the pause. */
export const retirementTag = 144
/** An empty extension of a resume. Older nodes ignore it; on them, error output only blocks a rollout. */
const acceptedOutputTag = 145

export const acceptedOutput: Ext = { tag: acceptedOutputTag, bytes: new Uint8Array(0) }

/** Whether the signers have accepted the release's rise in error output. */
export function acceptsErrorOutput(value: Pick<Control, 'ext'>): boolean {
  return value.ext.some(({ tag }) => tag === acceptedOutputTag)
}

/** An empty extension of a widen that was signed while a node blocked the rollout. */
export const acceptedGuesses: Ext = { tag: 146, bytes: new Uint8Array(0) }

/**
 * Whether the signers accept the release despite uncertain symptoms: idle workers, lines such as "failed".
 */
export function acceptsGuesses(value: Pick<Control, 'ext'>): boolean {
  return value.ext.some(({ tag }) => tag === acceptedGuesses.tag)
}

/**
 * The last counters of a retired channel. Its releases are dropped, so a publisher that starts with an empty
 * home reads the counters here, and uses no number again.
 */
export type Retirement = Infer<typeof retirement>
const retirement = struct({ channel: name, epoch: uint, seq: u32, nextDraw: u32 })

export function retirementExtension(value: Retirement): Ext {
  return { tag: retirementTag, bytes: encodeWhole(retirement, value, 'retirement') }
}

/** Null for any other control, and if the extension is malformed. */
export const retirementOf = memoize((value: Control): Retirement | null => {
  const found = value.ext.find(({ tag }) => tag === retirementTag)
  if (value.action !== 'pause' || found === undefined) return null
  return orNull(() => decodeWhole(retirement, found.bytes, { what: 'retirement', bytesMax: 1_024 }))
})
