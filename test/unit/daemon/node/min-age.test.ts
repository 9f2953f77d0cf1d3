// Neither a date that signers choose, a jump of the clock nor a restart shortens `policy.minAge`.
import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { headUnder, testNowMs } from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import {
  advance,
  nameOf,
  network,
  release,
  releaseOf,
  runningNode
} from '../../../support/daemon/upgraded-node.ts'

const wants = { minAgeMs: 2 * HOUR }

const disturbances: Record<string, (harness: NodeHarness) => unknown> = {
  'a clock that jumps ahead': (harness) => (harness.clockErrorMs = 30 * DAY),
  'a statement that is dated ahead': (harness) =>
    harness.deliver(
      release(1, { channel: 'beta', head: headUnder(1, network.id, testNowMs + 5 * HOUR) })
    )
}

for (const [name, disturb] of Object.entries(disturbances)) {
  test(`the wait is not shortened by ${name}`, async (t) => {
    const harness = await runningNode(t, { wants })
    await harness.deliver(releaseOf(2))
    await advance(harness, 30 * MINUTE)
    await disturb(harness)
    await advance(harness, 89 * MINUTE)
    t.not(harness.node.runs(), nameOf(2))
    t.is((await harness.node.why(null)).first, 'age')
    await advance(harness, 3 * MINUTE)
    t.not((await harness.node.why(null)).first, 'age')
  })
}

test('a restart neither shortens the wait nor begins it again', async (t) => {
  const before = await runningNode(t, { wants })
  await before.deliver(releaseOf(2))
  await advance(before, HOUR)
  await before.close()
  before.deployer.recover(false)
  const harness = await openNode(t, network, { before, wants, startMs: before.clock.wallMs() })
  await harness.node.attach()
  await advance(harness, 50 * MINUTE)
  t.is((await harness.node.why(null)).sentence, 'waiting: policy.minAge ends in 10 min')
  await advance(harness, 20 * MINUTE)
  t.is(harness.node.runs(), nameOf(2))
})
