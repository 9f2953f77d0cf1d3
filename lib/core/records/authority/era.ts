import type { Bytes } from '../../base/bytes.ts'
import { authorityBytesMax } from '../../base/limits.ts'
import { HOUR } from '../../base/units.ts'
import { decodeWhole, encodeWhole, refine, struct, type Codec, type Fail } from '../codec/codec.ts'
import { ext, type Ext } from '../codec/collections.ts'
import { ms, name, oneOf, ppm, text, u32, u8, uint, within } from '../codec/primitives.ts'
import { head, type Head } from './common-fields.ts'

/** Announcement, date or cancellation of an era. */
export interface Era {
  readonly head: Head
  readonly action: 'announce' | 'date' | 'cancel'
  readonly name: string
  /** 0 to 31, in `eraBits` of a census. */
  readonly bit: number
  /** Increases with each statement about the same era. */
  readonly seq: number
  readonly source: 'time' | 'counter'
  /** Name of the app's counter, "" where the source is time. */
  readonly counter: string
  /** Unix ms or a value of the counter; 0 unless this is a date. */
  readonly at: number
  /** At least 72 h. */
  readonly noticeMs: number
  readonly thresholdPpm: number
  /** Hourly censuses in a row that must reach the threshold. */
  readonly censuses: number
  readonly onShort: 'postpone' | 'force' | 'fail'
  readonly ext: readonly Ext[]
}

const era: Codec<Era> = refine(
  struct({
    head,
    action: oneOf(['announce', 'date', 'cancel'], 'UNSUPPORTED', 1),
    name,
    bit: within(u8, { min: 0, max: 31 }),
    seq: within(u32, { min: 1 }),
    source: oneOf(['time', 'counter']),
    counter: text(32),
    at: uint,
    noticeMs: within(ms, { min: 72 * HOUR }),
    thresholdPpm: ppm,
    censuses: u8,
    onShort: oneOf(['postpone', 'force', 'fail']),
    ext
  }),
  checkEra
)

function checkEra({ action, source, counter, at }: Era, fail: Fail): void {
  if (action !== 'date' && (source !== 'time' || counter !== '' || at !== 0)) {
    fail('NOT_CANONICAL', `${action} must not have a date`)
  }
  if (action === 'date' && at === 0) fail('NOT_CANONICAL', 'date without a time or counter value')
  if (action === 'date' && (source === 'counter') !== (counter !== '')) {
    fail('NOT_CANONICAL', 'a counter name is required if and only if the source is a counter')
  }
}

/** Throws `NOT_CANONICAL` or `OVER_LIMIT` for a value without a canonical form. */
export function encodeEra(value: Era): Bytes {
  return encodeWhole(era, value, 'era')
}

/** Throws `NOT_CANONICAL`, `OVER_LIMIT`, or `UNSUPPORTED` for an unlisted value. */
export function decodeEra(body: Bytes): Era {
  return decodeWhole(era, body, { what: 'era', bytesMax: authorityBytesMax })
}
