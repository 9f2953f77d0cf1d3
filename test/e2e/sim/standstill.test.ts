/** A chain that stands still on all nodes, on members that run the real analysis and protocol. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { attemptRows } from '../../../lib/core/blame/attempts.ts'
import { standstillRows } from '../../../lib/core/rollout/analysis/checks/declared/standstill.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import {
  declaredProblem,
  standstillBlock
} from '../../../lib/core/rollout/analysis/checks/declared/text.ts'
import { daemonFormat } from '../../support/core/analysis.ts'
import {
  PeerFleet,
  withProgress,
  type Member,
  type World
} from '../../support/daemon/peer-fleet.ts'
import { chain, lying, validators } from '../../support/daemon/reading-worlds.ts'
import { skipEncryption } from '../../support/daemon/skip-encryption.ts'
import { playValidators, validatorCases } from '../../support/daemon/validator-runs.ts'

// The next file may share this process.
process.once('beforeExit', skipEncryption())

type Span = readonly [fromMinute: number, toMinute: number]

const during =
  (...spans: readonly Span[]) =>
  (ms: number): boolean =>
    spans.some(([from, to]) => ms >= from * MINUTE && ms < to * MINUTE)

/** A chain that needs no validator's vote, and pauses for reasons of its own. */
const pausing = (spans: readonly Span[], as: 'gauge' | 'counter' = 'gauge'): World =>
  chain({ meanGapMs: 2 * SECOND, as, quality: 'good', isHalted: during(...spans) }, 1)

/** Three validators, which all have to vote. */
const voting = (votes: (node: Member) => boolean, spans: readonly Span[] = []): World =>
  validators(
    { members: 3, meanGapMs: 2 * SECOND, as: 'gauge', votes, isHalted: during(...spans) },
    1
  )

function fleetOf(world: World, progress: boolean | null = true): PeerFleet {
  const keys = withProgress(world.keys, progress ?? undefined)
  const fleet = new PeerFleet({ members: 3, hasDaemonWindows: true, ...world, keys })
  fleet.ms = -30 * MINUTE
  return fleet
}

const problemOf = ({ analysis }: Member): string =>
  (analysis && declaredProblem(analysis)?.text) ?? ''

/** The result, the nodes reached and the rollbacks. */
async function outcome(fleet: PeerFleet, untilMs = 80 * MINUTE): Promise<string> {
  return `${await fleet.rollOutInQueue(untilMs)} ${fleet.upgraded} ${fleet.rollbacks}`
}

for (const [members, seeds] of [
  [3, 2],
  [4, 2],
  [10, 1],
  [30, 1]
] as const) {
  test(`${members} validators halt a release that casts no vote, and no good one`, async (t) => {
    // `npm run suite -- readings` has more runs. Those of a good release are slow with many nodes.
    for (const kind of validatorCases.slice(0, members > 10 ? 1 : undefined))
      for (let seed = 1; seed <= seeds; seed++) {
        const progress = seed % 2 === 0 || undefined
        const { isRight, text } = await playValidators(kind, members, { seed, progress })
        t.ok(isRight, `${kind}, seed ${seed}${isRight ? '' : `: ${text}`}`)
      }
  })
}

test('no second attempt stops the chain before all nodes have seen it move', async (t) => {
  for (const seed of [31, 35]) {
    const { isRight, minutes, text } = await playValidators('casts-no-vote', 4, {
      seed,
      progress: undefined
    })
    t.ok(isRight && minutes <= 45, text)
  }
})

test('a first standstill that ends late is an outage, unless the old version is always that slow', async (t) => {
  t.is(
    await outcome(
      fleetOf(
        pausing([
          [0, 30],
          [40, 88]
        ])
      ),
      3 * HOUR
    ),
    'completed 3 2'
  )
  const slow = validators(
    {
      members: 3,
      meanGapMs: 2 * SECOND,
      as: 'gauge',
      votes: () => false,
      restartMs: () => 20 * MINUTE
    },
    1
  )
  t.is(await outcome(fleetOf(slow), 4 * HOUR), 'halted 1 3')
})

async function widened(): Promise<string> {
  const fleet = fleetOf(pausing([[0, 200]]))
  await fleet.rollOutInQueue(30 * MINUTE)
  fleet.widen()
  return await outcome(fleet)
}

async function afterCompletion(): Promise<string> {
  const fleet = fleetOf(pausing([[20, 200]]))
  await fleet.rollOutInQueue()
  await fleet.run(40 * MINUTE)
  return `${fleet.rollbacks} ${problemOf(fleet.canary) === '' ? 'silent' : 'listed'}`
}

async function completedDuringTest(): Promise<string> {
  const fleet = fleetOf(pausing([[0, 200]]))
  await fleet.rollOutInQueue(10 * MINUTE)
  fleet.isCompleted = true
  await fleet.run(20 * MINUTE)
  return fleet.canary.isNew ? 'new' : 'old'
}

async function stateAt(minutes: number, world: World): Promise<string> {
  const fleet = fleetOf(world)
  await fleet.rollOutInQueue(minutes * MINUTE)
  const { analysis } = fleet.canary
  return `${analysis?.state} ${fleet.upgraded} ${analysis && standstillBlock(analysis) ? 'blocks' : 'free'}`
}

const castsNoVote = (): World => voting(() => false)
/** From minute 0, only the new version makes blocks, once all run it. */
const switching = (): World => ({
  ...validators(
    {
      members: 3,
      meanGapMs: 2 * SECOND,
      as: 'gauge',
      votes: () => true,
      isHalted: during([0, 40])
    },
    1
  ),
  isOutageFix: true
})

/** For each row: the right result, and the situation. */
const situations: Readonly<Record<string, readonly [string, () => Promise<string>]>> = {
  'standstill-before-rollout': ['completed 3 0', () => outcome(fleetOf(pausing([[-4, 200]])))],
  'standstill-at-planned-switch': ['completed 3 0', () => outcome(fleetOf(switching()))],
  'standstill-accepted': ['completed 3 1', widened],
  'standstill-after-completion': ['0 listed', afterCompletion],
  'standstill-since-upgrades': ['verifying 1 blocks', () => stateAt(7, castsNoVote())],
  'standstill-unexplained': [
    'measuring 1 blocks',
    () => stateAt(60, { ...castsNoVote(), canRollBack: false })
  ],
  'regression-returned': ['halted 1 2', () => outcome(fleetOf(castsNoVote()))],
  'second-attempt': ['completed 3 1', () => outcome(fleetOf(pausing([[0, 8]])))],
  'standstill-ended-late': [
    'completed 3 2',
    () =>
      outcome(
        fleetOf(
          pausing([
            [0, 8],
            [12, 60]
          ])
        ),
        2 * HOUR
      )
  ],
  'standstill-outlasted-rollout': ['new', completedDuringTest],
  'standstill-on-both': ['outage 1 blocks', () => stateAt(100, pausing([[0, 200]]))],
  'old-version-under-test': ['verifying 1 blocks', () => stateAt(15, pausing([[0, 200]]))]
}

test('each row decides its situation, and a fault planted in it changes the result', async (t) => {
  const testRows = attemptRows.filter(({ name }) => name in situations)
  for (const row of [...standstillRows, ...testRows]) {
    const { name, action, fault } = row
    const [expected, play] = situations[name]!
    t.is(await play(), expected, name)
    const planted = { 'test-previous': 'continue', retry: 'wait', 'roll-back': 'wait' }[
      action as string
    ]
    const isTest = testRows.some((one) => one === row)
    Object.assign(row, {
      action: planted ?? (isTest ? 'retry' : 'test-previous'),
      fault: 'unknown'
    })
    try {
      t.not(await play(), expected, `${name}, with a fault`)
    } finally {
      Object.assign(row, { action, fault })
    }
  }
})

test('a standstill holds the rollout until the release is measured again', async (t) => {
  const worlds: readonly World[] = [
    pausing([[0, 50]]),
    pausing([[0, 50]], 'counter'),
    { ...pausing([[0, 50]]), isOpen: true },
    { ...pausing([[0, 50]], 'counter'), canRollBack: false },
    { ...pausing([[0, 50]]), members: 4, claims: lying(3, 'ahead') }
  ]
  for (const world of worlds) {
    const fleet = fleetOf(world, null)
    t.alike(
      [await fleet.rollOutInQueue(49 * MINUTE), fleet.upgraded, fleet.canary.hasPassed],
      ['stuck', 1, false]
    )
    const { canary } = fleet.canary.store
    t.alike(json.parse(daemonFormat, json.stringify(daemonFormat, canary), 'it'), canary)
    t.is(await fleet.rollOutInQueue(), 'completed')
    t.alike(
      [fleet.canary.hasPassed, fleet.rollbacks],
      [true, world.canRollBack === false ? 0 : 1],
      fleet.canary.text
    )
  }
})

test('a standstill before the rollout or after it is a problem until it ends', async (t) => {
  for (const as of ['gauge', 'counter'] as const)
    for (const from of [-10, 30]) {
      const fleet = fleetOf(pausing([[from, 90]], as))
      t.is(await fleet.rollOutInQueue(), 'completed')
      await fleet.run(89 * MINUTE - fleet.ms)
      t.ok(
        /not risen for .*, here or on most other nodes/.test(problemOf(fleet.canary)),
        fleet.canary.text
      )
      t.is(fleet.canary.hasPassed, from > 0)
      await fleet.run(4 * MINUTE)
      t.alike([problemOf(fleet.canary), fleet.rollbacks], ['', 0])
    }
})

const slowChain = (): World =>
  chain({ meanGapMs: 150 * SECOND, as: 'gauge', quality: 'good', isHalted: during([0, 999]) }, 1)

test('a standstill of a reading that is only guessed to be progress holds nothing', async (t) => {
  const [guessed, declared] = [fleetOf(slowChain(), null), fleetOf(slowChain())]
  t.alike([await outcome(guessed, 3 * HOUR), problemOf(guessed.canary)], ['completed 3 0', ''])
  t.is(await outcome(declared, 3 * HOUR), 'stuck 1 1')
})

test('nodes that have passed also test the old version while the rollout is open', async (t) => {
  const fleet = fleetOf(voting(({ index, uptimeMs }) => index > 0 || uptimeMs < 5 * MINUTE))
  t.is(await fleet.rollOutInQueue(), 'halted')
  t.alike([fleet.canary.hasPassed, fleet.canary.rollbacks], [true, 2])
})
