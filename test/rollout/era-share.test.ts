// How much of a fleet supports an era, as anybody computes it from the censuses of the nodes.
import test from 'brittle'
import { PPM } from '../../lib/base/units.ts'
import { readinessOf, shareOf, type Voice } from '../../lib/rollout/eras/share.ts'

/** `count` nodes, of which the first `own` support the era of bit 3. */
function fleet(count: number, own: number, weight = 1): readonly Voice[] {
  return Array.from({ length: count }, (_, n) => ({ bits: n < own ? 0b1000 : 0b0100, weight }))
}

test('the share of an era follows from what nodes say, by weight', (t) => {
  t.alike(shareOf(fleet(100, 95), 3, 100), { voices: 100, ppm: 950_000, leastPpm: 950_000 })
  t.is(shareOf(fleet(100, 95), 2, 100).ppm, 50_000, 'each era has its own bit')
  const heavy = [...fleet(1, 1, 9), ...fleet(1, 0)]
  t.is(shareOf(heavy, 3, 2).ppm, 900_000, 'one of two, that weighs nine tenths')
  t.is(shareOf([], 3, 0).ppm, 0, 'where nobody speaks nobody supports it')
})

test('of a sample the share counts that 99 of 100 samples are above', (t) => {
  const { ppm, leastPpm } = shareOf(fleet(1_000, 960), 3, 100_000)
  t.is(ppm, 960_000)
  t.ok(leastPpm < 950_000 && leastPpm > 940_000, `${leastPpm}`)
  t.ok(shareOf(fleet(1_000, 1_000), 3, 100_000).leastPpm === PPM)
})

test('an era is ready after enough censuses in a row, and a silent hour begins anew', (t) => {
  const plan = { bit: 3, thresholdPpm: 950_000, censuses: 3 }
  const [good, bad] = [fleet(100, 95), fleet(100, 94)]
  const ready = (...hours: readonly (readonly Voice[])[]): boolean => {
    const [now = [], ...before] = hours
    return readinessOf(plan, { now, hours: before, nodes: 100 }).ready
  }
  t.ok(ready(good, good, good))
  t.absent(ready(good, good), 'one hour too few')
  t.absent(ready(good, bad, good, good, good))
  t.absent(ready(bad, good, good, good))
  t.absent(ready(good, [], good, good))
})
