// Tests parsing and formatting of durations, shares, sizes, ids and untrusted text.
import test from 'brittle'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import { formatSize } from '../../../../lib/core/base/units.ts'
import { escapeText, formatTable, pluralize } from '../../../../lib/core/base/format-text.ts'
import { suggest } from '../../../../lib/core/base/suggest.ts'
import { findByIdPrefix, toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  formatDuration,
  formatShare,
  parseCount,
  parseDuration,
  parseShare,
  parseSize
} from '../../../../lib/core/base/quantities.ts'

function usageError(fn: () => unknown): string {
  try {
    fn()
  } catch (error) {
    if (isOtaError(error, 'USAGE')) return error.message
    throw error
  }
  return ''
}

test('durations require a unit', (t) => {
  const good: readonly [string, number][] = [
    ['90s', 90_000],
    ['10m', 600_000],
    ['6h', 21_600_000],
    ['14d', 1_209_600_000],
    ['250ms', 250],
    ['1.5s', 1_500]
  ]
  for (const [text, ms] of good) t.is(parseDuration(text, '--for'), ms)
  for (const text of ['', '5', 's', '-1s', '1w', '1 s', '1e3s', '99999999999999999d']) {
    t.is(
      usageError(() => parseDuration(text, '--for')),
      `--for must be a duration, got "${text}"`
    )
  }
})

test('ambiguous and out-of-range shares are rejected (S57)', (t) => {
  t.is(parseShare('5', 'share'), 50_000)
  t.is(parseShare('0.1%', 'share'), 1_000)
  t.is(parseShare('100', 'share'), 1_000_000)
  t.is(parseShare('0', 'share'), 0)
  t.is(parseShare('1', 'share'), 10_000)
  t.ok(usageError(() => parseShare('0.1', 'share')).includes('between 0 and 1 is ambiguous'))
  for (const text of ['150', 'NaN', '', '-1', '5%%', '1e1']) {
    t.ok(
      usageError(() => parseShare(text, 'share')).includes('must be a percentage from 0 to 100'),
      text
    )
  }
})

test('sizes and counts are read strictly', (t) => {
  t.is(parseSize('512', 'x'), 512)
  t.is(parseSize('64KiB', 'x'), 65_536)
  t.is(parseSize('2MB', 'x'), 2_000_000)
  for (const text of ['', '-1', '1 MB', '1TB', 'MB']) t.ok(usageError(() => parseSize(text, 'x')))
  t.is(parseCount('7', '--port', { min: 0, max: 9 }), 7)
  for (const text of ['', '-1', '10', '1.5', 'x']) {
    t.ok(usageError(() => parseCount(text, '--port', { min: 0, max: 9 })).includes('from 0 to 9'))
  }
})

test('numbers are shown in the largest fitting unit', (t) => {
  t.is(formatSize(3_300_000), '3.3 MB')
  t.is(formatSize(12), '12 B')
  t.is(formatDuration(41 * 60_000), '41 min')
  t.is(formatDuration(3_600_000), '1 h')
  t.is(formatDuration(250), '250 ms')
  t.is(formatShare(372_000), '37.2 %')
  t.is(pluralize(1, 'file'), '1 file')
  t.is(pluralize(2, 'file'), '2 files')
  t.alike(
    formatTable([
      ['a', 'bb'],
      ['ccc', 'd']
    ]),
    ['a    bb', 'ccc  d']
  )
})

test('untrusted text is escaped and truncated', (t) => {
  t.is(escapeText('a\u001b[2Jb'), 'a\\u{1b}[2Jb')
  t.is(escapeText('one\ntwo\\n'), 'one\\ntwo\\\\n')
  t.is(escapeText('\u202egnp.exe'), '\\u{202e}gnp.exe')
  t.is(escapeText('größe ✓'), 'größe ✓')
  const long = escapeText('x'.repeat(5_000))
  t.ok(long.length < 4_200)
  t.ok(long.endsWith('… (5000 bytes)'))
})

test('an id can be abbreviated to an unambiguous prefix', (t) => {
  const ids: Bytes[] = [1, 2, 3].map((byte) => new Uint8Array(32).fill(byte))
  const name = toZ32(ids[1]!)
  t.is(findByIdPrefix(name, ids, 'release'), ids[1])
  t.is(findByIdPrefix(name.slice(0, 8), ids, 'release'), ids[1])
  t.is(
    usageError(() => findByIdPrefix('abc', ids, 'release')),
    '"abc" is too short for the id of a release'
  )
  t.is(
    usageError(() => findByIdPrefix('zzzzzz', ids, 'release')),
    'no release "zzzzzz" is known'
  )
  const samePrefix = new Uint8Array(ids[1]!)
  samePrefix[31] = 9
  t.ok(
    usageError(() => findByIdPrefix(name.slice(0, 8), [...ids, samePrefix], 'release')).includes(
      'is ambiguous: 2 matches'
    )
  )
})

test('a suggestion is at most two edits away', (t) => {
  t.is(suggest('comit', ['commit', 'committed']), 'commit')
  t.is(suggest('pakc', ['pack']), 'pack')
  t.is(suggest('abcdef', ['pack']), null)
})
