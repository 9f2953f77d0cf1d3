/** Readings that only rise, and readings that vary, on members that run the real analysis and protocol. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { declaredProblem } from '../../../lib/core/rollout/analysis/declared/text.ts'
import { daemonFormat } from '../../support/core/analysis.ts'
import { counter, metric, PeerFleet, type Member } from '../../support/daemon/peer-fleet.ts'
import { chain, downloads, lying } from '../../support/daemon/reading-worlds.ts'
import type { World } from '../../support/daemon/peer-fleet.ts'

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

test('a stall in the watch is a regression while other nodes advance', async (t) => {
  const fleet = fleetOf(blocks(12, { follows: ({ isNew }, ms) => !isNew || ms < 20 * MINUTE }))
  await fleet.rollOut(1)
  await fleet.run(45 * MINUTE)
  t.alike([fleet.canary.hasPassed, fleet.canary.analysis?.state], [true, 'failed'])
  const { canary } = fleet.canary.store
  t.alike(json.parse(daemonFormat, json.stringify(daemonFormat, canary), 'it'), canary)
})

test('a standstill of all nodes is a problem until it ends, and switches no version', async (t) => {
  const worlds: readonly (readonly [Chain, Partial<World>, number])[] = [
    [{}, {}, -10 * MINUTE],
    [{ as: 'counter' }, {}, 0],
    [{}, { isOpen: true }, 15 * MINUTE],
    [{}, { members: 4, claims: lying(3, 'ahead') }, 0]
  ]
  for (const [changes, world, fromMs] of worlds) {
    const isHalted = (ms: number): boolean => ms >= fromMs && ms < 90 * MINUTE
    const fleet = fleetOf({ ...blocks(2, { ...changes, isHalted }), ...world })
    t.is(await fleet.rollOut(), 'completed')
    await fleet.run(89 * MINUTE - fleet.ms)
    t.ok(
      /not risen for .*, here or on most other nodes/.test(problemOf(fleet.canary)),
      fleet.canary.text
    )
    t.is(fleet.canary.hasPassed, fromMs > 0)
    await fleet.run(4 * MINUTE)
    t.alike([problemOf(fleet.canary), fleet.rollbacks], ['', 0])
  }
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
