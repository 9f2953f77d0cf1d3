/** The incidents in which the outlook was once untrue, and halts whose cause no report names. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { Screens } from '../../support/histories/words/screens.ts'
import type { WordsHistory } from '../../support/histories/words/types.ts'
import { World } from '../../support/histories/world.ts'
import { drawIncidentWords, playWords } from '../../support/histories/words/words-history.ts'

const slow = { timeout: 600_000 }

const seeds = [
  [15, 'an operator holds the canary back before its second attempt', 'for a few hours at most'],
  [
    136,
    'the operator of the only node has rolled it back',
    'needs a person: it waits for the operator'
  ],
  [89, 'a pause keeps the only node from its second attempt', 'needs a person: someone has paused'],
  [134, 'a paused release was rolled back by an operator', 'needs a person: someone has paused']
] as const

for (const [seed, situation, words] of seeds) {
  test(`the outlook is true when ${situation}`, slow, async (t) => {
    const { violation, trace } = await playWords(drawIncidentWords(seed), { logsScreens: true })
    t.is(violation, null)
    t.ok(trace.some((entry) => entry.includes(words)))
  })
}

async function open(servers: number, isStaged: boolean) {
  const world = new World({ seed: 1, servers, hasSeeder: true, traffic: 10, isStaged, steps: [] })
  await world.begin()
  await world.team.openLaptop()
  const { network, team } = world
  const screens = new Screens({ network, team, isPrivate: true, nodes: world.online })
  await screens.read()
  return { world, screens }
}

for (const [servers, isStaged] of [
  [4, false],
  [8, true]
] as const) {
  test(`two lost canaries of ${servers} servers are the cause of their halt`, slow, async (t) => {
    const { world, screens } = await open(servers, isStaged)
    const { checker } = world
    await world.apply({ tag: 'release', quality: 'good', via: 'laptop', startMs: 8 * SECOND })
    for (let step = 0; step < 720 && screens.observer.poll()[0]?.state !== 'halted'; step++) {
      await world.pass(5 * SECOND)
      const canary = world.online.find(({ runs }) => checker.find(runs)?.seq === 2)
      if (canary !== undefined) await world.stop(canary, false)
      await screens.read()
    }
    await world.pass(MINUTE)
    const shown = (await screens.read()).filter(({ command }) => command !== 'ota-node why')
    t.ok(shown.length > 2)
    for (const { lines, node } of shown) {
      const text = lines.join('\n')
      t.ok(/^outlook .* needs a person: its canaries .* stopped answering after/m.test(text), text)
      t.ok(/cannot tell whether the release .* ota-publish resume \w+$/m.test(text), text)
      if (node === null) t.ok(/its canaries server-\d, server-\d stopped/.test(text), text)
      t.is(text.match(/stopped answering|verdict of the fleet|worse metrics/g)?.length, 1)
    }
  })
}

const defective = {
  ...drawIncidentWords(1),
  servers: 1,
  followers: 0,
  rollout: 'default',
  handover: 'exclusive',
  web: 'late-exit',
  worker: 'none',
  forMs: 0,
  defectMs: 20 * SECOND,
  migration: 'none',
  hasShadows: false,
  hasSlowQuery: false,
  followsHints: false,
  stepsFrom: 'handover',
  actionsFrom: 'steps',
  actions: []
} as const

async function lastStatus(changes: Partial<WordsHistory>) {
  const played = await playWords({ ...defective, ...changes }, { logsScreens: true })
  const text = played.trace.findLast((entry) => entry.includes('$ ota-publish status')) ?? ''
  return { ...played, text }
}

test('status keeps the summary of a release that has crashed and was aborted', slow, async (t) => {
  const actions = [{ action: 'abort', afterMs: 10 * MINUTE }] as const
  const { violation, text, reached } = await lastStatus({ actions })
  t.is(violation, null)
  t.is(reached.get('the app exits'), 6, 'three times in each of two attempts')
  t.ok(/aborted.*\n +summary +it ran on 1 of 1 node, and 1 went back.*; 6 crashes/.test(text), text)
})

test('a release that was rolled back for its worker names the worker', slow, async (t) => {
  const worker = await lastStatus({ web: 'none', worker: 'exit' })
  t.ok(worker.text.includes('it crashed repeatedly in its process "worker"'), worker.text)
  const { text } = await lastStatus({})
  t.ok(text.includes('it crashed repeatedly (CRASH_LOOP)'), text)
})

test('a halt keeps its cause after the failed node has stopped', slow, async (t) => {
  const { world, screens } = await open(3, false)
  await world.apply({ tag: 'release', quality: 'crash', via: 'laptop', startMs: 8 * SECOND })
  await world.pass(10 * MINUTE)
  const said = async () => {
    await screens.read()
    const { problems, rollouts } = screens.last!.fleet
    const failures = problems.filter(({ kind }) => kind === 'failed').map(({ text }) => text)
    return [rollouts[0]!.headline.text, rollouts[0]!.outlook!.text, ...failures]
  }
  const before = await said()
  t.ok(before[0]!.startsWith('2.0.0 was halted: crashes on server-') && before.length > 2)
  for (const { name } of screens.last!.fleet.nodes.filter(({ state }) => state === 'failed'))
    await world.stop(
      world.online.find((one) => one.name === name),
      true
    )
  await world.pass(3 * MINUTE)
  t.alike(await said(), before)
  t.ok(screens.last!.fleet.nodes.some(({ lastState }) => lastState === 'failed'))
})
