// Tests computing a fleet's support for an era from census reports.
import test from 'brittle'
import { PPM } from '../../../../lib/core/base/units.ts'
import {
  eraReadiness,
  eraShare,
  type EraReport
} from '../../../../lib/core/rollout/eras/fleet-support.ts'

/** `count` nodes, of which the first `supporting` support the era with bit 3. */
function fleet(count: number, supporting: number, weight = 1): readonly EraReport[] {
  return Array.from({ length: count }, (_, n) => ({
    bits: n < supporting ? 0b1000 : 0b0100,
    weight
  }))
}

test('era support is the weighted share of census reports', (t) => {
  t.alike(eraShare(fleet(100, 95), 3, 100), { reporters: 100, ppm: 950_000, leastPpm: 950_000 })
  t.is(eraShare(fleet(100, 95), 2, 100).ppm, 50_000, 'each era has its own bit')
  const heavy = [...fleet(1, 1, 9), ...fleet(1, 0)]
  t.is(eraShare(heavy, 3, 2).ppm, 900_000, 'one node with 90 % of the weight')
  t.is(eraShare([], 3, 0).ppm, 0, 'no reports means no support')
})

test('a sampled share has a 99 % lower confidence bound', (t) => {
  const { ppm, leastPpm } = eraShare(fleet(1_000, 960), 3, 100_000)
  t.is(ppm, 960_000)
  t.ok(leastPpm < 950_000 && leastPpm > 940_000, `${leastPpm}`)
  t.ok(eraShare(fleet(1_000, 1_000), 3, 100_000).leastPpm === PPM)
})

test('an era is ready after enough consecutive censuses; an empty one resets the count', (t) => {
  const plan = { bit: 3, thresholdPpm: 950_000, censuses: 3 }
  const [good, bad] = [fleet(100, 95), fleet(100, 94)]
  const ready = (...hours: readonly (readonly EraReport[])[]): boolean => {
    const [now = [], ...before] = hours
    return eraReadiness(plan, { now, hours: before, nodes: 100 }).ready
  }
  t.ok(ready(good, good, good))
  t.absent(ready(good, good), 'one hour too few')
  t.absent(ready(good, bad, good, good, good))
  t.absent(ready(bad, good, good, good))
  t.absent(ready(good, [], good, good))
})
