/** The incidents in which the outlook was once untrue, and halts whose cause no report names. */
import test from 'brittle'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { Screens } from '../../support/histories/words/screens.ts'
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

for (const [servers, isStaged] of [
  [4, false],
  [8, true]
] as const) {
  test(`two lost canaries of ${servers} servers are the cause of their halt`, slow, async (t) => {
    const world = new World({ seed: 1, servers, hasSeeder: true, traffic: 10, isStaged, steps: [] })
    await world.begin()
    await world.team.openLaptop()
    const { network, team, checker } = world
    const screens = new Screens({ network, team, isPrivate: true, nodes: world.online })
    await screens.read()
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
    for (const { lines } of shown) {
      const text = lines.join('\n')
      t.ok(/^outlook .* needs a person: its canaries .* stopped answering after/m.test(text), text)
      t.is(text.match(/stopped answering|verdict of the fleet|worse metrics/g)?.length, 1)
    }
  })
}

test('status keeps the summary of a release that has crashed and was aborted', slow, async (t) => {
  const { violation, trace } = await playWords(
    {
      ...drawIncidentWords(1),
      servers: 1,
      followers: 0,
      rollout: 'default',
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
      actions: [{ action: 'abort', afterMs: 10 * MINUTE }]
    },
    { logsScreens: true }
  )
  t.is(violation, null)
  const last = trace.findLast((entry) => entry.includes('$ ota-publish status')) ?? ''
  t.ok(
    /was aborted.*\n +summary +it ran on 1 of 1 node, and 1 went back.*\d crashes/.test(last),
    last
  )
})
