import test from 'brittle'
import { attempt, orNull, OtaError } from '../../../../lib/core/base/errors.ts'

const usage = new OtaError('USAGE', 'expected')

function fail(error: Error): number {
  throw error
}

test('attempt and orNull replace only the expected error', async (t) => {
  t.alike([attempt(() => 1), orNull(() => 1)], [1, 1])
  t.alike([attempt(() => fail(usage)), orNull(() => fail(usage), 'USAGE')], [usage, null])
  await t.exception(() => orNull(() => fail(usage), 'TIMEOUT'), /expected/)
  await t.exception(() => attempt(() => fail(new Error('a bug'))), /a bug/)
})

test('attempt and orNull treat a rejection like a throw', async (t) => {
  t.is(await attempt(() => Promise.resolve(1)), 1)
  t.is(await attempt(() => Promise.reject(usage)), usage)
  t.is(await orNull(() => Promise.reject(usage)), null)
  const unexpected = orNull(() => Promise.reject(new Error('a bug')))
  await t.exception(unexpected, /a bug/)
})
