import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { isSettled, phaseOf } from '../../support/fleet/test-fleet.ts'

test(
  'a regression that begins after completion halts the release and rolls it back',
  { timeout: 600_000 },
  async (t) => {
    // A completed rollout can halt until the fourth checkpoint.
    const gate = { checkpoints: ['1s', '2s', '4s', '20m', '30m'], settle: '1s' }
    const planFields = { plan: 'auto', gate }
    let isCompleted = false
    // The second attempt, too, fails only after it has passed.
    const mayFail = (): boolean => isCompleted && member.status?.analysis?.state === 'passed'
    const { member, answers, ...node } = await startMeasuredNode(t, { planFields, mayFail })
    const release = await node.release({ errorShare: 1 })
    await node.waitFor('completion', () => phaseOf(member, release) === 'completed')
    t.is(await node.states(), 'measuring passed')
    isCompleted = true
    await node.waitFor('the first rollback', () => isSettled({ label: '1.0.0' })(member))
    await node.waitFor('the halt', () => phaseOf(member, release) === 'halted')
    const states = await node.states()
    t.ok(/^measuring passed regressed verifying retrying .* verifying failed$/.test(states), states)
    t.ok(isSettled({ label: '1.0.0' })(member))
    t.absent(answers.includes('lost'))
  }
)
