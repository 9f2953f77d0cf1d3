/** Readings that only rise, and readings that vary, on members that run the real analysis and protocol. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { delaysHotfix } from '../../../lib/core/rollout/analysis/checks/declared/checks.ts'
import { declaredProblem } from '../../../lib/core/rollout/analysis/checks/declared/text.ts'
import { daemonFormat } from '../../support/core/analysis.ts'
import {
  counter,
  metric,
  PeerFleet,
  withProgress,
  type Member
} from '../../support/daemon/peer-fleet.ts'
import { skipEncryption } from '../../support/daemon/skip-encryption.ts'
import { chain, downloads, lying, products } from '../../support/daemon/reading-worlds.ts'
import type { World } from '../../support/daemon/peer-fleet.ts'

// The next file may share this process.
process.once('beforeExit', skipEncryption())

type Chain = Partial<Parameters<typeof chain>[0]>

const blocks = (seconds: number, changes: Chain = {}): World =>
  chain({ meanGapMs: seconds * SECOND, as: 'gauge', quality: 'good', ...changes }, 1)
const fleetOf = (world: World): PeerFleet =>
  new PeerFleet({ members: 3, hasDaemonWindows: true, ...world })
const problemOf = ({ analysis }: Member): string =>
  (analysis && declaredProblem(analysis)?.text) ?? ''
const stalls = { quality: 'stalls' } as const
const stallsLater = { quality: 'stalls-later' } as const

/** What the first node says in the end. */
const bad: Readonly<Record<string, readonly [World, RegExp]>> = {
  'takes no block of a slow chain': [blocks(150, stalls), /stopped at \d{7}, others are at \d{7}/],
  'stalls after catching up': [blocks(12, stallsLater), /stopped at/],
  'stalls, with the height as a counter': [
    blocks(150, { ...stallsLater, as: 'counter' }),
    /has not risen for \d+ min/
  ],
  'stalls on a node that has nobody to ask': [
    { ...blocks(12, stallsLater), declines: [0] },
    /stopped at \d+ for \d+ min\)/
  ],
  'stalls in an open network': [{ ...blocks(12, stalls), isOpen: true }, /stopped at/],
  'stalls, while one member claims a standstill': [
    { ...blocks(12, stalls), claims: lying(1, 'still') },
    /stopped at/
  ],
  'takes a tenth of the blocks': [
    { keys: metric(), reading: ({ isNew }, ms) => 2e6 + ms / (isNew ? 10 * SECOND : SECOND) },
    /it is at \d+, others are at/
  ],
  'stops serving an uneven demand': [downloads(200, 'stalls', 1), /metric work/]
}

for (const [name, [world, text]] of Object.entries(bad)) {
  test(`halted without a pass: a release that ${name}`, async (t) => {
    const fleet = fleetOf(world)
    t.alike([await fleet.rollOut(), fleet.upgraded, fleet.canary.hasPassed], ['halted', 1, false])
    t.ok(text.test(fleet.canary.text), fleet.canary.text)
  })
}

const sinceStart = (perSecond: (node: Member) => number): World => ({
  keys: metric(),
  reading: (node) => (perSecond(node) * node.uptimeMs) / SECOND
})

/** How often the first node rolls back. */
const good: Readonly<Record<string, readonly [World, number]>> = {
  'follows a slow chain': [blocks(150), 0],
  'follows it as a counter': [blocks(150, { as: 'counter' }), 0],
  'is told by one member that it is far behind': [{ ...blocks(12), claims: lying(1, 'ahead') }, 0],
  'has a total since its start as a gauge': [sinceStart(({ index }) => 100 + 50 * index), 0],
  'has such a total, and nobody to ask': [{ ...sinceStart(() => 100), declines: [0] }, 1],
  'has a count of peers that rises after each start': [
    { keys: metric(), reading: ({ uptimeMs }) => Math.min(8, Math.floor(uptimeMs / 10_000)) },
    0
  ],
  'needs 12 minutes to find peers after any start': [
    blocks(12, { follows: ({ uptimeMs }) => uptimeMs > 12 * MINUTE }),
    1
  ],
  'serves an uneven demand': [downloads(60, 'good', 1), 0],
  'pauses for as long as the old version did': [
    {
      keys: counter(),
      reading: ({ index }, ms) =>
        index === 0 && (ms + HOUR) % (26 * MINUTE) < 6 * MINUTE ? 0 : 100
    },
    0
  ]
}

for (const [name, [world, rollbacks]] of Object.entries(good)) {
  test(`passed: a release that ${name}`, async (t) => {
    const fleet = fleetOf(world)
    fleet.ms = -40 * MINUTE
    await fleet.run(26 * MINUTE)
    t.is(await fleet.rollOut(1), 'completed')
    await fleet.run(25 * MINUTE)
    t.alike(
      [fleet.canary.analysis?.state, fleet.rollbacks],
      ['passed', rollbacks],
      fleet.canary.text
    )
  })
}

/** A reading that takes the next of `values` every four minutes, and the last from five minutes before the release. */
const stepping = (...values: readonly number[]): World => ({
  keys: metric(),
  reading: (_, ms) =>
    values.at(Math.min(-1, Math.floor((ms + MINUTE) / (4 * MINUTE)))) ?? values[0]!
})
const events = (...minutes: readonly number[]): World => ({
  keys: counter(),
  reading: (_, ms) => (minutes.includes(ms / MINUTE) ? 0.1 : 0)
})

/** The longest time of the rollout in minutes, and the first node's result. */
const noHeights: Readonly<Record<string, readonly [World, number, string]>> = {
  'a level that has risen once': [stepping(500, 501), 5, 'passed'],
  'a level that has risen twice': [stepping(500, 501, 502), 5, 'passed'],
  'a level that the release lowers a little': [
    { keys: metric(), reading: (node, ms) => (node.isNew ? 498 : ms < -5 * MINUTE ? 500 : 501) },
    5,
    'passed'
  ],
  'a level that differs a little from node to node': [
    {
      keys: metric(),
      reading: ({ index }, ms) => 5e6 + 10 * index + Number(ms > (3 * index - 12) * MINUTE)
    },
    11,
    'not-measured'
  ],
  'a constant 50,000': [stepping(50_000), 5, 'passed'],
  'a level of 50,000 that has risen once': [stepping(50_000, 50_001), 5, 'passed'],
  'a constant that may be a height': [stepping(5e6), 11, 'not-measured'],
  'such a level that has risen twice': [stepping(5e6, 5e6 + 1, 5e6 + 2), 19, 'not-measured'],
  'a counter with one event': [events(-5), 11, 'not-measured'],
  'a counter with two events': [events(-9, -5), 19, 'not-measured']
}

for (const [name, [world, minutes, state]] of Object.entries(noHeights)) {
  test(`no long wait for ${name}`, async (t) => {
    const fleet = fleetOf(world)
    t.is(await fleet.rollOut(), 'completed')
    t.ok(fleet.ms <= minutes * MINUTE, `${fleet.ms / MINUTE} min`)
    await fleet.run(20 * MINUTE)
    const { canary, rollbacks } = fleet
    t.alike([canary.analysis?.state, rollbacks, problemOf(canary)], [state, 0, ''], canary.text)
  })
}

const declared = (world: World, progress: boolean): World => ({
  ...world,
  keys: withProgress(world.keys, progress)
})

async function afterAnHour(world: World): Promise<PeerFleet> {
  const fleet = fleetOf(world)
  fleet.ms = -HOUR
  await fleet.run(46 * MINUTE)
  return fleet
}

test('a level that rises now and then causes no rollback and no problem', async (t) => {
  for (const members of [1, 3])
    for (let seed = 1; seed <= 6; seed++) {
      const fleet = await afterAnHour({ ...products(seed), members })
      const result = await fleet.rollOut()
      await fleet.run(HOUR)
      t.alike(
        [result, fleet.rollbacks, problemOf(fleet.canary)],
        ['completed', 0, ''],
        fleet.canary.text
      )
    }
})

/** It rose four times, 40 seconds apart, until ten minutes before the release. */
const shop: World = {
  keys: metric(),
  members: 1,
  reading: (_, ms) =>
    50_000 + Math.min(4, Math.max(0, Math.floor((ms + 13 * MINUTE) / (40 * SECOND))))
}

test('a node that has to guess says so, and names the key', async (t) => {
  const fleet = await afterAnHour(shop)
  t.alike([await fleet.rollOut(), fleet.rollbacks, fleet.ms <= 16 * MINUTE], ['completed', 0, true])
  t.ok(
    /^not measured: .*not measured by this metric \(set "progress"/.test(fleet.canary.text),
    fleet.canary.text
  )
  for (const [world, isSuggested] of [
    [blocks(2), true],
    [declared(blocks(2), true), false]
  ] as const) {
    const { canary } = await rolledOut(world)
    t.is(canary.text.includes('"progress"'), isSuggested, canary.text)
  }
})

async function rolledOut(world: World): Promise<PeerFleet> {
  const fleet = await afterAnHour(world)
  await fleet.rollOut(1)
  return fleet
}

test('a reading that is no progress passes on its level, and still fails on it', async (t) => {
  const level = await rolledOut(declared(shop, false))
  t.alike([level.canary.analysis?.state, level.ms <= 3 * MINUTE], ['passed', true])
  const lost = await rolledOut(
    declared({ ...shop, reading: ({ isNew }) => (isNew ? 0 : 50_000) }, false)
  )
  t.is(lost.canary.analysis?.state, 'failed')
  t.is(
    (await rolledOut(declared(downloads(60, 'good', 1), false))).rollbacks,
    0,
    'a rare counter has no level'
  )
})

test('a node that has nobody to ask needs the key to halt a stall of a slow chain', async (t) => {
  for (const [progress, state] of [
    [undefined, 'not-measured'],
    [true, 'failed']
  ] as const) {
    const world = { ...blocks(150, stalls), members: 1 }
    const fleet = await rolledOut({ ...world, keys: withProgress(world.keys, progress) })
    await fleet.run(2 * HOUR)
    t.alike([fleet.canary.analysis?.state, fleet.canary.hasPassed], [state, false])
  }
})

test('one advancing node is proof enough for a pause that is far too long', async (t) => {
  const fleet = await rolledOut({ ...blocks(150, stalls), members: 2 })
  t.is(fleet.canary.analysis?.state, 'failed', fleet.canary.text)
})

test('a declared height is checked however low it is', async (t) => {
  const low: World = {
    keys: metric(),
    reading: ({ isNew }, ms) => 20 + Math.floor((isNew ? 0 : ms) / (20 * MINUTE))
  }
  t.is((await rolledOut(low)).canary.hasPassed, true, 'without the key, it is a level')
  t.is((await rolledOut(declared(low, true))).canary.hasPassed, false)
})

test('last digits show a lag across a multiple of their modulus, at any pace', async (t) => {
  for (const perSecond of [0.2, 3, 40_000]) {
    const at = (ms: number): number => Math.floor(1e12 + (perSecond * (ms - MINUTE)) / SECOND)
    const world = (share: number): World => ({
      keys: metric(),
      reading: ({ isNew }, ms) => at(isNew ? ms * share : ms) - 1e12 + 1e9
    })
    t.is((await rolledOut(world(0.1))).canary.analysis?.state, 'failed', `${perSecond} a second`)
    t.is((await rolledOut(world(1))).canary.analysis?.state, 'passed')
  }
})

test('a node says what it waits for, and how long that usually takes', async (t) => {
  const fleet = fleetOf({ keys: metric(), reading: (_, ms) => 2e6 + Math.floor(ms / (4 * MINUTE)) })
  await fleet.rollOut(0)
  await fleet.canary.act()
  t.ok(/waiting for metric work to rise, as it does about every [34] min/.test(fleet.canary.text))
})

test('no long wait for a counter that rises every hour', async (t) => {
  const fleet = fleetOf({ ...events(-200, -140, -80, -20), members: 1 })
  fleet.ms = -4 * HOUR
  await fleet.run(226 * MINUTE)
  t.alike([await fleet.rollOut(), fleet.ms <= 8 * MINUTE], ['completed', true])
})

test('a height with a short record is halted if the others rise without it', async (t) => {
  for (const [first, isGauge] of [
    [500, true],
    [2e6, true],
    [0, false]
  ] as const) {
    const heights = new Map<number, number>()
    const reading = ({ index, isNew }: Member, ms: number): number => {
      const before = heights.get(index) ?? first
      const height = isNew ? before : first + Math.floor((ms + 19 * MINUTE) / (10 * MINUTE))
      heights.set(index, height)
      return isGauge ? height : height - before
    }
    const fleet = fleetOf({ keys: isGauge ? metric() : counter(), reading })
    await fleet.rollOut(1)
    await fleet.run(2 * HOUR)
    t.is(fleet.canary.analysis?.state, 'failed', fleet.canary.text)
    if (first !== 500) t.absent(fleet.canary.hasPassed)
  }
})

test('a low height with a record of one minute gives a stalled release no pass', async (t) => {
  const fleet = fleetOf({
    keys: metric(),
    reading: ({ isNew }, ms) => (ms < -MINUTE ? null : 500 + Math.floor((isNew ? 0 : ms) / 10_000))
  })
  t.alike([await fleet.rollOut(), fleet.upgraded, fleet.canary.hasPassed], ['halted', 1, false])
})

test('a large constant that the release loses is a regression', async (t) => {
  const fleet = fleetOf({ keys: metric(), reading: ({ isNew }) => (isNew ? 0 : 5e6) })
  t.alike([await fleet.rollOut(), fleet.upgraded, fleet.ms < 20 * MINUTE], ['halted', 1, true])
})

/** Each node needs from 10 to 20 minutes to find its peers after any start. */
const hasPeers = ({ index, uptimeMs }: Member): boolean =>
  uptimeMs > (10 + ((5 * index) % 11)) * MINUTE
const slowPeers: Readonly<Record<string, World>> = {
  'count of peers': { keys: metric(), reading: (node) => (hasPeers(node) ? 50 : 2) },
  height: blocks(12, { follows: hasPeers }),
  'counter of blocks': blocks(12, { as: 'counter', follows: hasPeers })
}

for (const [name, world] of Object.entries(slowPeers)) {
  test(`only the first node rolls back if a ${name} recovers slowly after any start`, async (t) => {
    const fleet = fleetOf({ ...world, members: 4 })
    t.is(await fleet.rollOut(), 'completed')
    const results = fleet.members.map(
      ({ analysis, rollbacks }) => `${analysis?.state} ${rollbacks}`
    )
    t.alike(results, ['passed 1', 'passed 0', 'passed 0', 'passed 0'])
  })
}

test('a slow start on the first node excuses no stall on a later one', async (t) => {
  const fleet = fleetOf(
    blocks(12, { follows: (node) => hasPeers(node) && !(node.isNew && node.index === 1) })
  )
  t.alike([await fleet.rollOut(), fleet.members[1]!.hasPassed], ['halted', false])
})

/** The minutes for which the member `stalling` keeps a release that stalls, while node 3 claims a slow start. */
async function minutesWithClaim(stalling: number): Promise<number> {
  const fleet = fleetOf({
    ...blocks(2, { follows: ({ index, isNew }) => !isNew || index !== stalling }),
    members: 4
  })
  await fleet.rollOut(0)
  const [liar, victim] = [fleet.members[3]!, fleet.members[stalling]!]
  if (stalling > 0) await fleet.rollOut(1)
  await liar.act()
  await fleet.run(6 * MINUTE)
  const attempt = liar.store.canary.attempt!
  const checks = attempt.analysis.declared!
  const progress = checks.progress.map((check) => Object.assign({}, check, { startMs: 10 * HOUR }))
  const analysis = { ...attempt.analysis, declared: { ...checks, progress } }
  liar.store.canary = { ...liar.store.canary, attempt: { ...attempt, analysis } }
  while (!victim.isNew) await victim.act().then(() => fleet.run(10 * SECOND))
  while (victim.analysis?.state === 'measuring') await fleet.run(10 * SECOND)
  return victim.uptimeMs / MINUTE
}

test("one member's claim of a slow start delays neither the first node nor one that hears a second", async (t) => {
  for (const stalling of [0, 1]) t.ok((await minutesWithClaim(stalling)) < 8, `node ${stalling}`)
})

/** Node 0 has this height, and the others follow a chain with a block every two seconds. */
const withFirstAt = (height: (tip: number, ms: number) => number): World => ({
  keys: metric(),
  reading: ({ index }, ms) => {
    const tip = 2_004_000 + Math.floor(ms / (2 * SECOND))
    return index === 0 ? height(tip, ms) : tip
  }
})

test("only a member that is not at the chain's tip leaves the first place, for one period", async (t) => {
  const worlds: Readonly<Record<string, readonly [World, boolean]>> = {
    'at height 0': [withFirstAt(() => 0), true],
    syncing: [withFirstAt((_, ms) => 1e6 + ms / 7), true],
    'stuck with a counter': [
      { keys: counter(), reading: ({ index }, ms) => Number(index > 0 && ms % (7 * MINUTE) === 0) },
      true
    ],
    'at the tip': [withFirstAt((tip) => tip - 3), false],
    'at the tip of a slow chain': [blocks(600), false],
    'told by one member that it is behind': [{ ...blocks(12), claims: lying(1, 'ahead') }, false],
    'with a total of its own': [sinceStart(({ index }) => 100 + 57 * index), false],
    'with a level': [
      declared(
        withFirstAt(() => 0),
        false
      ),
      false
    ]
  }
  for (const [name, [world, isLeft]] of Object.entries(worlds)) {
    const fleet = await afterAnHour(world)
    await fleet.rollOut(0)
    t.is(await fleet.canary.leavesFirstPlace(), isLeft, name)
    await fleet.run(16 * MINUTE)
    t.is(await fleet.canary.leavesFirstPlace(), false)
  }
})

test('a stall in the watch is a regression while other nodes advance', async (t) => {
  const fleet = fleetOf(blocks(12, { follows: ({ isNew }, ms) => !isNew || ms < 20 * MINUTE }))
  await fleet.rollOut(1)
  await fleet.run(45 * MINUTE)
  t.alike([fleet.canary.hasPassed, fleet.canary.analysis?.state], [true, 'failed'])
  const { canary } = fleet.canary.store
  t.alike(json.parse(daemonFormat, json.stringify(daemonFormat, canary), 'it'), canary)
})

test('a node that had stopped on the old version does not blame the release', async (t) => {
  const fleet = fleetOf(blocks(2, { follows: ({ index }, ms) => index > 0 || ms < -14 * MINUTE }))
  fleet.ms = -40 * MINUTE
  await fleet.run(26 * MINUTE)
  t.alike([await fleet.rollOut(1), fleet.rollbacks], ['completed', 0])
  t.ok(
    fleet.canary.text.startsWith('not measured: metric work had already stopped'),
    fleet.canary.text
  )
})

test('a follower keeps a completed release despite its own readings, and says so', async (t) => {
  const level = {
    keys: metric(),
    reading: ({ index, isNew }: Member) => (index === 3 && isNew ? 0 : 50)
  }
  for (const world of [level, blocks(2, { follows: ({ index, isNew }) => index < 3 || !isNew })]) {
    const fleet = fleetOf({ ...world, lateFollowers: 1 })
    await fleet.rollOut()
    await fleet.run(20 * MINUTE)
    const follower = fleet.members[3]!
    t.alike([follower.isNew, follower.analysis?.state, fleet.rollbacks], [true, 'not-measured', 0])
    t.ok(problemOf(follower).startsWith('metric work looks worse on this follower'), follower.text)
  }
})

const longDownload = ({ index, isNew, rollbacks }: Member) =>
  index === 0 && !isNew && rollbacks === 0 ? 1e6 : 0

test('a burst on the old version halts no good release after demand has fallen', async (t) => {
  for (let seed = 51; seed <= 80; seed++) {
    const demand = downloads(100, 'good', seed)
    const reading = (node: Member, ms: number) => demand.reading(node, ms)! + longDownload(node)
    const fleet = new PeerFleet({ ...demand, members: 3, hasDaemonWindows: true, reading }, seed)
    fleet.ms = -HOUR
    await fleet.run(46 * MINUTE)
    t.is(await fleet.rollOut(), 'completed', `seed ${seed}`)
  }
})

test('a release that serves a tenth of a demand that comes in bursts is halted', async (t) => {
  for (let seed = 1; seed <= 5; seed++) {
    const demand = downloads(3_000, 'good', seed)
    const reading = (node: Member, ms: number) => demand.reading(node, ms)! / (node.isNew ? 10 : 1)
    const fleet = new PeerFleet({ ...demand, members: 3, hasDaemonWindows: true, reading }, seed)
    fleet.ms = -HOUR
    await fleet.run(46 * MINUTE)
    t.is(await fleet.rollOut(), 'halted', `seed ${seed}`)
  }
})

/** How long the first node keeps a hotfix from the others, up to ten minutes. */
async function hotfixDelayMs(gapMs: number, changes: Chain = {}): Promise<number> {
  const world = blocks(gapMs / SECOND, changes)
  const keys = withProgress(world.keys, true)
  const fleet = fleetOf({
    ...world,
    keys,
    isHotfix: true,
    scrapedGapMs: Math.max(gapMs, 5 * SECOND)
  })
  await fleet.rollOutInQueue(10 * SECOND)
  const { canary } = fleet
  const isDelayed = () => !canary.isNew || delaysHotfix(canary.analysis!)
  while (isDelayed() && fleet.ms < 10 * MINUTE) await fleet.run(10 * SECOND)
  return fleet.ms
}

test("a quick chain's hotfix goes on within about a minute, unless it stalls", async (t) => {
  for (const gapMs of [SECOND / 2, 2 * SECOND]) {
    const delayMs = await hotfixDelayMs(gapMs)
    t.ok(delayMs >= 30 * SECOND && delayMs <= 80 * SECOND, `${gapMs}: ${delayMs}`)
    const stalledMs = await hotfixDelayMs(gapMs, stalls)
    t.ok(stalledMs >= 5 * MINUTE, `${gapMs}, stalled: ${stalledMs}`)
  }
})

test('the last rise of a quick chain is now between windows, and that of a stalled one is not', async (t) => {
  const fleet = fleetOf(blocks(2, stallsLater))
  await fleet.rollOutInQueue(4 * MINUTE)
  const pausesMs = new Set<number | null | undefined>()
  for (let step = 0; step < 12; step++, await fleet.run(10 * SECOND))
    pausesMs.add(fleet.members[2]!.progress?.sinceRiseMs)
  t.alike([...pausesMs], [0])
  t.ok(fleet.canary.progress!.sinceRiseMs! > MINUTE, `${fleet.canary.progress?.sinceRiseMs}`)
})
