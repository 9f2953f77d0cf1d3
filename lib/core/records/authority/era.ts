/**
 * The binary format of an era statement. An era is a change of the app's behaviour that all nodes make
 * together, at a signed time or counter value, like a hard fork. A census, the hourly sample of what the
 * fleet runs, shows whether the share `thresholdPpm` supports it; `onShort` says what happens if not.
 */

import { authorityBytesMax } from '../../base/limits.ts'
import { HOUR } from '../../base/units.ts'
import { refine, struct, encodeAndDecode, type Fail, type Infer } from '../codec/codec.ts'
import { ext } from '../codec/collections.ts'
import { ms, name, oneOf, ppm, text, u32, u8, uint, within } from '../codec/primitives.ts'
import { head } from './common-fields.ts'

export type Era = Infer<typeof fields>
const fields = struct({
  head,
  action: oneOf(['announce', 'date', 'cancel'], 'UNSUPPORTED', 1),
  name,
  /** The bit in a census's `eraBits` with which a node says that it supports this era. */
  bit: within(u8, { min: 0, max: 31 }),
  /** Increases with each statement about the same era. */
  seq: within(u32, { min: 1 }),
  source: oneOf(['time', 'counter']),
  /** Name of the app's counter, "" where the source is time. */
  counter: text(32),
  /** Unix ms or a value of the counter; 0 unless this is a date. */
  at: uint,
  noticeMs: within(ms, { min: 72 * HOUR }),
  thresholdPpm: ppm,
  /** Hourly censuses in a row that must reach the threshold. */
  censuses: u8,
  onShort: oneOf(['postpone', 'force', 'fail']),
  ext
})
const era = refine(fields, checkEra)

function checkEra({ action, source, counter, at }: Era, fail: Fail): void {
  if (action !== 'date' && (source !== 'time' || counter !== '' || at !== 0)) {
    fail('NOT_CANONICAL', `${action} must not have a date`)
  }
  if (action === 'date' && at === 0) fail('NOT_CANONICAL', 'date without a time or counter value')
  if (action === 'date' && (source === 'counter') !== (counter !== '')) {
    fail('NOT_CANONICAL', 'a counter name is required if and only if the source is a counter')
  }
}

export const [encodeEra, decodeEra] = encodeAndDecode('era', era, authorityBytesMax)
