// App metrics are reduced to one before/after bucket each, and survive daemon restarts.
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { MetricHistory } from '../../../../lib/net/replica/metric-history.ts'
import type { MetricSpec } from '../../../../lib/core/rollout/plan/gate-extensions.ts'
import { MemoryDisk } from '../../../support/core/memory-disk.ts'

const p95: MetricSpec = { name: 'p95', kind: 'latency', margin: 100, bad: 'up', denMin: 100 }
const errors: MetricSpec = { name: 'errors', kind: 'rate', margin: 100, bad: 'up', denMin: 100 }
const speed: MetricSpec = { name: 'speed', kind: 'number', margin: 100, bad: 'down', denMin: 50 }

async function openHistory(disk = new MemoryDisk()) {
  const logged: string[] = []
  const log = (event: string) => void logged.push(event)
  return { disk, logged, readings: await MetricHistory.open(disk, log, 'home/readings') }
}

/** A hundred readings within ten minutes, around `value`. */
function report(
  readings: MetricHistory,
  release: string,
  at: { fromMs: number; value: number }
): void {
  for (let i = 0; i < 100; i++) {
    const value = at.value * (1 + (i % 10) / 100)
    const nowMs = at.fromMs + i * 6_000
    readings.add({ release, name: 'p95', value }, nowMs)
    readings.add({ release, name: 'speed', value }, nowMs)
    readings.add({ release, name: 'errors', value: value > 15 ? 0.04 : 0.01 }, nowMs)
  }
}

test('doubled latency after an upgrade is measured across a restart', async (t) => {
  const { disk, readings } = await openHistory()
  const specs = [p95, errors, speed]
  const before = { running: 'old', sinceMs: Infinity }
  t.is(readings.measure(specs, before)?.before, 0, 'nothing was reported yet')
  report(readings, 'old', { fromMs: 0, value: 10 })
  t.is(readings.measure(specs, before)?.before, 0b111)
  t.alike(readings.measure(specs, before)?.buckets, [null, null, null], 'no comparison yet')
  await readings.cut(HOUR)
  const reopened = (await openHistory(disk)).readings
  report(reopened, 'new', { fromMs: HOUR + MINUTE, value: 20 })
  const after = reopened.measure(specs, { running: 'new', sinceMs: HOUR })
  t.is(after?.before, 0b111)
  const [latencyBucket = 0, errorBucket = 0, speedBucket = 0] = after?.buckets ?? []
  // Buckets are 50 · ln(ratio): 34.7 for 2, and 69.3 for 4 before the half-event correction.
  t.ok(Math.abs((latencyBucket ?? 0) - 35) <= 2, `p95 ${latencyBucket}`)
  t.ok((errorBucket ?? 0) > 30 && (errorBucket ?? 0) <= 70, `errors ${errorBucket}`)
  t.ok(Math.abs((speedBucket ?? 0) + 35) <= 2, `more speed is better: ${speedBucket}`)
})

test('the baseline survives two versions that report in turn', async (t) => {
  const { readings } = await openHistory()
  report(readings, 'old', { fromMs: 0, value: 10 })
  await readings.cut(HOUR)
  for (let i = 0; i < 400; i++)
    readings.add({ release: i % 2 === 0 ? 'old' : 'new', name: 'p95', value: 22 }, HOUR + i)
  const bucket = readings.measure([p95], { running: 'new', sinceMs: HOUR })?.buckets[0]
  t.ok(Math.abs((bucket ?? 0) - 35) <= 2, `p95 ${bucket}`)
})

test('a control is compared with itself, and unreported metrics are unknown', async (t) => {
  const { readings } = await openHistory()
  report(readings, 'old', { fromMs: 0, value: 10 })
  await readings.cut(HOUR)
  report(readings, 'old', { fromMs: HOUR, value: 10 })
  const gone = { ...p95, name: 'gone' }
  const result = readings.measure([p95, gone], { running: 'old', sinceMs: HOUR })
  t.is(result?.before, 0b01)
  t.alike(result?.buckets, [0, undefined])
  t.is(readings.measure([], { running: 'old', sinceMs: HOUR }), null, 'no metrics requested')
})

test('out-of-range readings and a damaged file are ignored', async (t) => {
  const { disk, readings } = await openHistory()
  for (const value of [-1, 1e300, Number.NaN]) {
    for (let i = 0; i < 200; i++) readings.add({ release: 'old', name: 'p95', value }, i)
  }
  t.is(readings.measure([p95], { running: 'old', sinceMs: Infinity })?.before, 0)
  await disk.writeDurable('home/readings', Uint8Array.of(91))
  const { logged } = await openHistory(disk)
  t.alike(logged, ['readings-unread'])
})
