// What `why` says while neither version works.
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease
} from '../../../support/core/statements.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const releases = [1, 2].map((seq) =>
  signRelease(network.id, makeRelease(network.id, { seq, label: `${seq}.0.0`, policy }))
)

test('why says what a failed rollback awaits, until the release works again', async (t) => {
  const harness = await openNode(t, network)
  const { deployer } = harness
  const [first, second] = releases.map((one) => toZ32(idOfStatement(one))) as [string, string]
  await harness.deliver(network.first, releases[0]!)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  await harness.deliver(releases[1]!)
  await harness.run(2 * MINUTE)
  t.is(harness.node.runs(), second)
  deployer.broken.add(first).add(second)
  for (const slot of ['a', 'b'] as const) {
    deployer.slots[slot] = null
    deployer.tell({ tag: 'exited', slot, restarting: false })
  }
  await harness.run(5 * SECOND)
  t.is((await harness.node.why(null)).sentence, 'waiting: the previous version does not work yet')
  t.ok((await harness.node.why(second)).decision)
  deployer.broken.delete(second)
  await harness.run(HOUR)
  const { state, decision } = await harness.node.why(second)
  t.alike([state, decision], ['running', undefined], 'the decision is not shown after its end')
})

test('why does not say that an aborted release has yet to be downloaded', async (t) => {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, releases[0]!)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  const id = idOfStatement(releases[1]!)
  const abort = signControl(network.id, makeControl(network.id, id, { action: 'abort' }))
  await harness.deliver(releases[1]!, abort)
  await harness.run(MINUTE)
  const { conditions } = await harness.node.why(toZ32(id))
  const ready = conditions.find((one) => one.id === 'ready')
  t.is(ready?.text, 'not prepared, since the release is halted or aborted')
})
