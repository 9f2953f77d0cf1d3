import { setImmediate as tick } from 'node:timers/promises'
import test from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import { SECOND } from '../../../../lib/core/base/units.ts'
import type { StatusRecord } from '../../../../lib/core/records/frames/status.ts'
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

test('only the record of a running clone raises the alarm, whatever its number', async (t) => {
  const clock = new SimClock(testNowMs)
  const context = { clock, log: noop, network: idOf(1) }
  const start = (name: string) => {
    const records: StatusRecord[] = []
    const source = { pair: nodePair(1), read: () => makeReport({ name }) }
    const reporter = new StatusReporter(context, source, (record) => void records.push(record))
    return { reporter, records }
  }
  const signAfter = async (delayMs: number, { reporter }: ReturnType<typeof start>) => {
    clock.after(delayMs, () => reporter.renew())
    const endMs = clock.wallMs() + delayMs + SECOND
    while (clock.step(endMs)) await tick()
  }
  const earlier = start('earlier')
  await signAfter(5 * SECOND, earlier)
  earlier.reporter.close()
  const own = start('own')
  for (let count = 0; count < 100; count += 1) await signAfter(2 * SECOND, own)
  for (const record of [...earlier.records, ...own.records]) own.reporter.observe(record)
  t.absent(own.reporter.hasClone, 'neither its own records nor those of its last run')

  const clone = start('clone')
  await signAfter(2 * SECOND, clone)
  await signAfter(2 * SECOND, own)
  const [older, newest] = [clone.records.at(-1)!, own.records.at(-1)!]
  t.ok(older.seq < newest.seq)
  t.ok(own.reporter.isForeign({ ...older, seq: newest.seq }), 'an equal number')
  own.reporter.observe(older)
  t.ok(own.reporter.hasClone, 'a lower number')
})
