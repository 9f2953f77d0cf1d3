// What an app reports of itself becomes one small number per metric, over restarts of the daemon.
import test from 'brittle'
import { HOUR, MINUTE } from '../../lib/base/units.ts'
import { Readings } from '../../lib/node/readings.ts'
import type { MetricSpec } from '../../lib/rollout/plan/extras.ts'
import { MemoryDisk } from '../tools/memory-disk.ts'

const p95: MetricSpec = { name: 'p95', kind: 'latency', margin: 100, bad: 'up', denMin: 100 }
const errors: MetricSpec = { name: 'errors', kind: 'rate', margin: 100, bad: 'up', denMin: 100 }
const speed: MetricSpec = { name: 'speed', kind: 'number', margin: 100, bad: 'down', denMin: 50 }

async function node(disk = new MemoryDisk()) {
  const logged: string[] = []
  const log = (event: string) => void logged.push(event)
  return { disk, logged, readings: await Readings.open(disk, log, 'home/readings') }
}

/** A hundred readings within ten minutes, around `value`. */
function report(readings: Readings, release: string, at: { fromMs: number; value: number }): void {
  for (let i = 0; i < 100; i++) {
    const value = at.value * (1 + (i % 10) / 100)
    const nowMs = at.fromMs + i * 6_000
    readings.add({ release, name: 'p95', value }, nowMs)
    readings.add({ release, name: 'speed', value }, nowMs)
    readings.add({ release, name: 'errors', value: value > 15 ? 0.04 : 0.01 }, nowMs)
  }
}

test('who answers twice as late after its upgrade says so, also after a restart', async (t) => {
  const { disk, readings } = await node()
  const specs = [p95, errors, speed]
  const before = { running: 'old', sinceMs: Infinity }
  t.is(readings.measure(specs, before)?.before, 0, 'nothing was reported yet')
  report(readings, 'old', { fromMs: 0, value: 10 })
  t.is(readings.measure(specs, before)?.before, 0b111)
  t.alike(readings.measure(specs, before)?.buckets, [null, null, null], 'and none is after')
  await readings.cut(HOUR)
  const again = (await node(disk)).readings
  report(again, 'new', { fromMs: HOUR + MINUTE, value: 20 })
  const after = again.measure(specs, { running: 'new', sinceMs: HOUR })
  t.is(after?.before, 0b111)
  const [late = 0, wrong = 0, slow = 0] = after?.buckets ?? []
  // fifty buckets to an e-fold: 50 · ln 2 = 34.7, and 50 · ln 4 = 69.3 less what half an event does
  t.ok(Math.abs((late ?? 0) - 35) <= 2, `p95 ${late}`)
  t.ok((wrong ?? 0) > 30 && (wrong ?? 0) <= 70, `errors ${wrong}`)
  t.ok(Math.abs((slow ?? 0) + 35) <= 2, `more speed is better: ${slow}`)
})

test('a control is compared with itself, and what it did not report is unknown', async (t) => {
  const { readings } = await node()
  report(readings, 'old', { fromMs: 0, value: 10 })
  await readings.cut(HOUR)
  report(readings, 'old', { fromMs: HOUR, value: 10 })
  const gone = { ...p95, name: 'gone' }
  const here = readings.measure([p95, gone], { running: 'old', sinceMs: HOUR })
  t.is(here?.before, 0b01)
  t.alike(here?.buckets, [0, undefined])
  t.is(readings.measure([], { running: 'old', sinceMs: HOUR }), null, 'no policy asks')
})

test('readings out of reason are none, and a broken file is as no file', async (t) => {
  const { disk, readings } = await node()
  for (const value of [-1, 1e300, Number.NaN]) {
    for (let i = 0; i < 200; i++) readings.add({ release: 'old', name: 'p95', value }, i)
  }
  t.is(readings.measure([p95], { running: 'old', sinceMs: Infinity })?.before, 0)
  await disk.writeDurable('home/readings', Uint8Array.of(91))
  const { logged } = await node(disk)
  t.alike(logged, ['readings-unread'])
})
