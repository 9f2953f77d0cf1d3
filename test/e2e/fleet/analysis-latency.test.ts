import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { isSettled, phaseOf } from '../../support/fleet/test-fleet.ts'

test('a slow release is rolled back after its trial has ended', { timeout: 400_000 }, async (t) => {
  // Keep-alive clients make every drain last until its limit.
  const { member, ...node } = await startMeasuredNode(t, { keepAlive: true, drainMax: 3 })
  const release = await node.release({ delayMs: 800 })
  await node.waitFor('the halt', () => phaseOf(member, release) === 'halted')
  const analysis = member.status?.analysis
  t.is(analysis?.signal, 'p50 latency')
  t.ok((analysis?.new.p50Ms ?? 0) >= 800)
  t.ok(isSettled({ label: '1.0.0' })(member))
})
