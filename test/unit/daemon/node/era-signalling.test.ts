// An era date that depends on fleet support: all nodes lock it in or none does, and one side of a
// partition cannot decide alone.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { EraPorts } from '../../../../lib/daemon/node/eras/ports.ts'
import type { Era } from '../../../../lib/core/records/authority/era.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeEra,
  makeRelease,
  nodePair,
  signEra,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const first = signRelease(network.id, makeRelease(network.id, { seq: 1, label: '1.0.0', policy }))
const atMs = testNowMs + 74 * HOUR
const terms = { noticeMs: 72 * HOUR, thresholdPpm: 700_000, censuses: 2 }

function eraStatement(fields: Partial<Era>): Statement {
  const head = headUnder(1, network.id)
  return signEra(network.id, makeEra(network.id, { head, name: 'mesh-2', ...terms, ...fields }))
}

/** A machine whose release supports the era, or does not. */
function apps(supported: boolean): EraPorts {
  return {
    supportedBy: () => Promise.resolve(supported ? ['mesh-2'] : []),
    counters: () => Promise.resolve({}),
    notifyApp: () => Promise.resolve()
  }
}

/** Starts nodes shortly before the lock-in decision. */
async function fleet(
  t: TestContext,
  supported: readonly boolean[]
): Promise<readonly NodeHarness[]> {
  const nodes: NodeHarness[] = []
  for (const [n, isAble] of supported.entries()) {
    const wants = { pair: nodePair(n + 1) }
    const startMs = atMs - DAY - 6 * HOUR
    const harness = await openNode(t, network, { eras: apps(isAble), wants, startMs })
    await harness.deliver(network.first, first)
    await harness.node.attach()
    await harness.run(20 * MINUTE)
    t.is(harness.node.runs(), toZ32(idOfStatement(first)))
    await harness.deliver(
      eraStatement({}),
      eraStatement({ action: 'date', seq: 2, at: atMs, onShort: 'postpone' })
    )
    nodes.push(harness)
  }
  return nodes
}

/** Runs for some hours, exchanging evidence only within each side. */
async function runPartitioned(
  sides: readonly (readonly NodeHarness[])[],
  hours: number
): Promise<void> {
  for (let hour = 0; hour < hours; hour++) {
    for (const side of sides) {
      const offsets = side.map(({ gossip }) => gossip.published.length)
      for (const harness of side) await harness.run(HOUR)
      const messages = side.flatMap(({ gossip }, n) => gossip.published.slice(offsets[n]))
      for (const { gossip } of side) for (const message of messages) gossip.publish(message)
    }
  }
}

async function phases(nodes: readonly NodeHarness[]): Promise<readonly (string | undefined)[]> {
  const views = nodes.map(async ({ node }) => (await node.status()).eras[0]?.phase)
  return await Promise.all(views)
}

/** Restarts the nodes at the era's date. */
async function atDate(
  t: TestContext,
  nodes: readonly NodeHarness[],
  eras: EraPorts
): Promise<readonly NodeHarness[]> {
  const restarted: NodeHarness[] = []
  for (const before of nodes) {
    await before.close()
    before.deployer.recover(false)
    const after = await openNode(t, network, { before, eras, startMs: atMs })
    await after.run(MINUTE)
    restarted.push(after)
  }
  return restarted
}

const slow = { timeout: 180_000 }

test('a fleet that supports an era confirms its date, and switches at it', slow, async (t) => {
  const nodes = await fleet(t, [true, true, true, false])
  await runPartitioned([nodes], 5)
  t.alike(await phases(nodes), ['locked-in', 'locked-in', 'locked-in', 'locked-in'])
  const after = await atDate(t, nodes, apps(true))
  t.alike(await phases(after), ['active', 'active', 'active', 'active'])
})

test('S83: a partition holding only supporters does not lock in', slow, async (t) => {
  const nodes = await fleet(t, [true, true, false, false])
  await runPartitioned([nodes], 2)
  t.alike(await phases(nodes), ['signalling', 'signalling', 'signalling', 'signalling'])
  await runPartitioned([nodes.slice(0, 2), nodes.slice(2)], 5)
  t.alike(await phases(nodes), ['signalling', 'signalling', 'signalling', 'signalling'])
  const after = await atDate(t, nodes, apps(true))
  t.alike(await phases(after), ['postponed', 'postponed', 'postponed', 'postponed'])
})
