// Tests the metric quantile sketch and the bucket that a node reports from it.
import test from 'brittle'
import { bucketOf, Sketch } from '../../../../../lib/core/rollout/gate/quantile-test.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'

function randomSketch(
  count: number,
  seed: number,
  times = 1
): { sketch: Sketch; values: number[] } {
  const random = new SeededRandom(seed)
  const sketch = new Sketch()
  const values = Array.from({ length: count }, () =>
    Math.floor(times * 1_000 * (1 + random.next() * 9))
  )
  for (const value of values) sketch.add(value)
  return { sketch, values: values.toSorted((a, b) => a - b) }
}

function valueAt(sketch: Sketch, quantile: number): number {
  return Math.floor(2 ** (Number(sketch.quantileLg(quantile)) / 2 ** 32)) - 1
}

test('quantiles lie within two per cent, and two halves merge to the same sketch', (t) => {
  const { sketch, values } = randomSketch(5_000, 1)
  const halves = [new Sketch(), new Sketch()]
  values.forEach((value, i) => halves[i % 2]!.add(value))
  halves[0]!.merge(halves[1]!)
  for (const quantile of [500, 900, 950, 990]) {
    const exact = values[Math.floor((values.length * quantile) / 1_000)]!
    const estimate = valueAt(sketch, quantile)
    t.ok(Math.abs(estimate / exact - 1) < 0.021, `p${quantile / 10}: ${estimate} for ${exact}`)
    t.is(halves[0]!.quantileLg(quantile), sketch.quantileLg(quantile))
  }
  t.is(halves[0]!.count, 5_000)
})

test('a 20 % slowdown is about nine buckets, and an improvement is negative', (t) => {
  const before = randomSketch(2_000, 2).sketch
  const slower = randomSketch(2_000, 2, 1.2).sketch
  const options = { quantile: 950, bad: 'up', denMin: 100 } as const
  const bucket = bucketOf(before, slower, options)!
  t.ok(bucket >= 7 && bucket <= 11, `${bucket}`)
  t.is(bucketOf(before, before, options), 0)
  t.is(bucketOf(before, slower, { ...options, bad: 'down' }), -bucket)
})

test('too few baseline samples exclude a metric; no new samples count as worst', async (t) => {
  const options = { quantile: 950, bad: 'up', denMin: 100 } as const
  const few = randomSketch(99, 3).sketch
  const enough = randomSketch(100, 3).sketch
  t.is(bucketOf(few, enough, options), undefined)
  t.is(bucketOf(enough, new Sketch(), options), null)
  t.is(bucketOf(enough, enough, options), 0)
  t.is(new Sketch().quantileLg(500), null)
  for (const bad of [NaN, -1, 1.5, Infinity])
    await t.exception(() => new Sketch().add(bad), /whole number/)
  const zeros = new Sketch()
  zeros.add(0)
  t.is(valueAt(zeros, 500), 0, 'a metric that is always zero has a quantile')
})
