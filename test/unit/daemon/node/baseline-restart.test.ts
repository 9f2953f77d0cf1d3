// A control node enrols, restarts its current release and reports the result. Also covers failures
// after a trial.
import test, { type TestContext } from 'brittle'
import { toHex } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  foundNetwork,
  idOfStatement,
  makeRelease,
  nodePair,
  signRelease
} from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'

const network = foundNetwork({ membership: 'open' })
const small = readPolicyFile({ plan: 'small' }, { nodes: 1 }).policy
/** The first stage is a millionth of the fleet, so this node stays a control for hours. */
const staged = readPolicyFile(
  {
    plan: 'custom',
    stages: [
      { share: '0.0001%', bake: '8h' },
      { share: 100, bake: '1h' }
    ],
    jitter: 0,
    prefetch: '1s',
    shadow: { policy: 'off' },
    gate: { control: 'sham-restart' }
  },
  { nodes: 1 }
).policy

function release(seq: number, policy: Policy): Statement {
  const body = makeRelease(network.id, { seq, label: `${seq}.0.0`, policy })
  return signRelease(network.id, body)
}

const first = release(1, small)
const second = release(2, staged)
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))

/** A node that runs the first release and has received the second. */
async function control(
  t: TestContext,
  options: Parameters<typeof NodeHarness.open>[1] = {}
): Promise<NodeHarness> {
  const harness = await openNode(t, network, options)
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  harness.actions.length = 0
  await harness.deliver(second)
  return harness
}

test('a control enrols in its journal before it restarts, and keeps its version', async (t) => {
  const harness = await control(t)
  await harness.run(2 * MINUTE)
  const begun = harness.actions.indexOf('journal 4')
  t.ok(begun > 0, harness.actions.join(', '))
  t.ok(harness.actions.lastIndexOf('journal rollout', begun) >= 0, 'the enrolment is durable first')
  t.is(harness.node.runs(), nameOf(first))
  const during = await harness.node.status()
  t.alike([during.state, during.restarted?.state, during.treatment], ['trial', 'running', null])
  t.ok((await harness.node.why(null)).conditions.some(({ text }) => text.includes('baseline node')))
  await harness.run(HOUR)
  const after = await harness.node.status()
  t.alike([after.state, after.attempts.length, after.quarantine.length], ['waiting', 1, 0])
  const [report] = harness.pool.reporters(toHex(idOfStatement(second)))
  t.alike([report?.arm, report?.result.kind, report?.result.age], ['baseline', 'passed', 3])
  t.alike(harness.failures, [])
})

test('a daemon crash at any edge of a restart leaves the app unchanged', async (t) => {
  for (const edge of [4, 6, 13, 14, 15, 16, 17]) {
    const before = await control(t)
    before.deployer.beforeAppend = (lines) => {
      const isTarget = lines.some(
        (line) => line.tag === 'edge' && line.edge === edge && line.from?.release === line.release
      )
      if (isTarget) throw new Error('the power went')
    }
    await before.run(HOUR)
    t.is(before.failures.length, 1, `died at edge ${edge}`)
    await before.close()
    before.deployer.beforeAppend = () => {}
    before.deployer.recover(false)
    const after = await openNode(t, network, { before, startMs: before.clock.wallMs() })
    await after.node.attach()
    await after.run(2 * HOUR)
    t.is(after.node.runs(), nameOf(first))
    const { a, b } = after.deployer.slots
    t.is([a, b].filter((slot) => slot !== null).length, 1, 'one process')
    t.alike(after.failures, [])
    const [report] = after.pool.reporters(toHex(idOfStatement(second)))
    t.is(report?.result.kind ?? 'passed', 'passed')
  }
})

test('refusing restarts or holding the node prevents a baseline restart', async (t) => {
  const refusing = await control(t, { wants: { refusesRestart: true } })
  await refusing.run(HOUR)
  t.is(refusing.actions.filter((action) => action === 'do start').length, 0)
  t.is(refusing.pool.reporters(toHex(idOfStatement(second))).length, 0, 'in no arm')
  const holding = await control(t)
  await holding.node.hold()
  await holding.run(HOUR)
  t.is(holding.actions.filter((action) => action === 'do start').length, 0)
})

test('a crash loop after the trial is rolled back, and reported as a failure', async (t) => {
  const harness = await openNode(t, network, { wants: { pair: nodePair(2) } })
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  const next = release(2, small)
  await harness.deliver(next)
  await harness.run(30 * MINUTE)
  t.is(harness.node.runs(), nameOf(next))
  t.is((await harness.node.status()).state, 'idle', 'its trial is over')
  const report = () => harness.pool.reporters(toHex(idOfStatement(next)))[0]?.result
  t.is(report()?.kind, 'passed')
  const slot = harness.deployer.slots.a === null ? 'b' : 'a'
  harness.deployer.broken.add(nameOf(next))
  for (let i = 0; i < 3; i++) {
    harness.deployer.tell({ tag: 'exited', slot, restarting: true })
    await harness.run(SECOND)
  }
  t.is(harness.node.runs(), nameOf(next), 'the previous version is tested first')
  t.is(report()?.kind, 'passed', 'an outage has not been ruled out yet')
  await harness.run(10 * SECOND)
  t.is(harness.node.runs(), nameOf(first))
  t.alike([report()?.kind, report()?.finding], ['failed', 'crash-loop'])
})
