import test from 'brittle'
import { startMeasuredNode } from '../../support/fleet/measured-node.ts'
import { isSettled, phaseOf, runNodeCommand } from '../../support/fleet/test-fleet.ts'

test(
  'a release that fails requests is rolled back twice and halted',
  { timeout: 400_000 },
  async (t) => {
    const { member, answers, ...node } = await startMeasuredNode(t, { warm: 60 })
    const release = await node.release({ errorShare: 0.5 })
    await node.waitFor('the halt', () => phaseOf(member, release) === 'halted')
    t.is(
      await node.states(),
      'measuring regressed verifying retrying measuring regressed verifying failed'
    )
    t.ok(isSettled({ label: '1.0.0' })(member))
    t.absent(answers.includes('lost'))
    const why = JSON.stringify((await runNodeCommand(member, 'why')).final)
    t.ok(/failed: repeated regression in errors; errors 0 → [\d.]+ %/.test(why), why)
  }
)
