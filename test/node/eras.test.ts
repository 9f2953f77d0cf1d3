// One node across the date of an era: warned before, switched at the date, stopped where the
// release lacks it, and started again with one that does not.
import test, { type TestContext } from 'brittle'
import { DAY, HOUR, MINUTE, SECOND } from '../../lib/base/units.ts'
import type { EraPorts } from '../../lib/node/eras/ports.ts'
import type { Era } from '../../lib/records/authority/era.ts'
import type { Release } from '../../lib/records/authority/release.ts'
import type { Statement } from '../../lib/records/authority/statement.ts'
import { readPolicyFile } from '../../lib/rollout/plan/file.ts'
import { toName } from '../../lib/trust/names.ts'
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
} from '../tools/people.ts'
import { Box, type BoxOptions } from './box.ts'

const network = foundNetwork({ membership: 'open' })
const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

function release(seq: number, fields: Partial<Release> = {}): Statement {
  const body = makeRelease(network.id, { seq, label: `${seq}.0.0`, policy, ...fields })
  return signRelease(network.id, body)
}

const first = release(1)
const second = release(2)
const nameOf = (statement: Statement): string => toName(idOfStatement(statement))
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

/** A machine that knows what releases support, and writes down what apps are told. */
class Apps implements EraPorts {
  readonly told: string[] = []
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

  tell(_list: readonly string[], news: readonly string[]): Promise<void> {
    this.told.push(...news)
    return Promise.resolve()
  }
}

async function running(t: TestContext, eras: Apps, options: BoxOptions = {}): Promise<Box> {
  const it = await Box.open(network, { eras, ...options })
  t.teardown(() => it.close())
  await it.take(network.first, first)
  await it.node.attach()
  await it.run(20 * MINUTE)
  t.is(it.node.runs(), nameOf(first))
  return it
}

/** A node looks each minute: days are many looks. */
async function runTo(it: Box, ms: number): Promise<void> {
  for (let guard = 0; guard < 20 && it.clock.wallMs() < ms; guard++) {
    await it.run(ms - it.clock.wallMs())
  }
}

const phaseOf = async (it: Box): Promise<string | undefined> =>
  (await it.node.status()).eras.find(({ name }) => name === 'mesh-2')?.phase

const serves = (it: Box): boolean => Object.values(it.machine.slots).some((slot) => slot !== null)

test('a node that supports the era switches at its date, and tells its app', async (t) => {
  const apps = new Apps({ [nameOf(first)]: ['mesh-2'] })
  const it = await running(t, apps)
  await it.take(announced)
  await it.run(MINUTE)
  t.is(await phaseOf(it), 'announced')
  await it.take(dated)
  await runTo(it, atMs - SECOND)
  t.is(await phaseOf(it), 'dated')
  await runTo(it, atMs)
  t.is(await phaseOf(it), 'active')
  t.alike(apps.told, ['announced mesh-2', `dated mesh-2 time:${atMs}`, 'active mesh-2'])
  t.ok(serves(it))
  t.is((await it.node.status()).worst, null)
  t.alike(it.failures, [])
})

test('S80: one that lacks it is warned, stops at the date, catches up', async (t) => {
  const apps = new Apps({ [nameOf(first)]: [], [nameOf(second)]: ['mesh-2'] })
  const it = await running(t, apps)
  await it.take(announced, dated)
  await it.run(5 * HOUR)
  const warnings = it.told.filter(({ event }) => event === 'era-unsupported')
  t.ok(warnings.length >= 5 && warnings.length <= 7, `${warnings.length} warnings in five hours`)
  t.is((await it.node.status()).worst, null, 'a warning is no failure')
  await runTo(it, atMs - SECOND)
  t.ok(serves(it))
  await runTo(it, atMs + 2 * SECOND)
  t.absent(serves(it), 'its app ended at the date')
  t.is((await it.node.status()).worst, 'ERA_UNSUPPORTED')
  const starts = (): number => it.deeds.filter((deed) => deed === 'do start').length
  const before = starts()
  await it.run(DAY)
  t.is(starts(), before, 'no restart loop')

  await it.take(second)
  await it.run(HOUR)
  t.is(it.node.runs(), nameOf(second))
  t.ok(serves(it))
  t.is((await it.node.status()).worst, null)
  t.alike(it.failures, [])
})

test('a restart across the date: it has begun before anything is started', async (t) => {
  for (const supported of [true, false]) {
    const apps = new Apps({ [nameOf(first)]: supported ? ['mesh-2'] : [] })
    const before = await running(t, apps)
    await before.take(announced, dated)
    await before.run(MINUTE)
    await before.close()
    before.machine.recover(false)
    const after = await Box.open(network, { before, eras: apps })
    t.teardown(() => after.close())
    await runTo(after, atMs)
    t.is(await phaseOf(after), 'active', 'no network was needed')
    t.is(serves(after), supported)
  }
})

test('a release runs in the eras it names, and in no other', async (t) => {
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
    const apps = new Apps(supports === null ? {} : { [nameOf(first)]: supports })
    const it = await running(t, apps)
    await it.take(...says)
    await it.close()
    it.machine.recover(true)
    const after = await Box.open(network, { before: it, eras: apps, startMs: atMs })
    t.teardown(() => after.close())
    t.is(serves(after), runs, `${supports?.join() ?? 'unknown'} at ${says.length} words`)
    const alarm = after.told.find(({ event }) => event === 'alarm')
    t.is(alarm?.facts['code'], runs ? undefined : 'ERA_UNSUPPORTED')
    if (!runs) t.ok(String(alarm?.facts['text']).includes('support the era mesh-2'))
  }
})

test('a release without the old behaviour waits until the new one is in force', async (t) => {
  const { policy: later } = readPolicyFile(
    { plan: 'small', requires: { eras: ['mesh-2'] } },
    { nodes: 1 }
  )
  const third = release(3, { policy: later })
  const it = await running(
    t,
    new Apps({ [nameOf(first)]: ['mesh-2'], [nameOf(third)]: ['mesh-2'] })
  )
  await it.take(announced, dated, third)
  await it.run(2 * HOUR)
  t.is(it.node.runs(), nameOf(first))
  const why = await it.node.why(nameOf(third))
  t.is(why.conditions.find(({ id }) => id === 'era')?.ok, false)
  await runTo(it, atMs + HOUR)
  t.is(it.node.runs(), nameOf(third))
})

test('every node can tell which share supports an era, without a server', async (t) => {
  const boxes: Box[] = []
  for (const [n, supports] of [['mesh-2'], ['mesh-2'], ['mesh-2'], []].entries()) {
    const apps = new Apps({ [nameOf(first)]: supports })
    const it = await running(t, apps, { wants: { pair: nodePair(n + 1) } })
    await it.take(announced)
    await it.run(MINUTE)
    boxes.push(it)
  }
  const words = boxes.flatMap(({ wire }) => wire.published)
  for (const { wire } of boxes) for (const word of words) wire.publish(word)
  for (const it of boxes) {
    const [view] = (await it.node.status()).eras
    t.alike([view?.sharePpm, view?.voices], [750_000, 4])
  }
})

test('a counter of the app dates an era: all switch at that height', async (t) => {
  const apps = new Apps({ [nameOf(first)]: ['mesh-2'] })
  const it = await running(t, apps)
  const height = { source: 'counter', counter: 'height', at: 180 } as const
  await it.take(announced, era({ action: 'date', seq: 2, onShort: 'force', ...height }))
  apps.height = 179
  await it.run(DAY / 24)
  t.is(await phaseOf(it), 'dated')
  apps.height = 180
  await it.run(SECOND)
  t.is(await phaseOf(it), 'active')
  apps.height = 0
  await it.run(MINUTE)
  t.is(await phaseOf(it), 'active', 'what has begun stays')
})

test('a clock that is ten days ahead switches nobody early, and nobody twice', async (t) => {
  const it = await running(t, new Apps({ [nameOf(first)]: ['mesh-2'] }))
  await it.take(announced, dated)
  it.wire.skewMs = 10 * DAY
  await runTo(it, atMs + HOUR)
  const [view] = (await it.node.status()).eras
  t.alike([view?.phase, view?.waitsForClock], ['dated', true])
  t.is((await it.node.status()).worst, 'CLOCK_SKEW')
  it.wire.skewMs = 0
  await it.run(2 * MINUTE)
  t.is(await phaseOf(it), 'active')
})
