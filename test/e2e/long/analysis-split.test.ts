import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { phaseOf } from '../../support/fleet/test-fleet.ts'

test('a traffic split halts a release that fails requests', { timeout: 400_000 }, async (t) => {
  const { member, answers, ...node } = await startMeasuredNode(t, { warm: 5 })
  const release = await node.release({ errorShare: 1 }, { split: 30 })
  await node.waitFor('the halt', () => phaseOf(member, release) === 'halted')
  // The old version is tested only if the failure is found as a gross one, before the split shows it.
  const states = (await node.states()).replaceAll('regressed verifying', 'regressed')
  t.is(states, 'measuring regressed retrying measuring regressed failed')
  const first = answers.slice(answers.indexOf('2.0.0')).slice(0, 60)
  const served = first.filter((label) => label === '2.0.0').length
  t.ok(served > 3 && served < 36, `the release got ${served} of the first 60 requests`)
})
