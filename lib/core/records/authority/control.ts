import { authorityBytesMax } from '../../base/limits.ts'
import { refine, struct, encodeAndDecode, type Fail, type Infer } from '../codec/codec.ts'
import { ext, list } from '../codec/collections.ts'
import { id, key, note, oneOf, u32, uint } from '../codec/primitives.ts'
import { floor, head } from './common-fields.ts'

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
