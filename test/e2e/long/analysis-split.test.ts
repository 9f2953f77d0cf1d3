import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { phaseOf } from '../../support/fleet/test-fleet.ts'

test('a traffic split halts a release that fails requests', { timeout: 400_000 }, async (t) => {
  const { member, ...node } = await startMeasuredNode(t, { warm: 5 })
  // A gross failure would be judged by a test of the old version instead.
  const release = await node.release({ errorShare: 0.3 }, { split: 30 })
  await node.waitFor('the halt', () => phaseOf(member, release) === 'halted')
  t.is(await node.states(), 'measuring regressed retrying measuring regressed failed')
  t.is(member.status?.analysis?.method, 'split')
})
