import test from 'brittle'
import { isAtLeast } from '../../../../lib/core/base/parse.ts'
import { parseDuration, parseShare } from '../../../../lib/core/base/quantities.ts'
import { readDuration, readShare } from '../../../../lib/core/rollout/plan/field-readers.ts'

test('flags and plans accept the same durations', async (t) => {
  const valid = { '0s': 0, '250ms': 250, '1.5h': 5_400_000, '1209600000ms': 1_209_600_000 }
  for (const parse of [parseDuration, readDuration]) {
    for (const [text, ms] of Object.entries(valid)) t.is(parse(text, 'bake'), ms)
    for (const text of ['', '5', '.5h', '-1s', '1w', '999999999d']) {
      await t.exception(() => parse(text, 'bake'), /bake.*a duration/)
    }
  }
})

test('flags and plans accept the same shares', async (t) => {
  const valid = { '0': 0, '5': 50_000, '0.1%': 1_000, '33.33333%': 333_333, '100%': 1_000_000 }
  for (const parse of [parseShare, readShare]) {
    for (const [text, ppm] of Object.entries(valid)) t.is(parse(text, 'stage'), ppm)
    for (const text of ['', '0.1', '101', '101%', '-1', '5%%']) {
      await t.exception(() => parse(text, 'stage'), /stage/)
    }
  }
  t.is(readShare(2.5, 'stage'), 25_000)
  for (const value of [0.1, -1, NaN, null, true, [5]]) {
    await t.exception(() => readShare(value, 'stage'), /stage/)
  }
})

test('versions are compared numerically, and an invalid minimum is never met', (t) => {
  for (const version of ['1.10.2', '1.10.2-rc.1', '1.10.2+build']) {
    for (const minimum of ['1', '1.9', '1.10.2', '>=1.10', ' >= 0.99.99', '01.02']) {
      t.ok(isAtLeast(version, minimum), minimum)
    }
    for (const minimum of ['2', '1.11', '1.10.3', '<1', '1.x', '']) {
      t.absent(isAtLeast(version, minimum), minimum)
    }
  }
  t.absent(isAtLeast('', '0'))
})
