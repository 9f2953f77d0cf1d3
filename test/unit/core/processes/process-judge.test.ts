import test from 'brittle'
import { SECOND } from '../../../../lib/core/base/units.ts'
import { versionHealth } from '../../../../lib/core/cutover/version-health.ts'
import { crashRecordFormat } from '../../../../lib/core/processes/crash-record.ts'
import {
  ProcessJudge,
  starvedExit,
  type Exit
} from '../../../../lib/core/processes/process-judge.ts'
import * as json from '../../../../lib/core/records/json-format.ts'
import { appHealth } from '../../../../lib/daemon/node/app-health.ts'
import {
  installed,
  releaseA,
  releaseB,
  SimulatedHost
} from '../../../support/core/cutover/simulated-host.ts'
import { Server, type Worker } from '../../../support/core/judged-server.ts'

const good: Worker = () => ({})
const exits =
  (every: number, exit: string, isUncaughtError = exit === '1'): Worker =>
  (second) => ({
    newCrashes: Number(second % every === 0),
    exit,
    isUncaughtError,
    isFailing: every < 60 && second >= 3 * every
  })

function serving(old: Worker, trialS = 300): Server {
  const plan = { warmMs: 0, observeMs: trialS * SECOND }
  return new Server(installed(releaseA, { plan })).run(300, old)
}

test('a trial compares the crashes of a worker with those of the old version', (t) => {
  const cases: [string, Worker, Worker, string][] = [
    ['no crashes', good, good, 'committed'],
    ['a slow loop', good, exits(75, '1'), 'crash-loop'],
    ['a new memory leak', good, exits(10, '12'), 'crash-loop'],
    ['the usual recycling', exits(10, '3'), exits(10, '3'), 'committed'],
    ['recycling with code 1', exits(10, '1', false), exits(10, '1', false), 'committed'],
    ['crashes in place of recycling', exits(10, '12'), exits(10, '1'), 'crash-loop'],
    ['a fix', exits(5, '1'), good, 'committed'],
    ['a fix that does not help', exits(5, '1'), exits(5, '1'), 'baseline-bad'],
    ['a machine without memory', good, exits(10, starvedExit), 'neighbour'],
    ['a failed probe', good, () => ({ probe: 'failed' }), 'health'],
    [
      'a probe that failed before',
      () => ({ probe: 'failed' }),
      () => ({ probe: 'failed' }),
      'baseline-bad'
    ]
  ]
  for (const [name, old, next, result] of cases)
    t.is(serving(old).upgrade().run(400, next).result, result, name)
})

test('after a rollback, only unusual crashes of the old worker show an outage', (t) => {
  const recycles = exits(4, '3')
  const rolledBack = () => serving(recycles).upgrade().run(60, exits(2, '1'))
  t.is(rolledBack().run(60, recycles).sim.state.quarantine[0]?.why, 'own')
  t.alike(rolledBack().run(300, exits(2, '1')).run(300, recycles).sim.state.quarantine, [])
})

test('after one crash, the node neither commits nor reports a success until it knows more', (t) => {
  const server = serving(good, 15).upgrade().run(8, exits(8, '1')).run(20, good)
  t.is(server.result, 'trial')
  t.ok(appHealth(server.sim.state)?.isUnproven)
  t.is(server.run(15, good).result, 'committed')
  t.absent(appHealth(server.sim.state)?.isUnproven)
})

test('one or two crashes of the old version do not excuse a loop with the same code', (t) => {
  const twice: Worker = (second) => ({
    ...exits(100, '1')(second),
    ...(second > 200 && { newCrashes: 0 })
  })
  const begin = () => serving(twice, 15).upgrade()
  t.is(begin().run(600, exits(8, '1')).result, 'crash-loop')
  t.is(begin().run(8, exits(8, '1')).run(40, good).result, 'committed')
})

const blocked: Worker = (second) => ({ ...exits(2, '1')(second), hasPredecessor: true })

const waiting: Worker = () => ({ isUp: false, hasPredecessor: true })

test('crashes beside the old worker do not count, and the verdict waits for that worker', (t) => {
  for (const delayed of [blocked, waiting]) {
    const begin = () => serving(good, 5).upgrade().run(200, delayed)
    t.is(begin().run(10, good).result, 'trial')
    t.is(begin().run(20, good).result, 'committed')
    t.is(begin().run(60, exits(8, '1')).result, 'crash-loop')
  }
  const beside = serving(good, 5)
    .upgrade()
    .run(10, () => ({ hasPredecessor: true }))
  t.is(beside.result, 'committed', 'a worker that runs beside the old one does not wait')
})

const committed = () => serving(good, 5).upgrade().run(10, good)

test('after the trial, a loop rolls a release back only in the hour after the upgrade', (t) => {
  t.is(committed().run(300, exits(75, '1')).result, 'crash-loop')
  const completed = () => {
    const server = committed()
    server.sim.dispatch({ tag: 'completed', release: releaseB })
    return server
  }
  t.is(completed().run(300, exits(75, '1')).result, 'crash-loop', 'also after the completion')
  const server = completed().run(3600, good)
  t.is(server.run(225, exits(75, '1')).result, 'committed')
  t.alike(server.judge.judge(server.sim.state).troubles, [{ name: 'worker', state: 'unstable' }])
  t.is(server.run(225, exits(5, '1')).result, 'committed')
  t.alike(versionHealth(server.sim.state), {
    status: 'crashing',
    process: 'worker',
    isServing: true
  })
})

const cutOff: Worker = (second) => ({ ...exits(5, '1')(second), loggedConnectionError: true })

test('after the trial, an outage of a service rolls nothing back, but is shown', (t) => {
  for (const seconds of [20, 600]) {
    const server = committed().run(seconds, cutOff)
    t.is(server.sim.serving, releaseB)
    t.is(versionHealth(server.sim.state).status, 'crashing')
    t.ok(appHealth(server.sim.state)?.isUnproven, 'the node reports no success meanwhile')
    t.is(versionHealth(server.run(120, good).sim.state).status, 'working')
    t.is(server.run(60, exits(5, '1')).result, 'crash-loop', 'a later loop of its own')
  }
  t.is(serving(good).upgrade().run(60, cutOff).result, 'crash-loop', 'in the trial')
})

test('crashes with new variables do not roll the release back', (t) => {
  const server = serving(good, 5).upgrade().run(10, good).changeSettings().run(40, exits(8, '1'))
  t.alike([server.sim.serving, versionHealth(server.sim.state).status], [releaseB, 'crashing'])
})

test('the usual rate outlives a restart of the app, a new daemon and a rollback', (t) => {
  const recycles = exits(20, '3')
  const server = serving(recycles).changeSettings().run(5, recycles).upgrade().run(5, recycles)
  const text = json.stringify(crashRecordFormat, server.judge.record)
  server.judge = new ProcessJudge(json.parse(crashRecordFormat, text, 'the record'))
  t.is(server.run(100, recycles).result, 'trial')
  server.sim.dispatch({ tag: 'analysis', release: releaseB, action: 'roll-back' })
  t.is(server.run(5, recycles).upgrade().run(400, recycles).result, 'committed')
  t.is(server.sim.serving, releaseB)
})

const install = () => new Server(new SimulatedHost()).upgrade()

test('a first install fails for its worker, and repeats its trial once the worker runs', (t) => {
  const server = install().run(30, exits(8, '2'))
  t.is(server.result, 'stuck')
  t.is(server.run(900, good).result, 'committed')
  t.is(install().run(900, exits(8, '12')).result, 'committed', "Laravel's memory limit")
})

const exitWith = (exit: string, isUncaughtError = false) => ({ exit, isUncaughtError })

test('the main process is a problem at its second slow crash, and fails at the third', (t) => {
  const server = serving(good, 5).upgrade()
  const crash = () => server.run(75, good).judge.countMainCrash(exitWith('1'), { isWorker: false })
  const troubles = () => server.judge.judge(server.sim.state).troubles
  t.alike([crash(), troubles()], [false, []])
  t.alike([crash(), troubles()], [false, [{ name: 'web', state: 'unstable' }]])
  crash()
  t.is(server.run(1, good).result, 'crash-loop')
})

test('a worker that has left its loop is only unstable, while the finding still stands', (t) => {
  const server = serving(good, 5).upgrade().run(400, good)
  const seen = () => {
    const { finding, troubles } = server.judge.judge(server.sim.state)
    return [finding?.status, troubles[0]?.state]
  }
  let nowMs = 1_000 * SECOND
  const run = (seconds: number, newCrashes: number) => {
    const worker = { id: 1, name: 'worker', instance: 1, isUp: true, hasPredecessor: false }
    const facts = { ...worker, ...exitWith('1'), isFailing: false, probe: 'passed' } as const
    server.judge.observe([{ ...facts, newCrashes }], (nowMs += seconds * SECOND))
  }
  run(0, 0)
  for (let count = 0; count < 3; count++) run(40, 1)
  run(70, 0)
  t.alike(seen(), ['crashing', 'crashing'])
  run(15, 0)
  t.alike(seen(), ['crashing', 'unstable'])
})

test('a worker as the main process may recycle itself as its previous version did', (t) => {
  const server = serving(good)
  const exit = (code: string, isWorker = true) =>
    server.run(10, good).judge.countMainCrash(exitWith(code), { isWorker })
  for (let count = 0; count < 5; count++) exit('3')
  server.upgrade()
  t.alike(
    [exit('3'), exit('3'), exit('3'), exit('3', false), exit('4')],
    [true, true, true, false, false]
  )
})

test('a main process does not recycle itself with an uncaught error, or after a failed trial', (t) => {
  const recycles = (server: Server, exit: Exit) => {
    const crash = () => server.run(10, good).judge.countMainCrash(exit, { isWorker: true })
    for (let count = 0; count < 5; count++) crash()
    server.upgrade()
    return crash()
  }
  t.ok(recycles(serving(good), exitWith('1')))
  t.absent(recycles(serving(good), exitWith('1', true)))
  const stuck = serving(good)
  stuck.judge.record = { ...stuck.judge.record, isStuck: true }
  t.absent(recycles(stuck, exitWith('3')))
})
