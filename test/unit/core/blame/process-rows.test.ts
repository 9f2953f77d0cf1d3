/** What the state machine does in each situation of the table, and that a wrong row would show. */
import test from 'brittle'
import { HOUR, MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { attemptRows, nextAttempt, noAttempts } from '../../../../lib/core/blame/attempts.ts'
import { egressOutcome } from '../../../support/host/egress-outcome.ts'
import { processRows } from '../../../../lib/core/blame/process-rows.ts'
import type { Decision } from '../../../../lib/core/blame/blame.ts'
import * as otherRows from '../../../../lib/core/blame/other-rows.ts'
import { isTrafficExcused } from '../../../../lib/core/cutover/edges/late-failure.ts'
import { affectedMembers, trackDowntimes } from '../../../../lib/core/cutover/guard/group-harm.ts'
import { canRollBackRegression } from '../../../../lib/core/cutover/edges/analysis.ts'
import { isFailureExcused } from '../../../../lib/core/cutover/failure-blame.ts'
import type { GroupFacts, HandoverPlan } from '../../../../lib/core/cutover/state.ts'
import { appHealth, unexplainedFault } from '../../../../lib/daemon/node/app-health.ts'
import { rollBack } from '../../../../lib/daemon/node/operator/cutover-commands.ts'
import { advanceTrial } from '../../../../lib/core/variables/advance-trial.ts'
import type { VariablesInput, VariablesState } from '../../../../lib/core/variables/state.ts'
import type { Trial } from '../../../../lib/core/variables/trial.ts'
import {
  installed,
  releaseA,
  releaseB,
  releaseC,
  upgrade,
  SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import {
  after,
  breakStarts,
  completed,
  crash,
  exclusive,
  failProbe,
  member,
  oneWay,
  outcome,
  rebooted,
  repaired,
  retried,
  upgraded
} from '../../../support/core/cutover/situations.ts'
import { Machine } from '../../../support/core/cutover/machine.ts'
import { Conversion } from '../../../support/core/cutover/conversion.ts'
import { Server, type Worker } from '../../../support/core/judged-server.ts'
import { lateFailureOf } from '../../../../lib/core/cutover/failure-state.ts'

function withOutages(attempts: number, sim: SimulatedHost): SimulatedHost {
  for (let left = attempts; left > 0; left--)
    repaired(retried(breakStarts(sim, releaseA, releaseB)))
  return sim
}

function workedElsewhere(): SimulatedHost {
  const sim = installed(releaseA, { plan: exclusive })
  sim.dispatch({ tag: 'worked-elsewhere', release: releaseB })
  return sim
}

function workerCrashes(
  sim: SimulatedHost,
  seconds: number,
  loggedConnectionError = false
): SimulatedHost {
  const worker: Worker = (second) => ({
    newCrashes: Number(second % 5 === 0),
    exit: '1',
    loggedConnectionError
  })
  const server = new Server(sim).run(60, () => ({}))
  return server.run(seconds, worker).sim
}

/** The trial ends after 20 seconds. */
const shortTrial = (): SimulatedHost => upgraded(0, { warmMs: 0, observeMs: 20 * SECOND })

function completedAndCommitted(): SimulatedHost {
  const sim = shortTrial()
  sim.dispatch({ tag: 'completed', release: releaseB })
  return sim
}

function oldVersionExits(cause: object): SimulatedHost {
  const sim = upgraded(2)
  sim.rules = { ...sim.rules, start: { [releaseA]: 'silent' } }
  sim.dispatch({ tag: 'unhealthy', slot: 'b' })
  for (let exits = 0; exits < 3; exits++) {
    sim.kill('a')
    sim.dispatch({ tag: 'exited', slot: 'a', restarting: false, ...cause })
    sim.advance(10 * SECOND)
  }
  return sim
}

/** The releases that start or run after an operator's rollback whose old version cannot start. */
function afterRejection(sim: SimulatedHost): string {
  sim.done.length = 0
  breakStarts(sim, releaseA).dispatch({ tag: 'rollback' })
  const running = Object.values(after(HOUR, sim).procs).flatMap((proc) =>
    proc?.role === 'primary' ? [proc.release] : []
  )
  after(HOUR, rebooted(sim))
  upgrade(breakStarts(sim, releaseA, releaseC), releaseC)
  retried(repaired(sim))
  const started = sim.done.flatMap((one) => (one.tag === 'start' ? [one.release] : []))
  return [...running, ...started].includes(releaseB) ? 'new' : 'old'
}

const lostService = { loggedConnectionError: true } as const
const converted = (node: Conversion): string => node.run(5 * MINUTE).outcome

/** It has served, then crashes, and runs without passing its probe once the node has returned. */
function unreadyConversion(verdict: GroupFacts['verdict']): Conversion {
  return new Conversion(verdict)
    .run(MINUTE)
    .crashes()
    .run(30 * SECOND)
    .timesOut()
}

function countsMember(wasShutDown: boolean, failedForMs = 0): boolean {
  const failing = new Map([['m', 'failing']] as const)
  const before = trackDowntimes(trackDowntimes(new Map(), failing, 0), failing, failedForMs)
  return affectedMembers(new Map([['m', 'silent']]), before, () => wasShutDown).has('m')
}

/** What a trial of variables does when a worker crashes. */
function tryVariables(changes: Partial<Trial>, facts: object = {}): string {
  const set = { variables: [], changes: [] }
  const watch = { healthyMs: null, exitMs: 0, exits: 0, sinceMs: 0, phase: 'watching' } as const
  const trial = {
    ...watch,
    ...nextAttempt(noAttempts),
    release: releaseB,
    tried: set,
    previous: set,
    judged: ['x'],
    ...changes
  }
  const app = { handover: 'done', health: 'bad', worker: { name: 'jobs' }, exitMs: 0, ...facts }
  const input = {
    app,
    nowMs: 0,
    isServedElsewhere: true,
    changes: [{ ref: 'x', stated: null, reports: [] }]
  }
  const { state, votes } = advanceTrial(
    input as unknown as VariablesInput,
    { verdicts: {} } as VariablesState,
    trial
  )
  return [state.trial?.phase, ...votes.map(({ result }) => result)].join(' ')
}

const works = { health: 'healthy', worker: undefined, analysis: 'works' }
const tested = (hasFailed: boolean, sinceMs: number): Partial<Trial> => ({
  phase: 'reverting',
  healthyMs: -MINUTE,
  sinceMs,
  test: { cause: 'health', hasFailed }
})

const ignoresTraffic = ({ state, nowMs }: SimulatedHost): boolean => isTrafficExcused(state, nowMs)
const fresh = (): SimulatedHost => installed(releaseA, { plan: exclusive })

const isUnreported = ({ state }: SimulatedHost): unknown => appHealth(state)?.isHostFault

function unhealthy(sim: SimulatedHost, cause: object = {}): SimulatedHost {
  sim.dispatch({ tag: 'unhealthy', slot: sim.state.live, ...cause })
  return sim
}

/** A release that has worked nowhere migrates one way, and cannot start for a while. */
function migratedInOutage(forMs: number): SimulatedHost {
  const sim = breakStarts(installed(releaseA, { plan: oneWay }), releaseB)
  upgrade(sim, releaseB)
  return repaired(after(forMs, sim))
}

function failedDownMigration(): SimulatedHost {
  const sim = upgraded(12, { ...oneWay, back: 'snapshot' })
  sim.rules = { ...sim.rules, down: 'migrate' }
  sim.dispatch({ tag: 'rollback' })
  return after(HOUR, rebooted(after(HOUR, sim)))
}

const serving = ({ state: { routed, slots } }: SimulatedHost): string | undefined =>
  routed === null ? undefined : slots[routed]?.release

/** The releases that were started since `done` was last cleared, as letters. */
const starts = ({ done }: SimulatedHost): string =>
  done.flatMap((one) => (one.tag === 'start' ? [one.release[0]] : [])).join('')

function cleared(sim: SimulatedHost): SimulatedHost {
  sim.done.length = 0
  return sim
}

function exited(sim: SimulatedHost, cause: object = {}): SimulatedHost {
  sim.kill(sim.state.live)
  sim.dispatch({ tag: 'exited', slot: sim.state.live, restarting: false, ...cause })
  return after(5 * SECOND, sim)
}

/** Exits that are too far apart for a crash loop. */
function exitedSlowly(times: number, sim: SimulatedHost, cause: object = {}): SimulatedHost {
  for (let left = times; left > 0; left--) exited(after(MINUTE, sim), cause)
  return sim
}

function inGroup(facts: Partial<GroupFacts>, sim: SimulatedHost): SimulatedHost {
  sim.dispatch({ tag: 'group', group: member(facts).state.group })
  return sim
}

const outageFix = (minutes: number): SimulatedHost =>
  inGroup({ outageFixes: [releaseB] }, upgraded(minutes))
const mayRollBack = ({ state, nowMs }: SimulatedHost): boolean =>
  canRollBackRegression(state, nowMs)
const lastReason = (sim: SimulatedHost): unknown =>
  sim.done.findLast((one) => one.tag === 'report')?.reason

function completedWith(plan: Partial<HandoverPlan>): SimulatedHost {
  const sim = upgraded(12, plan)
  sim.dispatch({ tag: 'completed', release: releaseB })
  return cleared(sim)
}

/** The release passes its probe and exits at once, so that it never counts as having worked. */
function failedTwice(): SimulatedHost {
  const sim = exited(upgraded(0, {}))
  sim.dispatch({ tag: 'retry', release: releaseB })
  upgrade(sim, releaseB)
  sim.exit(sim.state.live)
  return sim
}

function workerFailsAtOnce(sim = upgraded(0, {})): SimulatedHost {
  const finding = { status: 'crashing', process: 'jobs', reason: 'crash-loop' } as const
  sim.dispatch({ tag: 'process-finding', live: 'b', release: releaseB, finding, facts: {} })
  return sim
}

function firstInstallInOutage(): string | undefined {
  const sim = inGroup({ verdict: 'lasting' }, new SimulatedHost())
  upgrade(sim, releaseA)
  unhealthy(sim).dispatch({ tag: 'roll-back-trial' })
  return sim.state.failure?.kind
}

function failedFirstInstall(): SimulatedHost {
  const sim = new SimulatedHost()
  upgrade(sim, releaseA)
  return unhealthy(sim)
}

/** The previous version is aborted and below a floor by the time of the verdict. */
function conversionAboveFloor(): Conversion {
  const node = new Conversion().crashes().run(30 * SECOND)
  node.sim.dispatch({ tag: 'floor', noRollbackTo: [releaseA], forbiddenTargets: [releaseA] })
  return node
}

function failsAfterBoot(plan: Partial<HandoverPlan>): SimulatedHost {
  return after(10 * SECOND, rebooted(breakStarts(upgraded(2, plan), releaseB)))
}

function shutDown(times: number, sim: SimulatedHost): SimulatedHost {
  const machine = new Machine(sim)
  for (let left = times; left > 0; left--) machine.reboot({ isOrderly: true })
  return sim
}

const memberInTrial = (): SimulatedHost => inGroup({ verdict: 'own' }, upgraded(0, {}))

type Scenario = readonly [row: string, expected: unknown, play: () => unknown]

const scenarios: readonly Scenario[] = [
  ['broken-before-variables', 'watching', () => tryVariables({ brokenWorker: 'jobs' })],
  ['variables-failed', 'reverting', () => tryVariables({})],
  ['variables-refused', 'reverting failed', () => tryVariables(tested(false, 0), works)],
  [
    'variables-failed-twice',
    'reverting failed',
    () => tryVariables({ ...tested(true, 0), attempt: 2 })
  ],
  ['variables-not-retried', 'reverting failed', () => tryVariables(tested(true, -HOUR))],
  [
    'both-fail',
    'old',
    () => outcome(after(3 * HOUR, retried(breakStarts(fresh(), releaseA, releaseB))))
  ],
  ['outage-at-every-attempt', 'old own', () => outcome(withOutages(5, fresh()))],
  ['never-attributed', 'old host', () => outcome(withOutages(5, workedElsewhere()))],
  ['attempt-after-outage', 'new', () => outcome(retried(withOutages(4, fresh())))],
  ['second-attempt', 'new', () => outcome(retried(repaired(crash(upgraded(2), releaseB))))],
  ['second-attempt', 'old', () => outcome(retried(breakStarts(workedElsewhere(), releaseB)))],
  ['second-attempt', 'old', () => outcome(retried(breakStarts(withOutages(1, fresh()), releaseB)))],
  [
    'regression-returned',
    'old own',
    () => outcome(retried(retried(breakStarts(withOutages(1, fresh()), releaseB))))
  ],
  ['only-new-fails', 'old own', () => outcome(retried(breakStarts(fresh(), releaseB)))],
  ['no-way-to-test', 'new', () => outcome(after(HOUR, crash(upgraded(2, oneWay), releaseB)))],
  ['no-way-to-test', null, () => repaired(crash(upgraded(2, oneWay), releaseB)).state.op],
  [
    'regression-returned',
    'old own',
    () => outcome(retried(rebooted(crash(upgraded(2), releaseB))))
  ],
  ['regression-returned', 'old own', () => outcome(crash(completed(2), releaseB))],
  ['brief-crashes-without-rollback', 'new', () => outcome(migratedInOutage(25 * SECOND))],
  ['brief-crashes-without-rollback', null, () => migratedInOutage(25 * SECOND).state.op],
  ['fails-without-rollback', 'new own', () => outcome(migratedInOutage(80 * SECOND))],
  ['attempt-after-boot', 'new', () => outcome(retried(repaired(failsAfterBoot(exclusive))))],
  ['no-test-after-boot', 'new', () => outcome(after(HOUR, failsAfterBoot(oneWay)))],
  ['start-after-boot', 'new', () => outcome(shutDown(4, upgraded(2)))],
  ['late-host-fault', true, () => isUnreported(unhealthy(upgraded(12), { fault: 'mount' }))],
  ['late-after-completion', true, () => isUnreported(unhealthy(completed()))],
  ['late-failure-counts', false, () => isUnreported(unhealthy(upgraded(12)))],
  ['host-fault', 'new', () => outcome(failProbe(completed(), { fault: 'mount' }))],
  [
    'connection-error',
    'new',
    () => outcome(failProbe(completed(2), { loggedConnectionError: true }))
  ],
  ['node-start', 'new', () => outcome(failProbe(rebooted(completed())))],
  [
    'outage-fix',
    'observing',
    () => {
      const sim = upgraded(12, {})
      sim.dispatch({ tag: 'group', group: member({ outageFixes: [releaseB] }).state.group })
      return lateFailureOf(crash(sim, releaseA, releaseB).state)?.phase
    }
  ],
  ['group-may-be-down', 'new', () => outcome(failProbe(member({})))],
  ['group-is-down', 'new', () => outcome(failProbe(member({ verdict: 'lasting' })))],
  ['worker-connection-error', 'new', () => outcome(workerCrashes(completed(0), 300, true))],
  ['brief-worker-crashes', 'new', () => outcome(workerCrashes(completed(0), 40))],
  ['recent-crash-loop', 'old', () => outcome(workerCrashes(shortTrial(), 60))],
  ['recent-crash-loop', 'old', () => outcome(workerCrashes(completedAndCommitted(), 60))],
  [
    'still-serving',
    'new',
    () => {
      const server = new Server(completedAndCommitted()).run(3_600, () => ({}))
      const broken = { newCrashes: 1, exit: '1', isFailing: true, isUncaughtError: true }
      return outcome(server.run(300, () => broken).sim)
    }
  ],
  ['process-failed', 'old', () => outcome(workerCrashes(completed(0), 60))],
  ['rejected-by-operator', 'old', () => afterRejection(upgraded(2))],
  ['rejected-by-operator', 'old', () => afterRejection(upgraded(12, {}))],
  ['rejected-by-operator', 'old', () => afterRejection(crash(upgraded(2), releaseB))],
  [
    'rejected-by-operator',
    'old',
    () => afterRejection(oldVersionExits({ loggedConnectionError: true }))
  ],
  ['old-connection-error', 'old', () => outcome(oldVersionExits({ loggedConnectionError: true }))],
  ['old-cannot-start', 'new', () => outcome(oldVersionExits({}))],
  ['group-down-at-first-install', 'held', firstInstallInOutage],
  ['first-install-failed', 'old own', () => outcome(failedFirstInstall())],
  ['unready-member', 'held', () => unhealthy(memberInTrial()).state.failure?.kind],
  ['serving-member', 'held', () => workerFailsAtOnce(memberInTrial()).state.failure?.kind],
  ['conversion-without-rollback', 'new confirmed', () => converted(conversionAboveFloor())],
  ['failed-after-test', 'old own', () => outcome(failProbe(completed()))],
  [
    'observe-in-doubt',
    'suspected-failure',
    () => {
      const sim = breakStarts(withOutages(1, fresh()), releaseB)
      upgrade(sim, releaseB)
      return lastReason(sim)
    }
  ],
  ['planned-exit', 'new', () => outcome(exited(upgraded(0, {}), { isPlanned: true }))],
  ['outage-fix-exit', 'new', () => outcome(crash(outageFix(2), releaseB))],
  ['exit-beside-standby', 'old own', () => outcome(exited(upgraded(0, {})))],
  ['exit-during-pause', 'ba', () => starts(retried(breakStarts(fresh(), releaseB)))],
  [
    'crash-loop-in-trial',
    'a',
    () => {
      const twice = exited(exited(upgraded(2)))
      cleared(twice).exit(twice.state.live)
      return starts(twice)
    }
  ],
  [
    'host-fault-at-last-start',
    'port',
    () => lastReason(exitedSlowly(3, upgraded(2), { fault: 'port' }))
  ],
  ['single-exit', 'new', () => outcome(exited(upgraded(2)))],
  [
    'start-after-planned-exit',
    'new',
    () => outcome(exitedSlowly(4, upgraded(2), { isPlanned: true }))
  ],
  ['start-of-outage-fix', 'new', () => outcome(crash(outageFix(2), releaseB))],
  ['starts-used-up', 'old', () => outcome(exitedSlowly(3, upgraded(2)))],
  ['counted-start', 'new', () => outcome(exitedSlowly(2, upgraded(2)))],
  ['outage-fix-stays', false, () => mayRollBack(outageFix(12))],
  ['rollback-allowed', true, () => mayRollBack(upgraded(12))],
  [
    'old-version-tested',
    false,
    () =>
      crash(completed(), releaseB).done.some(
        (one) => one.tag === 'report' && one.result === 'dropped'
      )
  ],
  ['observe-workers', 'suspected-failure', () => lastReason(workerFailsAtOnce())],
  [
    'observe-after-success',
    'suspected-failure',
    () => lastReason(unhealthy(retried(repaired(crash(upgraded(2), releaseB)))))
  ],
  ['observe-before-final-failure', 'suspected-failure', () => lastReason(failedTwice())],
  [
    'probe-is-enough',
    'exit',
    () => {
      const sim = upgraded(0, {})
      sim.exit('b')
      return lastReason(sim)
    }
  ],
  [
    'test-beside',
    0,
    () => crash(cleared(upgraded(12, {})), releaseA, releaseB).commands('flip').length
  ],
  ['test-by-rollback', 'old', () => outcome(crash(upgraded(12), releaseB))],
  [
    'test-needs-migration',
    'new',
    () => outcome(failProbe(completedWith({ ...oneWay, back: 'snapshot' })))
  ],
  ['test-instead', 'old own', () => outcome(failProbe(completed()))],
  [
    'repeat-test',
    'aa',
    () => starts(after(4 * MINUTE, unhealthy(breakStarts(completedWith({}), releaseA))))
  ],
  [
    'test-only-once',
    1,
    () =>
      starts(after(HOUR, crash(completedWith(exclusive), releaseA, releaseB))).split('a').length - 1
  ],
  ['restart-completed', 'new', () => outcome(after(5 * MINUTE, unhealthy(completed())))],
  [
    'restart-after-crashes',
    'old own',
    () => outcome(after(5 * MINUTE, crash(upgraded(12, {}), releaseB)))
  ],
  ['new-trial-after-hang', 'old', () => outcome(after(5 * MINUTE, unhealthy(upgraded(12, {}))))],
  ['probe-needs-group', true, () => isFailureExcused(unhealthy(member({})).state)],
  ['probe-counts', false, () => isFailureExcused(unhealthy(upgraded(12)).state)],
  ['traffic-while-excused', true, () => ignoresTraffic(unhealthy(completed(), { fault: 'mount' }))],
  [
    'migration-or-outage',
    'old',
    () => {
      const sim = breakStarts(installed(releaseA, { releaseCommand: 'done' }), releaseB)
      sim.dispatch({ tag: 'worked-elsewhere', release: releaseB })
      upgrade(sim, releaseB)
      return outcome(after(2 * MINUTE, unhealthy(sim)))
    }
  ],
  [
    'serves-until-replaced',
    'aaa',
    () => {
      const sim = cleared(breakStarts(upgraded(12, {}), releaseA))
      sim.dispatch({ tag: 'analysis', release: releaseB, action: 'roll-back' })
      return starts(after(20 * SECOND, sim))
    }
  ],
  [
    'answers-until-replaced',
    releaseB,
    () => after(20 * SECOND, unhealthy(breakStarts(upgraded(2, {}), releaseA, releaseB))).serving
  ],
  [
    'cannot-serve',
    null,
    () => {
      const sim = unhealthy(upgraded(12, {}))
      sim.rules = { start: { [releaseA]: 'silent' } }
      sim.dispatch({ tag: 'rollback' })
      return sim.serving
    }
  ],
  ['conversion-connection-error', 'new', () => converted(new Conversion().crashes(lostService))],
  ['conversion-group-down', 'new', () => converted(new Conversion('lasting').crashes())],
  ['conversion-awaits-group', 'new', () => converted(unreadyConversion('open'))],
  ['conversion-again', 'new', () => converted(new Conversion().crashes().run(9_000).recovers())],
  ['conversion-keeps-failing', 'new confirmed', () => converted(unreadyConversion('own'))],
  ['conversion-failed', 'old confirmed', () => converted(new Conversion().crashes())],
  ['member-shut-down', false, () => countsMember(true)],
  ['member-harmed', true, () => countsMember(false)],
  ['member-harmed', true, () => countsMember(true, MINUTE)],
  ['traffic-in-outage', true, () => ignoresTraffic(member({ sharesOutage: true }))],
  ['traffic-after-boot', true, () => ignoresTraffic(rebooted(completed()))],
  ['traffic-counts', false, () => ignoresTraffic(completed())],
  ['destination-must-be-declared', 'phone-home', () => egressOutcome({ egress: 'require' })],
  ['struck-destination', 'phone-home', () => egressOutcome({ forbidden: ['tcp:cache.test:*'] })],
  ['named-destination', 'pass', () => egressOutcome({ variables: ['cache.test'] })],
  ['unexpected-destination', 'asks', () => egressOutcome({})]
]

test('the node carries out each row of the table', (t) => {
  for (const [row, expected, play] of scenarios) t.is(play(), expected, row)
})

const wrongAnswers: Readonly<Record<string, object>> = {
  'roll-back': { action: 'retry', fault: 'outage' },
  'test-previous': { action: 'wait', fault: 'release' },
  retry: { action: 'roll-back', fault: 'release' },
  wait: { action: 'retry', fault: 'release', excuse: undefined }
}

function isCaught(row: Decision, wrong: object): boolean {
  const right = { fault: undefined, ...row }
  Object.assign(row, wrong)
  try {
    return scenarios.some(([name, expected, play]) => name === row.name && play() !== expected)
  } catch {
    // The simulated host has found one of its invariants broken.
    return true
  } finally {
    Object.assign(row, right)
  }
}

test('a fault planted in any row changes what the node does', (t) => {
  const testRows = attemptRows.filter((row) => scenarios.some(([name]) => name === row.name))
  for (const row of [...processRows, ...testRows]) {
    const isKeptAndBlamed = row.action === 'wait' && row.fault === 'release'
    t.ok(isCaught(row, wrongAnswers[isKeptAndBlamed ? 'roll-back' : row.action]!), row.name)
  }
  for (const rows of Object.values<readonly Decision[]>(otherRows)) {
    for (const row of rows) {
      const others = rows.filter(({ action }) => action !== row.action)
      t.ok(
        others.some(({ action }) => isCaught(row, { action })),
        row.name
      )
    }
  }
})

test('after a failed down migration, the app serves until the operator chooses a version', (t) => {
  t.is(serving(failedDownMigration()), releaseB)
  for (const [event, release] of [
    [{ tag: 'keep' }, releaseB],
    [{ tag: 'rollback', acceptLoss: true }, releaseA]
  ] as const) {
    const sim = failedDownMigration()
    sim.dispatch(event)
    t.alike([serving(after(SECOND, sim)), sim.state.op], [release, null])
  }
  const fixed = failedDownMigration()
  upgrade(fixed, releaseC)
  t.is(serving(fixed), releaseC)
})

const reported = ({ state }: SimulatedHost) => unexplainedFault(state).unexplained?.release

test('a node reports an unexplained failure until the release works or is blamed', (t) => {
  t.is(reported(crash(upgraded(2), releaseA, releaseB)), releaseB)
  t.is(reported(crash(upgraded(2, oneWay), releaseB)), releaseB)
  t.is(reported(crash(upgraded(12, oneWay), releaseB)), releaseB)
  t.absent(reported(retried(repaired(crash(upgraded(8), releaseB)))))
  t.absent(reported(retried(breakStarts(fresh(), releaseB))))
})

function requestRollback(minutes: number, canMigrateDown: boolean, acceptLoss = false) {
  const { state } = upgraded(minutes, { ...oneWay, back: 'snapshot' })
  return rollBack({ state, dispatch: async () => true }, { acceptLoss }, { canMigrateDown })
}

test('a rollback that lacks its down migration is refused before the app stops', async (t) => {
  await t.exception(requestRollback(12, false), /cannot read the state/)
  for (const allowed of [
    requestRollback(2, false),
    requestRollback(12, true),
    requestRollback(12, false, true)
  ])
    t.is((await allowed).to, releaseA)
})
