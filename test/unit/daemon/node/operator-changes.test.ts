// When the operator changes the channel or the app's settings, the node notices.
import test, { type TestContext } from 'brittle'
import { formatPlainStatus } from '../../../../lib/cli/node/views/plain-status.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import type { Release } from '../../../../lib/core/records/authority/release.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { inServiceExtension } from '../../../../lib/core/records/authority/release-extensions.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { NodeOptions } from '../../../../lib/daemon/node/dependencies.ts'
import {
  headUnder,
  idOfStatement,
  makeArtifact,
  makeControl,
  signControl,
  testNowMs
} from '../../../support/core/statements.ts'
import { openNode, type NodeHarness } from '../../../support/daemon/node-harness.ts'
import { codeOf } from '../../../support/error-code.ts'
import { advance, network, release } from '../../../support/daemon/upgraded-node.ts'

let trees = 0

function labelled(seq: number, label: string, fields: Partial<Release> = {}): Statement {
  return release(seq, { label, artifacts: [makeArtifact(++trees)], ...fields })
}

const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))
const runs = async ({ node }: NodeHarness) => (await node.status()).running?.label
const after = (statement: Statement) => ({
  ext: inServiceExtension({ completed: [idOfStatement(statement)], halted: [] })
})

async function statusText({ node, clock }: NodeHarness): Promise<string> {
  return formatPlainStatus({ ...(await node.status()), slot: null }, clock.wallMs()).join('\n')
}

async function start(t: TestContext, first: Statement, wants: Partial<NodeOptions> = {}) {
  const harness = await openNode(t, network, { wants })
  await harness.deliver(network.first, first)
  await harness.node.attach()
  await harness.run(20 * MINUTE)
  return harness
}

async function ship(harness: NodeHarness, ...statements: readonly Statement[]): Promise<void> {
  await harness.deliver(...statements)
  await advance(harness, HOUR)
}

async function restart(t: TestContext, before: NodeHarness, wants: Partial<NodeOptions>) {
  await before.close()
  before.deployer.recover(false)
  const harness = await openNode(t, network, { before, wants, startMs: before.clock.wallMs() })
  await harness.node.attach()
  return harness
}

const v1 = { channel: 'v1' }
const dated = (minutes: number) => ({
  head: headUnder(1, network.id, testNowMs + minutes * MINUTE)
})

test('a node that has moved takes the release of its channel, whatever its number', async (t) => {
  for (const seq of [1, 2, 3]) {
    const old = await start(t, labelled(1, '1.0.0'))
    await ship(old, labelled(2, '1.1.0'))
    const moved = await restart(t, old, v1)
    await ship(moved, labelled(seq, '1.1.1', v1))
    t.is(await runs(moved), '1.1.1', `number ${seq}`)
  }
})

test('it keeps a later version and says so, until `apply` or a newer release', async (t) => {
  const cases = [
    { own: '2.0.0', lower: '1.9.0', newer: '2.0.1', ends: 'apply' },
    { own: '2.0.0', lower: '1.9.0', newer: '2.0.1', ends: 'release' },
    { own: 'f3a9c1e', lower: 'b71d04c', newer: '0c4e7ab', ends: 'release' }
  ]
  for (const { own, lower, newer, ends } of cases) {
    const old = await start(t, labelled(1, own, dated(2)))
    const moved = await restart(t, old, v1)
    await ship(moved, labelled(1, lower, { ...v1, ...dated(lower === '1.9.0' ? 3 : 1) }))
    t.is(await runs(moved), own)
    t.ok((await statusText(moved)).includes(`${lower} is older than ${own}`))
    t.ok((await moved.node.why(null)).sentence.includes('`ota-node apply`'))
    if (ends === 'apply') await moved.node.apply('')
    await ship(moved, ...(ends === 'apply' ? [] : [labelled(2, newer, { ...v1, ...dated(4) })]))
    t.is(await runs(moved), ends === 'apply' ? lower : newer)
    t.absent((await moved.node.status()).awaitsApproval)
  }
})

test('with approve = "major", only a major version waits for `apply`', async (t) => {
  const harness = await start(t, labelled(1, '0.18.0'), { approvesMajor: true })
  await ship(harness, labelled(2, '0.18.1'))
  t.is(await runs(harness), '0.18.1')
  const major = labelled(3, '0.19.0')
  await ship(harness, major)
  t.is(await runs(harness), '0.18.1')
  const command = `ota-node apply ${nameOf(major).slice(0, 8)}`
  t.ok(new RegExp(`0.19.0 .*major.*${command}`).test(await statusText(harness)))
  await harness.node.apply(nameOf(major))
  await advance(harness, HOUR)
  t.is(await runs(harness), '0.19.0')
})

test('a major version that waits does not keep a missed patch away', async (t) => {
  for (const isCompleted of [false, true]) {
    const harness = await start(t, labelled(1, '1.0.0'), { approvesMajor: true })
    const patch = labelled(2, '1.0.1')
    const major = labelled(3, '2.0.0', after(patch))
    await ship(harness, patch, major, ...(isCompleted ? [labelled(4, '2.0.1', after(major))] : []))
    t.is(await runs(harness), '1.0.1')
    t.is((await harness.node.status()).awaitsApproval?.kind, 'major')
  }
})

test('status shows any level but auto', async (t) => {
  const harness = await start(t, labelled(1, '1.0.0'))
  t.absent(/^level/m.test(await statusText(harness)))
  const staged = await restart(t, harness, { level: 'stage' })
  t.ok(/^level +stage: .*--level auto/m.test(await statusText(staged)))
})

/** The fleet has completed 2.0.0, which has used up its attempts on this node. */
async function failedHere(t: TestContext) {
  const harness = await start(t, labelled(1, '1.0.0'))
  const next = labelled(2, '2.0.0')
  const forOthers = labelled(3, '3.0.0', {
    ...after(next),
    artifacts: [makeArtifact(++trees, 'darwin-arm64')]
  })
  harness.deployer.broken.add(nameOf(next))
  await ship(harness, next, forOthers)
  await harness.runIdle(6 * HOUR)
  harness.deployer.broken.clear()
  await harness.runIdle(6 * HOUR)
  t.is(await runs(harness), '1.0.0')
  return { harness, next }
}

const reconfigured = { tag: 'reconfigured', isByOperator: true } as const

test('a failure on this machine is tried again after new settings, or `apply`', async (t) => {
  for (const cause of ['settings', 'apply']) {
    const { harness, next } = await failedHere(t)
    harness.deployer.tell({ tag: 'reconfigured' })
    await advance(harness, 10 * MINUTE)
    t.is(await runs(harness), '1.0.0', "not for the signers' variables")
    t.ok((await harness.node.why(nameOf(next))).hint?.includes('ota-node apply'))
    if (cause === 'apply') await harness.node.apply(nameOf(next))
    else harness.deployer.tell(reconfigured)
    await advance(harness, HOUR)
    t.is(await runs(harness), '2.0.0', cause)
  }
})

test('an `apply` that a timer may run retries only a release that it names', async (t) => {
  const now = { now: true, skipWindow: false }
  for (const kind of ['plain', 'now', 'stage']) {
    const first = await start(t, labelled(1, '1.0.0'))
    const next = labelled(2, '2.0.0')
    first.deployer.broken.add(nameOf(next))
    await ship(first, next)
    await first.runIdle(6 * HOUR)
    const { node } = kind === 'stage' ? await restart(t, first, { level: 'stage' }) : first
    const codes = []
    for (const name of ['', nameOf(next)])
      codes.push(await codeOf(node.apply(name, kind === 'now' ? now : undefined)))
    t.alike(codes, [kind === 'plain' ? null : 'QUARANTINED', null], kind)
  }
})

test('so does an `apply` with which a timer may approve what the plan asks for', async (t) => {
  for (const mode of [{ level: 'stage' }, { consent: 'ask' }] as const) {
    const harness = await start(t, labelled(1, '1.0.0'))
    const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })
    const next = labelled(2, '2.0.0', { policy: { ...policy, mode: { ...policy.mode, ...mode } } })
    harness.deployer.broken.add(nameOf(next))
    await ship(harness, next)
    await harness.node.apply('')
    await harness.runIdle(6 * HOUR)
    t.is(await codeOf(harness.node.apply('')), 'QUARANTINED', JSON.stringify(mode))
    t.is(await codeOf(harness.node.apply(nameOf(next))), null)
  }
})

test('each request gives one attempt', async (t) => {
  const { harness, next } = await failedHere(t)
  harness.deployer.broken.add(nameOf(next))
  const attempts = async () =>
    (await harness.node.status()).attempts.find((one) => one.release === nameOf(next))!.count
  const before = await attempts()
  harness.deployer.tell(reconfigured)
  await harness.runIdle(6 * HOUR)
  t.is(await attempts(), before + 1)
})

test('a release that was aborted or rejected stays out', async (t) => {
  const { harness, next } = await failedHere(t)
  const abort = makeControl(network.id, idOfStatement(next), { action: 'abort' })
  await ship(harness, signControl(network.id, abort))
  const rejecting = await start(t, labelled(1, '1.0.0'))
  await ship(rejecting, next)
  await rejecting.node.rollback()
  for (const one of [harness, rejecting]) {
    await advance(one, 10 * MINUTE)
    one.deployer.tell(reconfigured)
    await t.exception(one.node.apply(nameOf(next)), /may not start here/)
    await advance(one, HOUR)
    t.is(await runs(one), '1.0.0')
  }
})
