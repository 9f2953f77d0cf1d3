/** Bad releases whose evidence comes slowly, in the benchmark's model of a rollout. */
import test from 'brittle'
import { runTrafficRow, trafficRows } from '../../../bench/gate/traffic-table.ts'
import { longTimeout } from '../../../support/publisher/simulation.ts'

const run = (name: string, seed: number, requestRate: number) =>
  runTrafficRow(
    trafficRows.find(({ id }) => id === name)!,
    seed,
    requestRate
  )

test('the pauses of a rare route that always fails are taken for no outage', longTimeout, (t) => {
  for (const seed of [100_002, 100_005]) {
    const { ending, exposed } = run('traffic/bad/5/route-errors', seed, 1)
    t.alike([ending, exposed], ['halted', 1], `seed ${seed}`)
  }
})

test('a second attempt that looks worse ends its split on time', longTimeout, (t) => {
  for (const seed of [100_001, 100_002, 100_003]) {
    const { ending, minutes } = run('split/bad/5%/tail-latency', seed, 10)
    t.ok(ending === 'halted' && minutes < 68, `seed ${seed}: ${ending} after ${minutes} minutes`)
  }
})
