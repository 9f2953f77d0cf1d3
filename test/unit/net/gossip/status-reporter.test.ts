import { setImmediate as tick } from 'node:timers/promises'
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { StatusReporter } from '../../../../lib/net/gossip/status/status-reporter.ts'
import { SimClock } from '../../../../lib/publisher/sim/tick-scheduler.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { idOf, nodePair, testNowMs } from '../../../support/core/statements.ts'

test('two clones detect each other although their records cross', async (t) => {
  const clock = new SimClock(testNowMs)
  const context = { clock, log: noop, network: idOf(1) }
  const source = { pair: nodePair(1), read: () => makeReport({}) }
  const reporters: StatusReporter[] = []
  let latencyMs = 100
  let records = 0
  const start = (): void => {
    const other = 1 - reporters.length
    const reporter = new StatusReporter(context, source, (record) => {
      records += 1
      clock.after(latencyMs, () => reporters[other]?.observe(record))
    })
    reporters.push(reporter)
  }
  start()
  clock.after(5 * SECOND, start)
  clock.after(7 * SECOND, () => (latencyMs = 500))
  while (clock.step(testNowMs + 300 * SECOND)) await tick()
  t.alike(
    reporters.map(({ hasClone }) => hasClone),
    [true, true]
  )
  t.ok(records <= 8, `they stop answering after ${records} records`)
})
