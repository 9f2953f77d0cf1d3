import test from 'brittle'
import { floodWire } from './gossip-frames.ts'

test('slow malformed messages are rejected without a handler error', async (t) => {
  const report = await floodWire(t, { seed: 'short', messages: 1_000, patient: true })
  t.is(report.handlerFaults, 0)
  t.is(report.probes, report.connections, 'honest statements went through the node meanwhile')
  t.ok(report.rejects > 500, `${report.rejects} of ${report.sent} were rejected`)
})

test('S114 a malformed flood is cut after three rejects and honest peers continue', async (t) => {
  const report = await floodWire(t, { seed: 'short', messages: 1_000, patient: false })
  t.is(report.sent, 1_000)
  t.is(report.cut, report.connections, 'every flood was cut off by its third reject')
  t.is(report.probes, report.connections)
  t.is(report.handlerFaults, 0)
  t.is(report.rejects, 3 * report.connections)
})
