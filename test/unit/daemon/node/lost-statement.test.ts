import test from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { nameOf, releaseOf, upgradedNode, network } from '../../../support/daemon/upgraded-node.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'

test("a node without its release's statement takes only the newest release", async (t) => {
  const before = await upgradedNode(t, 2)
  t.is(before.node.runs(), nameOf(2))
  await before.close()
  await before.disk.remove(`home/statements/trusted/${nameOf(2)}`)
  before.deployer.recover(true)
  const harness = await openNode(t, network, { before, startMs: before.clock.wallMs() + 30 * DAY })
  await harness.node.attach()
  await harness.run(3 * HOUR)
  t.is(harness.node.runs(), nameOf(2))
  t.absent(harness.actions.includes('do fetch'), 'the older release is not staged')
  await t.exception(harness.node.apply(nameOf(1), { now: true, skipWindow: true }), /not newer/)

  await harness.deliver(releaseOf(3))
  await harness.node.apply(nameOf(3), { now: true, skipWindow: true })
  await harness.run(30 * MINUTE)
  t.is(harness.node.runs(), nameOf(3))
})
