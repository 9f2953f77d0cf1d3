import { equal, fromHex, toHex } from '../../base/bytes.ts'
import { struct, type Infer } from '../codec/codec.ts'
import { fixed, u8, uint } from '../codec/primitives.ts'

/** A short id: 8 bytes that only the two ends of one connection can compute. */
export const sid = fixed(8)

/**
 * Names one live set of evidence. Stage sets (type 32 for enrol and outcome alike): `a` resume
 * number, `b` 2 · stage + arm (0 control, 1 canary), `c` stratum. Census (34): subject is the
 * anchor, `a` interval, `c` 0 hourly or 1 ten-minute. Verdicts (35): `a` resume number, `b` word.
 * Votes (49): `a` resume number. Attestations (48), brakes (50) and endorsements (52): the release
 * and zeros. Trials (38): the change of variables and zeros. Presence (37), beacons (51) and memberships (0): zeros throughout.
 */
export type SetRef = Infer<typeof setRef>
export const setRef = struct({
  type: u8,
  /** First 8 bytes of the release (census: of the anchor). */
  subject: fixed(8),
  a: uint,
  b: uint,
  c: uint
})

export function isSameSet(x: SetRef, y: SetRef): boolean {
  const isSamePlace = x.type === y.type && x.a === y.a && x.b === y.b && x.c === y.c
  return isSamePlace && equal(x.subject, y.subject)
}

/** A unique string for use as a map key. */
export function setKey(ref: SetRef): string {
  return `${ref.type}:${toHex(ref.subject)}:${ref.a}:${ref.b}:${ref.c}`
}

/** The inverse of `setKey`. */
export function fromSetKey(text: string): SetRef {
  const [type = '0', subject = '', a = '0', b = '0', c = '0'] = text.split(':')
  return { type: +type, subject: fromHex(subject), a: +a, b: +b, c: +c }
}
