/** Readings of a validator's own signing, on members that run the real analysis and protocol. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { analysisView, checksOf } from '../../../lib/core/rollout/analysis/view.ts'
import { declaredReadings } from '../../../lib/core/rollout/analysis/checks/declared/checks.ts'
import {
  declaredProblem,
  slowestRises,
  standstillBlock
} from '../../../lib/core/rollout/analysis/checks/declared/text.ts'
import { daemonFormat } from '../../support/core/analysis.ts'
import { counter, PeerFleet, withProgress, type World } from '../../support/daemon/peer-fleet.ts'
import { chain } from '../../support/daemon/reading-worlds.ts'
import { playSigners, signing, type Signers } from '../../support/daemon/signer-runs.ts'
import { skipEncryption } from '../../support/daemon/skip-encryption.ts'

// The next file may share this process.
process.once('beforeExit', skipEncryption())

function fleetOf(world: World, historyMs = HOUR): PeerFleet {
  const fleet = new PeerFleet({ members: 3, hasDaemonWindows: true, ...world })
  fleet.ms = -historyMs
  return fleet
}

const signers = (changes: Partial<Signers>, seed = 1): World =>
  signing({ duty: 'every-block', as: 'gauge', validators: 3, signs: () => true, ...changes }, seed)

/** The result, the nodes reached and the rollbacks. */
async function outcome(fleet: PeerFleet, untilMs = 3 * HOUR): Promise<string> {
  return `${await fleet.rollOutInQueue(untilMs)} ${fleet.upgraded} ${fleet.rollbacks}`
}

// `npm run suite -- readings` has every combination, and more runs.
for (const [duty, as, seed] of [
  ['by-epoch', 'gauge', 2],
  ['by-epoch', 'counter', 1],
  ['in-turns', 'gauge', 3]
] as const) {
  test(`validators that sign ${duty}, with a ${as} and a member without keys`, async (t) => {
    for (const isGood of [true, false]) {
      const cell = { duty, as, validators: 4, hasKeyless: true, isGood }
      const { isRight, text } = await playSigners(cell, seed)
      t.ok(isRight, isRight ? `good: ${isGood}` : text)
    }
  })
}

/** Member 0 has this reading, and three validators sign every block. */
function besideValidators(own: NonNullable<World['reading']>, as: Signers['as'] = 'gauge'): World {
  const world = signers({ as, keyless: 0 })
  return { ...world, reading: (node, ms) => (node.index === 0 ? own : world.reading!)(node, ms) }
}

const stale = 8_000_000
const withoutKeys: Readonly<Record<string, World>> = {
  'a gauge of zero': besideValidators(() => 0),
  'a counter of zero': besideValidators(() => 0, 'counter'),
  'no such reading': besideValidators(() => null),
  'the height at which it last signed': besideValidators(() => stale),
  'that height only some time after a start': besideValidators(({ uptimeMs }, ms) =>
    uptimeMs > MINUTE && ms > -59 * MINUTE ? stale : 0
  ),
  'a height that stopped before the rollout': besideValidators(
    (_, ms) => stale + Math.min(ms, -30 * MINUTE) / SECOND
  )
}

for (const [name, world] of Object.entries(withoutKeys)) {
  test(`a member with ${name} keeps the release, and vouches for nobody`, async (t) => {
    const fleet = fleetOf(world)
    t.is(await outcome(fleet, 20 * MINUTE), 'completed 4 0')
    t.absent(fleet.canary.vouches, fleet.canary.text)
    await fleet.run(15 * MINUTE)
    t.alike([fleet.rollbacks, fleet.members[1]!.vouches], [0, true])
  })
}

test('a member without keys needs no "progress" key to keep the release', async (t) => {
  const world = besideValidators(() => stale)
  t.is(await outcome(fleetOf({ ...world, keys: withProgress(world.keys, false) })), 'completed 4 0')
  const { keys } = chain({ meanGapMs: SECOND, as: 'gauge', quality: 'good' }, 1)
  t.is(await outcome(fleetOf({ ...world, keys })), 'completed 4 0')
})

test('if the reading rises on no member, each of them vouches', async (t) => {
  const stopped = signers({ keyless: 0, signs: (_, ms) => ms < -30 * MINUTE }, 4)
  for (const world of [
    ...[0, null].map((value) => ({ ...signers({}), reading: () => value })),
    stopped
  ]) {
    const fleet = fleetOf(world)
    t.is(await fleet.rollOutInQueue(), 'completed')
    t.alike([fleet.rollbacks, fleet.members.every(({ vouches }) => vouches)], [0, true])
  }
})

test('a member without keys does not hold up a hotfix or a planned switch', async (t) => {
  for (const kind of [{ isHotfix: true }, { isOutageFix: true }]) {
    const fleet = fleetOf({ ...besideValidators(() => 0), ...kind })
    await fleet.rollOutInQueue(10 * MINUTE)
    t.ok(fleet.canary.vouches, fleet.canary.text)
  }
})

test('a node that is always some blocks behind a slow chain keeps a good release', async (t) => {
  for (const blocks of [1, 6]) {
    const world = chain({ meanGapMs: 10 * MINUTE, as: 'gauge', quality: 'good' }, blocks)
    const reading: World['reading'] = (node, ms) =>
      world.reading(node, ms)! - (node.index === 0 ? blocks : 0)
    const fleet = fleetOf({ keys: withProgress(world.keys, true), reading }, 3 * HOUR)
    t.is(await outcome(fleet, 5 * HOUR), 'completed 3 0', fleet.canary.text)
  }
})

test('a declared height without a recorded rise still fails if it stays behind', async (t) => {
  const world: World = {
    keys: signers({}).keys,
    reading: ({ isNew }, ms) => 2e6 + (isNew ? 0 : Math.max(0, Math.ceil(ms / (10 * MINUTE))))
  }
  const fleet = fleetOf(world, 14 * MINUTE)
  await fleet.rollOutInQueue(20 * MINUTE)
  t.ok(/stopped at 2000000, others are at 200000\d/.test(fleet.canary.findings[0] ?? ''))
})

/** Each node signs every 40 minutes, too seldom for any limit. The new version signs from `fromMs`. */
const seldom = (fromMs: number): World => ({
  keys: withProgress(counter(), true),
  reading: ({ index, isNew }, ms) =>
    Number((!isNew || ms >= fromMs) && (ms + (5 + 13 * index) * MINUTE) % (40 * MINUTE) === 0)
})

test('the rollout waits for a rise, says since when, and goes on after a widen', async (t) => {
  const fleet = fleetOf(seldom(Infinity), 3 * HOUR)
  const { canary } = fleet
  t.is(await outcome(fleet, 20 * MINUTE), 'stuck 1 0')
  t.ok(canary.text.includes('waiting for metric work to rise (20 min so far)'), canary.text)
  t.is(standstillBlock(canary.analysis!), null)
  t.is(await outcome(fleet, 100 * MINUTE), 'stuck 1 0')
  t.is(standstillBlock(canary.analysis!), 'metric work has yet to rise on the new version')
  t.is(
    declaredProblem(canary.analysis!)?.text,
    'metric work has not risen in the 1.7 h since the upgrade'
  )
  const stored = canary.store.canary
  t.alike(json.parse(daemonFormat, json.stringify(daemonFormat, stored), 'it'), stored)
  fleet.widen()
  await fleet.run(MINUTE)
  t.is(fleet.upgraded, 1)
  t.ok(canary.vouches, canary.text)
  t.is(await outcome(fleet, 4 * HOUR), 'completed 3 0')
})

test('a late rise ends the wait with a pass', async (t) => {
  const fleet = fleetOf(seldom(70 * MINUTE), 3 * HOUR)
  await fleet.rollOutInQueue(2 * HOUR)
  t.alike([fleet.canary.hasPassed, fleet.canary.vouches, fleet.rollbacks], [true, true, 0])
})

test('a hotfix and a planned switch wait for a limited time', async (t) => {
  for (const kind of [{ isHotfix: true }, { isOutageFix: true }])
    t.is(await outcome(fleetOf({ ...seldom(Infinity), ...kind }, 3 * HOUR)), 'completed 3 0')
})

test('a reading that has yet to rise is named as that, and as a check', async (t) => {
  const world = signers({ signs: ({ isNew }) => !isNew })
  const fleet = fleetOf(world)
  await fleet.rollOutInQueue(4 * MINUTE)
  const { canary } = fleet.canary.store
  const { release, analysis } = canary.attempt!
  t.is(slowestRises(declaredReadings(world.keys), canary, release)?.awaited, 2)
  const web = { name: 'web', hasProbe: false, isScheduled: false }
  t.alike(checksOf([web], release, analysisView(release, analysis))[0]?.checks, ['metrics'])
})

test('a validator that waits for its next duty keeps the first place', async (t) => {
  for (let seed = 1; seed <= 4; seed++) {
    const fleet = fleetOf(signers({ duty: 'in-turns', validators: 10 }, seed))
    await fleet.run(HOUR)
    t.is(await fleet.canary.leavesFirstPlace(), false)
  }
})

test('a counter that rises at regular times suspends no pass between two rises', async (t) => {
  for (const steps of [6, 8, 9, 10, 11, 12, 13]) {
    const reading: World['reading'] = ({ index }, ms) =>
      Number((Math.floor(ms / (10 * SECOND)) + 3 * index) % steps === 0)
    const fleet = fleetOf({ keys: counter(), members: 5, reading })
    t.is(await outcome(fleet, HOUR), 'completed 5 0', `every ${10 * steps} s`)
  }
})
