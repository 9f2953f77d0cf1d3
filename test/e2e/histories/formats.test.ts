/** A sample of `npm run suite -- histories --formats`. */
import test from 'brittle'
import { describeAlarm } from '../../../lib/cli/node/views/alarms.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { drawFormatHistory } from '../../support/histories/format-history.ts'
import { FormatWorld, playFormats } from '../../support/histories/format-world.ts'

const samples = [
  [1, 'intermediate release'],
  [5, 'no path'],
  [6, 'return after a crash']
] as const

test(
  'no program starts on converted data, and every node with a path catches up',
  { timeout: 600_000 },
  async (t) => {
    for (const [seed, state] of samples) {
      const { violation, reached } = await playFormats(drawFormatHistory(seed))
      t.is(violation, null, `seed ${seed}`)
      t.ok(reached.has(state), state)
    }
  }
)

test('an operator takes a converted node back only with --accept-loss', async (t) => {
  const world = new FormatWorld({
    seed: 1,
    network: 'private',
    servers: 1,
    isStaged: false,
    steps: []
  })
  await world.begin()
  await world.act({ tag: 'release', quality: 'good', schema: 'next', limit: null })
  await world.settle()
  const { node, app } = world.online[0]!
  const [first, second] = world.checker.releases.map(({ name }) => name)
  await t.exception(node!.rollback(), /has converted the data/)
  t.is((await node!.status()).wayBack, 'none')
  t.is(app.pointer?.release, second)
  await Promise.all([node!.rollback({ acceptLoss: true }), world.pass(60_000)])
  t.is(app.pointer?.release, first)
})

/** Two servers, of which the first has just started a one-way release that is then aborted. */
async function abortedConversion() {
  const world = new FormatWorld({
    seed: 1,
    network: 'private',
    servers: 2,
    isStaged: false,
    steps: []
  })
  await world.begin()
  await world.pass(15 * MINUTE)
  const [server, other] = [world.online[0]!, world.online[1]!]
  await other.setHold(true)
  await world.act({ tag: 'release', quality: 'good', schema: 'next', limit: null })
  const bad = world.checker.releases[1]!.name
  for (let i = 0; i < 60 && server.runs !== bad; i++) await world.pass(10 * SECOND)
  await world.act({ tag: 'abort' })
  await world.pass(MINUTE)
  await other.setHold(false)
  const releaseFix = async (): Promise<string> => {
    await world.act({ tag: 'release', quality: 'good', schema: 'same', limit: null })
    return world.checker.releases[2]!.name
  }
  return { world, server, other, releaseFix }
}

test('a fix does not wait for the trial of the aborted conversion', async (t) => {
  const { world, server, other, releaseFix } = await abortedConversion()
  const status = await server.node!.status()
  t.is(status.state, 'trial')
  t.ok(describeAlarm('NOTHING_PERMITTED', status).includes('wait for the signers'))
  const fix = await releaseFix()
  await world.pass(2 * MINUTE)
  t.is(server.runs, fix)
  t.not(other.runs, fix)
})

test('a converted node that loses its pointer and its journal waits for the fix', async (t) => {
  const { world, server, releaseFix } = await abortedConversion()
  await server.stop(false)
  await server.lose('journal and current')
  await server.boot()
  await world.pass(5 * MINUTE)
  t.is(server.runs, null)
  const fix = await releaseFix()
  await world.finish()
  t.is(server.runs, fix)
  t.is(world.violation, null)
})

test('a conversion that keeps crashing stays on one node, which gets the fix first', async (t) => {
  const fleets = [
    ['public', 5 * MINUTE],
    ['private', 0],
    ['private', 10 * SECOND],
    ['open', 10 * SECOND]
  ] as const
  for (const [seed, [network, abortAfterMs]] of fleets.entries()) {
    const world = new FormatWorld({ seed, network, servers: 3, isStaged: false, steps: [] })
    const nodesThat = (text: string): string[] => [
      ...new Set(world.trace.flatMap((line) => new RegExp(`(\\S+) ${text}`).exec(line)?.[1] ?? []))
    ]
    await world.begin()
    await world.act({ tag: 'release', quality: 'crash', schema: 'next', limit: null })
    for (let i = 0; i < 99 && nodesThat('starts 1 on data of schema 2').length === 0; i++)
      await world.pass(5 * SECOND)
    await world.pass(abortAfterMs)
    t.is(nodesThat('halted 2').length > 0, abortAfterMs > MINUTE, `${network}, ${abortAfterMs}`)
    await world.act({ tag: 'abort' })
    await world.act({ tag: 'release', quality: 'good', schema: 'same', limit: null })
    await world.pass(5 * MINUTE)
    t.alike(nodesThat('starts 2'), nodesThat('starts 3').slice(0, 1))
    t.is(world.violation, null)
  }
})
