// A node that runs an aborted release always reaches the next one, whatever becomes of its rollback.
import test, { type TestContext } from 'brittle'
import { equal } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import {
  idOfStatement,
  makeArtifact,
  makeControl,
  signControl
} from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import {
  advance,
  nameOf,
  network,
  releaseOf,
  upgradedNode
} from '../../../support/daemon/upgraded-node.ts'

/** How release 2 can be undone, and what the node runs after it has tried. */
const rollbacks = {
  'it works': { back: 'code', runs: 1 },
  'the previous version crashes': { back: 'code', runs: null },
  'the down migration fails': { back: 'snapshot', runs: 2 },
  'there is no down migration': { back: 'none', runs: 2 }
} as const

async function abort(harness: NodeHarness, seq: number): Promise<void> {
  const control = makeControl(network.id, idOfStatement(releaseOf(seq)), { action: 'abort' })
  await harness.deliver(signControl(network.id, control))
}

/** A node that has run release 2 for `runMs`, and has then heard of its abort. */
async function afterAbort(t: TestContext, name: keyof typeof rollbacks, runMs: number) {
  const harness = await upgradedNode(t, 1)
  const { deployer } = harness
  deployer.plan = { back: rollbacks[name].back }
  await harness.deliver(releaseOf(2))
  for (let i = 0; i < 200 && harness.node.runs() !== nameOf(2); i++) await advance(harness, MINUTE)
  await advance(harness, runMs)
  t.is(harness.node.runs(), nameOf(2))
  deployer.plan = {}
  if (name === 'the previous version crashes') deployer.broken.add(nameOf(1))
  const perform = deployer.perform.bind(deployer)
  deployer.perform = (command) => {
    if (command.tag === 'down') deployer.tell({ tag: 'failed', op: command.op, reason: 'migrate' })
    return perform(command)
  }
  await abort(harness, 2)
  return harness
}

async function restarted(t: TestContext, before: NodeHarness): Promise<NodeHarness> {
  await before.close()
  before.deployer.recover(true)
  const after = await openNode(t, network, { before, startMs: before.clock.wallMs() })
  await after.node.attach()
  return after
}

test('why says that a rollback is due', async (t) => {
  const harness = await afterAbort(t, 'it works', HOUR)
  await advance(harness, SECOND)
  const { sentence, nextAtMs } = await harness.node.why(null)
  t.is(sentence, 'waiting: 2.0.0 was aborted, and this node is about to roll it back')
  t.is(nextAtMs, (await harness.node.status()).undo?.atMs)
})

test('keep ends the attempts to roll back', async (t) => {
  const harness = await afterAbort(t, 'the down migration fails', HOUR)
  await advance(harness, 30 * MINUTE)
  await harness.node.keep()
  await advance(harness, 30 * MINUTE)
  t.is(harness.actions.filter((action) => action === 'do down').length, 1)
  t.is((await harness.node.status()).undo?.atMs, null, 'status still says that it was aborted')
})

for (const name of Object.keys(rollbacks) as (keyof typeof rollbacks)[]) {
  test(`the next release follows a rollback: ${name}`, async (t) => {
    for (const runMs of [2 * MINUTE, HOUR]) {
      for (const restarts of [false, true]) {
        const about = `aborted after ${runMs / MINUTE} min${restarts ? ', then restarted' : ''}`
        let harness = await afterAbort(t, name, runMs)
        await advance(harness, 30 * MINUTE)
        const { runs } = rollbacks[name]
        if (runs !== null) t.is(harness.node.runs(), nameOf(runs), about)
        if (restarts) harness = await restarted(t, harness)
        await harness.deliver(releaseOf(3))
        await harness.run(2 * HOUR)
        t.is(harness.node.runs(), nameOf(3), about)
        t.is((await harness.node.status()).undo, null, about)
      }
    }
  })
}

test('the next release does not wait for older files that no peer has', async (t) => {
  const harness = await upgradedNode(t, 3)
  await harness.node.forget()
  const { store } = harness
  const fetchTree = store.fetchTree.bind(store)
  store.fetchTree = async (artifact, options) => {
    if (equal(artifact.tree.key, makeArtifact(2).tree.key)) throw new OtaError('NO_PEERS', 'none')
    await fetchTree(artifact, options)
  }
  await abort(harness, 3)
  await advance(harness, HOUR)
  t.is((await harness.node.status()).next?.label, '2.0.0', 'it looks for the release in service')
  await harness.deliver(releaseOf(4))
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(4))
})
