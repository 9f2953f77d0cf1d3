// What a node says about itself, in `status` and to the fleet.
import test, { type TestContext } from 'brittle'
import * as v from 'valibot'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { formatStatus } from '../../../../lib/cli/node/views/status.ts'
import { schema } from '../../../../lib/host/config/schema.ts'
import {
  buildFleetReport,
  reportedFailures,
  publicName
} from '../../../../lib/daemon/status/publish-status.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { openNode } from '../../../support/daemon/node-harness.ts'
import {
  foundNetwork,
  idOfStatement,
  makeControl,
  makeRelease,
  signControl,
  signRelease
} from '../../../support/core/statements.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
const release = (seq: number) => signRelease(network.id, makeRelease(network.id, { seq, policy }))
const [first, second] = [release(1), release(2)]
const nameFor = (config: object, isEnrolled: boolean) =>
  publicName(v.parse(schema, config), isEnrolled)

async function setUp(t: TestContext) {
  const harness = await openNode(t, network)
  await harness.deliver(network.first, first)
  const { node } = harness
  const report = async (name: string | null = 'web') =>
    buildFleetReport({ status: await node.status(), why: await node.why(null), failures: [], name })
  return { harness, node, report }
}

test('status fails before the first install and after it failed', async (t) => {
  const { harness, node, report } = await setUp(t)
  t.is((await node.status()).worst, 'APP_DOWN')
  harness.deployer.broken.add(toZ32(idOfStatement(first)))
  await node.attach()
  await harness.run(2 * MINUTE)
  t.is((await node.status()).worst, 'APP_DOWN')
  const { state, running } = await report()
  t.alike([state, running], ['failed', null])
})

test('an abort is shown until the rollback is done', { timeout: 120_000 }, async (t) => {
  const { harness, node, report } = await setUp(t)
  await node.attach()
  await harness.run(20 * MINUTE)
  await harness.deliver(second)
  await harness.run(HOUR / 2)
  t.alike([(await node.status()).worst, (await report()).state], [null, 'running'])
  const abort = makeControl(network.id, idOfStatement(second), { action: 'abort' })
  await harness.deliver(signControl(network.id, abort))
  await harness.run(SECOND)
  const status = await node.status()
  const text = formatStatus({ ...status, slot: null }, harness.clock.wallMs()).join('\n')
  t.ok(/was aborted: rolling back in \d/.test(text), text)
  t.alike([status.worst, (await report()).state], ['HALTED', 'rolling-back'])
  await harness.run(15 * MINUTE)
  t.alike([(await node.status()).undo, node.runs()], [null, toZ32(idOfStatement(first))])
  t.is((await report()).state, 'running')

  await node.hold({ reason: 'private note' })
  await node.label({ rack: 'r1' })
  t.is((await report()).state, 'held')
  t.absent(JSON.stringify(await report()).includes('private note'))
  t.alike((await report()).labels, [{ name: 'rack', value: 'r1' }])
  t.alike((await report(null)).labels, [])
})

test('only an enrolled node discloses its host name by default', (t) => {
  t.ok(nameFor({}, true))
  t.is(nameFor({}, false), null)
  t.is(nameFor({ name: ' café 1 ' }, false), 'café 1')
  t.is(nameFor({ name: 'web', policy: { status: 'anonymous' } }, true), null)
  for (const name of ['', 'a\nb', 'é'.repeat(33), 7]) t.absent(v.is(schema, { name }))
})

test('a stored failure with a damaged release id does not hide the others', (t) => {
  const details = { exitCode: 1, signal: null, errno: null, probe: null, output: '' }
  const failures = ['!', 'y'].map((last, atMs) => {
    const id = 'b'.repeat(51) + last
    return { release: id, atMs, source: 'app' as const, message: 'exited', ...details }
  })
  t.alike(
    reportedFailures(failures).map(({ atMs }) => atMs),
    [1]
  )
})

test("a failure says that the node has its operator's arguments", async (t) => {
  const { harness, node } = await setUp(t)
  const reasonOf = async (hasOwnArguments: boolean) => {
    const view = { status: await node.status(), why: await node.why(null) }
    return buildFleetReport({ ...view, failures: [], name: null, hasOwnArguments }).reason?.text
  }
  t.is(await reasonOf(true), await reasonOf(false), 'a wait is no failure')
  harness.deployer.broken.add(toZ32(idOfStatement(first)))
  await node.attach()
  await harness.run(2 * MINUTE)
  t.is(await reasonOf(true), `${await reasonOf(false)}; it runs with its operator's own arguments`)
})
