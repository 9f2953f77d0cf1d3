// One node across an era's date: warning, switching, stopping an unsupported app, and resuming with
// a release that supports it.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { EraPorts } from '../../../../lib/daemon/node/eras/ports.ts'
import type { Era } from '../../../../lib/core/records/authority/era.ts'
import type { Statement } from '../../../../lib/core/records/authority/statement.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import {
  headUnder,
  idOfStatement,
  makeEra,
  nodePair,
  signEra,
  testNowMs
} from '../../../support/core/statements.ts'
import {
  type NodeHarnessOptions,
  openNode,
  type NodeHarness
} from '../../../support/daemon/node-harness.ts'
import { advance, network, release, runningNode } from '../../../support/daemon/upgraded-node.ts'

const first = release(1)
const second = release(2)
const nameOf = (statement: Statement): string => toZ32(idOfStatement(statement))
const atMs = testNowMs + 73 * HOUR

function era(fields: Partial<Era>, signers?: readonly number[]): Statement {
  const head = headUnder(1, network.id)
  return signEra(
    network.id,
    makeEra(network.id, { head, name: 'mesh-2', noticeMs: 72 * HOUR, ...fields }),
    signers
  )
}

const announced = era({})
const dated = era({ action: 'date', seq: 2, at: atMs, onShort: 'force' })

/** Fake era ports that record the notifications sent to apps. */
class FakeEraPorts implements EraPorts {
  readonly notices: string[] = []
  readonly supports: Readonly<Record<string, readonly string[]>>
  height = 0

  constructor(supports: Readonly<Record<string, readonly string[]>>) {
    this.supports = supports
  }

  supportedBy(name: string): Promise<readonly string[] | null> {
    return Promise.resolve(this.supports[name] ?? null)
  }

  counters(): Promise<Readonly<Record<string, number>>> {
    return Promise.resolve({ height: this.height })
  }

  notifyApp(_list: readonly string[], news: readonly string[]): Promise<void> {
    this.notices.push(...news)
    return Promise.resolve()
  }
}

async function running(
  t: TestContext,
  eras: FakeEraPorts,
  options: NodeHarnessOptions = {}
): Promise<NodeHarness> {
  const harness = await runningNode(t, { eras, ...options })
  return harness
}

/** Advances to `ms`. Timers keep their exact times in the last ten minutes before the era's date. */
async function runTo(harness: NodeHarness, ms: number): Promise<void> {
  await harness.runIdle(Math.max(0, atMs - 10 * MINUTE - harness.clock.wallMs()))
  await advance(harness, ms - harness.clock.wallMs())
}

const phaseOf = async (harness: NodeHarness): Promise<string | undefined> =>
  (await harness.node.status()).eras.find(({ name }) => name === 'mesh-2')?.phase

const serves = (harness: NodeHarness): boolean =>
  Object.values(harness.deployer.slots).some((slot) => slot !== null)

test('a node that supports the era switches on its date and notifies its app', async (t) => {
  const apps = new FakeEraPorts({ [nameOf(first)]: ['mesh-2'] })
  const harness = await running(t, apps)
  await harness.deliver(announced)
  await harness.run(MINUTE)
  t.is(await phaseOf(harness), 'announced')
  await harness.deliver(dated)
  await runTo(harness, atMs - SECOND)
  t.is(await phaseOf(harness), 'dated')
  await runTo(harness, atMs)
  t.is(await phaseOf(harness), 'active')
  t.alike(apps.notices, ['announced mesh-2', `dated mesh-2 time:${atMs}`, 'active mesh-2'])
  t.ok(serves(harness))
  t.is((await harness.node.status()).worst, null)
  t.alike(harness.failures, [])
})

test('S80: an unsupported node is warned, stops at the date and catches up', async (t) => {
  const apps = new FakeEraPorts({ [nameOf(first)]: [], [nameOf(second)]: ['mesh-2'] })
  const harness = await running(t, apps)
  await harness.deliver(announced, dated)
  await harness.run(5 * HOUR)
  const warnings = harness.logged.filter(({ event }) => event === 'era-unsupported')
  t.ok(warnings.length >= 5 && warnings.length <= 7, `${warnings.length} warnings in five hours`)
  t.is((await harness.node.status()).worst, null, 'a warning is not a failure')
  await runTo(harness, atMs - SECOND)
  t.ok(serves(harness))
  await runTo(harness, atMs + 2 * SECOND)
  t.absent(serves(harness), 'the app stopped on the date')
  t.is((await harness.node.status()).worst, 'ERA_UNSUPPORTED')
  const starts = (): number => harness.actions.filter((action) => action === 'do start').length
  const before = starts()
  await harness.run(HOUR)
  await harness.runIdle(DAY)
  t.is(starts(), before, 'no restart loop')

  await harness.deliver(second)
  await harness.run(HOUR)
  t.is(harness.node.runs(), nameOf(second))
  t.ok(serves(harness))
  t.is((await harness.node.status()).worst, null)
  t.alike(harness.failures, [])
})

test('an era activates at its date after a restart, without a network', async (t) => {
  for (const supported of [true, false]) {
    const apps = new FakeEraPorts({ [nameOf(first)]: supported ? ['mesh-2'] : [] })
    const before = await running(t, apps)
    await before.deliver(announced, dated)
    await before.run(MINUTE)
    await before.close()
    before.deployer.recover(false)
    const after = await openNode(t, network, { before, eras: apps })
    await runTo(after, atMs)
    t.is(await phaseOf(after), 'active', 'no network was needed')
    t.is(serves(after), supported)
  }
})

test('a release runs only if it supports the active era', async (t) => {
  const cases = [
    { supports: ['mesh-2'], says: [announced, dated], runs: true },
    { supports: ['mesh-1', 'mesh-2', 'mesh-3'], says: [announced, dated], runs: true },
    { supports: ['mesh-1', 'mesh-3'], says: [announced, dated], runs: false },
    { supports: ['mesh-3', 'mesh-4'], says: [announced, dated], runs: false },
    { supports: [], says: [announced], runs: true },
    { supports: [], says: [], runs: true },
    { supports: null, says: [announced, dated], runs: true }
  ]
  for (const { supports, says, runs } of cases) {
    const apps = new FakeEraPorts(supports === null ? {} : { [nameOf(first)]: supports })
    const harness = await running(t, apps)
    await harness.deliver(...says)
    await harness.close()
    harness.deployer.recover(true)
    const after = await openNode(t, network, { before: harness, eras: apps, startMs: atMs })
    t.is(serves(after), runs, `${supports?.join() ?? 'unknown'} with ${says.length} statements`)
    const alarm = after.logged.find(({ event }) => event === 'alarm')
    t.is(alarm?.facts['code'], runs ? undefined : 'ERA_UNSUPPORTED')
    if (!runs) t.ok(String(alarm?.facts['text']).includes('support the era mesh-2'))
  }
})

test('a release that requires an era waits until it is active', async (t) => {
  const { policy: later } = readPolicyFile(
    { plan: 'small', requires: { eras: ['mesh-2'] } },
    { nodes: 1 }
  )
  const third = release(3, { policy: later })
  const harness = await running(
    t,
    new FakeEraPorts({ [nameOf(first)]: ['mesh-2'], [nameOf(third)]: ['mesh-2'] })
  )
  await harness.deliver(announced, dated, third)
  await harness.run(2 * HOUR)
  t.is(harness.node.runs(), nameOf(first))
  const why = await harness.node.why(nameOf(third))
  t.is(why.conditions.find(({ id }) => id === 'era')?.ok, false)
  await runTo(harness, atMs + HOUR)
  t.is(harness.node.runs(), nameOf(third))
})

test('every node can tell which share supports an era, without a server', async (t) => {
  const nodes: NodeHarness[] = []
  for (const [n, supports] of [['mesh-2'], ['mesh-2'], ['mesh-2'], []].entries()) {
    const apps = new FakeEraPorts({ [nameOf(first)]: supports })
    const harness = await running(t, apps, { wants: { pair: nodePair(n + 1) } })
    await harness.deliver(announced)
    await harness.run(MINUTE)
    nodes.push(harness)
  }
  const messages = nodes.flatMap(({ gossip }) => gossip.published)
  for (const { gossip } of nodes) for (const message of messages) gossip.publish(message)
  for (const harness of nodes) {
    const [view] = (await harness.node.status()).eras
    t.alike([view?.sharePpm, view?.voices], [750_000, 4])
  }
})

test('an era dated by an app counter activates at that value', async (t) => {
  const apps = new FakeEraPorts({ [nameOf(first)]: ['mesh-2'] })
  const harness = await running(t, apps)
  const height = { source: 'counter', counter: 'height', at: 180 } as const
  await harness.deliver(announced, era({ action: 'date', seq: 2, onShort: 'force', ...height }))
  apps.height = 179
  await harness.runIdle(HOUR)
  t.is(await phaseOf(harness), 'dated')
  apps.height = 180
  await harness.run(SECOND)
  t.is(await phaseOf(harness), 'active')
  apps.height = 0
  await harness.run(MINUTE)
  t.is(await phaseOf(harness), 'active', 'activation is final')
})

test('a skewed clock delays the switch until it is corrected', async (t) => {
  const harness = await running(t, new FakeEraPorts({ [nameOf(first)]: ['mesh-2'] }))
  await harness.deliver(announced, dated)
  harness.gossip.skewMs = 10 * DAY
  await runTo(harness, atMs + HOUR)
  const [view] = (await harness.node.status()).eras
  t.alike([view?.phase, view?.waitsForClock], ['dated', true])
  t.is((await harness.node.status()).worst, 'CLOCK_SKEW')
  harness.gossip.skewMs = 0
  await harness.run(2 * MINUTE)
  t.is(await phaseOf(harness), 'active')
})
