import type { Bytes } from '../../base/bytes.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec, type Fail } from '../codec/codec.ts'
import { ext, list, type Ext } from '../codec/collections.ts'
import { id, key, note, oneOf, u32, uint } from '../codec/primitives.ts'
import { floor, head, type Floor, type Head } from './common-fields.ts'

/** Pause, resume, abort or widen of one release, signed by a quorum of role `release`. */
export interface Control {
  readonly head: Head
  readonly action: 'pause' | 'resume' | 'abort' | 'widen'
  readonly release: Bytes
  /** For a resume, the highest known resume number + 1. Otherwise the current number. */
  readonly resume: number
  readonly floor: Floor
  /** The target stage of a widen; otherwise 0. */
  readonly stage: number
  /** The controls, brakes and disputed attestations that a resume lifts; otherwise empty. */
  readonly lifts: readonly Bytes[]
  /** The reporting keys that a resume excludes; otherwise empty. */
  readonly exclude: readonly Bytes[]
  readonly reason: string
  readonly ext: readonly Ext[]
}

const control: Codec<Control> = refine(
  struct({
    head,
    action: oneOf(['pause', 'resume', 'abort', 'widen'], 'UNSUPPORTED', 1),
    release: id,
    resume: u32,
    floor,
    stage: uint,
    lifts: list(64, id),
    exclude: list(256, key),
    reason: note(256),
    ext
  }),
  checkControl
)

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

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` for a value without a canonical form. */
export function encodeControl(value: Control): Bytes {
  return encodeWhole(control, value, 'control')
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT`, or `UNSUPPORTED` for an unlisted action or floor. */
export function decodeControl(body: Bytes): Control {
  return decodeWhole(control, body, { what: 'control', bytesMax: authorityBytesMax })
}
