import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { opDefaults } from '../../../../lib/core/cutover/edges/operation.ts'
import { emptyState } from '../../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import {
  countNodesAhead,
  findOtherCommands,
  withCommandPhase
} from '../../../../lib/daemon/status/first-install-order.ts'
import { FailureStore } from '../../../../lib/host/deploy/diagnostics/failure-store.ts'
import {
  ReleaseCommand,
  type CommandPhase
} from '../../../../lib/host/deploy/install/release-command.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import type { StatusReport } from '../../../../lib/core/records/status-report.ts'
import { withReleaseCommand } from '../../../../lib/core/records/authority/pace-extension.ts'
import { defaultPolicy } from '../../../../lib/core/rollout/plan/defaults.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { a, b, TreeHome } from '../../../support/host/tree-home.ts'
import { runners } from '../../../../lib/host/deploy/runners/registry.ts'

const command = { tag: 'release-command', op: 2, release: b, gen: '0-1' } as const
const alone = { running: 0, runsInChannel: false, hasPredecessor: false }
const done = { tag: 'release-command-done', op: 2 }
const failed = { tag: 'failed', op: 2, reason: 'release-command' }
/** Waits pass a hundred times faster, and keep the process alive. */
const clock: Clock = {
  ...realClock(),
  after(delayMs, fn) {
    const timer = setTimeout(fn, delayMs / 100)
    return () => clearTimeout(timer)
  }
}

function member(key: number, phase: CommandPhase | null, fields: Partial<StatusReport> = {}) {
  const unset = { running: null, target: null, reason: null, rollout: null, rates: null }
  const report = {
    name: '',
    labels: [],
    kind: 'daemon',
    channel: 'stable',
    state: 'waiting'
  } as const
  return {
    key: Uint8Array.of(key),
    report: withCommandPhase({ ...report, ...unset, ...fields }, phase)
  }
}

/** Stages a release whose command is `script`. Its file `log` persists. */
async function setUp(
  t: TestContext,
  script: string,
  { timeout = 60, isFirstInstall = false, isAppHealthy = true } = {}
) {
  const node = await TreeHome.create(t)
  if (!isFirstInstall) await node.run(a)
  const release = { run: ['sh', 'release.sh', '{tmp}'], timeout }
  const fields = { release, env: { COLOUR: 'red' }, persist: { files: ['log'] } }
  await node.stage(b, { 'release.sh': script }, fields)
  const { home, files } = node
  const op = {
    ...opDefaults,
    op: 2,
    release: b,
    from: null,
    state: 'waiting',
    turn: 'upgrade'
  } as const
  const state: CutoverState = {
    ...emptyState,
    op,
    slots: { a: { release: a, status: isAppHealthy ? 'healthy' : 'bad', exits: [] }, b: null },
    pointer: await home.pointer()
  }
  const failures = new FailureStore(clock, disk, home.path)
  t.teardown(async () => await failures.close(), { order: -2 })
  const facts = { state: () => state, release: (name: string) => node.facts.get(name) ?? null }
  const probe = { hasFailed: false }
  const open = (ownClock = clock) =>
    new ReleaseCommand({
      clock: ownClock,
      disk,
      log: noop,
      home,
      files,
      failures,
      runners,
      hasFailedProbe: () => probe.hasFailed,
      ...facts
    })
  return { node, open, failures, probe, log: () => node.read(b, 'log') }
}

test("the command runs once, in the release folder with the app's environment", async (t) => {
  const script = 'head -c 2000000 /dev/zero; echo "$COLOUR $(cat main.js) $1" >>log'
  const { node, open, log } = await setUp(t, script)
  const runner = open()
  t.ok(await runner.isDue(2, b))
  t.absent(await runner.isDue(2, a))
  t.alike(await Promise.all([runner.perform(command), runner.perform(command)]), [done, done])
  t.is(log(), `red code ${node.home.path}/tmp/app\n`)
  t.absent(await runner.isDue(2, b))
  t.ok(await runner.isDue(3, b), 'another attempt runs it again')
  t.is(await runner.perform({ ...command, op: 3 }), null, 'not for an upgrade that has ended')
})

test('a failure or a timeout is recorded with the output', async (t) => {
  const cases = [
    ['echo no such table >&2; exit 3', 'the release command exited with code 3', 60],
    ['echo no such table; sleep 60', 'the release command did not finish within 6 s', 6]
  ] as const
  for (const [script, message, timeout] of cases) {
    const { open, failures } = await setUp(t, script, { timeout })
    t.alike(await open().perform(command), failed)
    t.alike(
      failures.all.map((found) => [found.message, found.output]),
      [[message, 'no such table\n']]
    )
  }
})

test('a person can end the command, which has then failed even with exit code 0', async (t) => {
  const { open, log, failures } = await setUp(
    t,
    "trap 'exit 0' TERM; echo run >>log; sleep 60 & wait"
  )
  const later = { ...clock, wallMs: () => Date.now() + 600_000 }
  const runner = open(later)
  t.alike([runner.fault, await runner.stop()], [{}, false])
  const result = runner.perform(command)
  while (log() === null) await sleep(10)
  t.alike([runner.fault.command?.release, runner.fault.command?.state], [b, 'running'])
  t.ok(open(later).fault.command!.forMs >= 590_000, 'a new daemon sees it too')
  t.alike([await runner.stop(), await result, runner.fault, log()], [true, failed, {}, 'run\n'])
  t.is(failures.all[0]?.message, 'the release command was stopped on request')
})

test('a new daemon lets the command finish before it runs it again', async (t) => {
  const script =
    'echo start >>log; until test -e $1/go; do sleep 0.1; done; sleep 0.5; echo end >>log'
  const { node, open, log } = await setUp(t, script)
  const earlier = open()
  const interrupted = earlier.perform(command)
  while (log() === null) await sleep(10)
  earlier.close()
  writeFileSync(join(node.home.path, 'tmp', 'app', 'go'), '')
  t.alike(await Promise.all([interrupted, open().perform(command)]), [null, done])
  t.is(log(), 'start\nend\nstart\nend\n')
})

test('a first install waits for the nodes ahead of it, and retries a collision', async (t) => {
  const script = 'echo run >>log; test "$(wc -l <log)" -eq 2'
  const { open, log, failures } = await setUp(t, script, { isFirstInstall: true })
  let ahead = 1
  const runner = open()
  runner.connect({ nodesAhead: () => ahead, others: () => alone, onPhaseChange: noop })
  const result = runner.perform(command)
  await sleep(300)
  t.alike([log(), runner.phase], [null, 'queued'])
  ahead = 0
  t.alike([await result, log(), failures.all], [done, 'run\nrun\n', []])
})

test("an upgrade outlasts another node's lock, but a failure of its own still counts", async (t) => {
  const thirdWorks = 'echo >>log; test "$(wc -l <log)" -eq 3'
  const follower = { ...alone, hasPredecessor: true }
  const cases = [
    [thirdWorks, follower, done, 3],
    [thirdWorks, { ...alone, running: 1 }, done, 3],
    [thirdWorks, alone, failed, 1],
    ['echo >>log; exit 1', follower, failed, 16],
    ['echo >>log; kill -9 $$', follower, failed, 1]
  ] as const
  for (const [script, others, result, runs] of cases) {
    const { open, log, failures } = await setUp(t, script)
    let nowMs = 0
    const after: Clock['after'] = (delayMs, fn) => {
      nowMs += delayMs
      t.is(failures.all.length, 0, 'nothing is reported meanwhile')
      return clock.after(0, fn)
    }
    const runner = open({ ...clock, steadyMs: () => nowMs, after })
    runner.connect({ nodesAhead: () => 0, others: () => others, onPhaseChange: noop })
    t.alike([await runner.perform(command), log()?.length], [result, runs], script)
    t.is(failures.all.length, result === done ? 0 : 1)
  }
})

const worksAt = (run: number): string => `echo >>log; test "$(wc -l <log)" -eq ${run} && exit 0`

/** Its time passes only in the pauses between the runs, and `onPause` can change the world. */
function pausingClock(onPause: (nowMs: number) => void = noop, speed = 1): Clock {
  let nowMs = 0
  return {
    ...clock,
    steadyMs: () => nowMs,
    after(delayMs, fn) {
      nowMs += delayMs * speed
      onPause(nowMs)
      return clock.after(0, fn)
    }
  }
}

const refused = 'echo connect ECONNREFUSED 127.0.0.1:5432 >&2'

test('a command is repeated only while it cannot reach a service', async (t) => {
  const frames = 'for n in $(seq 200); do echo "    at f (/node_modules/pg/a.js:$n:1)" >&2; done'
  // The installed version's status, the result, and the number of runs.
  const cases = [
    [`${worksAt(3)}; ${refused}; ${frames}; exit 1`, 'healthy', done, 3],
    [`${worksAt(9)}; ${refused}; ${frames}; exit 1`, 'healthy', failed, 5],
    [`${worksAt(9)}; ${refused}; exit 1`, 'bad', done, 9],
    [`${worksAt(3)}; ${refused}; echo column a already exists >&2; exit 1`, 'bad', failed, 1],
    [`${worksAt(3)}; ${refused}; kill -9 $$`, 'bad', failed, 1],
    [`echo >>log; test "$(wc -l <log)" -eq 1 && ${refused}; exit 1`, 'healthy', failed, 2]
  ] as const
  for (const [script, status, result, runs] of cases) {
    const { open, log, failures } = await setUp(t, script, { isAppHealthy: status === 'healthy' })
    const runner = open(pausingClock(noop, 6))
    t.alike([await runner.perform(command), log()?.length], [result, runs], script)
    t.alike(
      failures.all.map(({ output }) => output.length <= 2_048),
      result === done ? [] : [true]
    )
  }
})

test('a few failed probes show an outage that the output does not, and the node says so', async (t) => {
  const { open, log, probe } = await setUp(t, `${worksAt(2)}; echo Error: no luck; exit 1`)
  const shown = new Set<string>()
  const runner: ReleaseCommand = open(
    pausingClock((nowMs) => {
      probe.hasFailed = nowMs < 8_000
      shown.add(`${runner.phase} ${runner.fault.command?.state}`)
    })
  )
  t.alike([await runner.perform(command), log()?.length], [done, 2])
  t.alike([...shown], ['running undefined', 'waiting app-failing'])
  t.alike([runner.phase, runner.fault], [null, {}])
})

test('a person can end the wait for an outage', async (t) => {
  const { open, log, failures } = await setUp(t, `echo >>log; ${refused}; exit 1`)
  const stops: Promise<boolean>[] = []
  const runner: ReleaseCommand = open(
    pausingClock((nowMs) => {
      if (nowMs !== 2_000) return
      t.alike(runner.fault, { command: { release: b, state: 'no-connection', forMs: 0 } })
      stops.push(runner.stop())
    })
  )
  t.alike([await runner.perform(command), await Promise.all(stops), log()], [failed, [true], '\n'])
  t.is(failures.all[0]?.message, 'the release command was stopped on request')
  t.ok(failures.all[0]?.output.includes('ECONNREFUSED'))
})

test('only other members can hold a lock', (t) => {
  const own = { key: Uint8Array.of(5), channel: 'stable', release: Uint8Array.of(2) }
  const find = (...members: ReturnType<typeof member>[]) => findOtherCommands(own, members, [])
  t.alike(find(member(5, 'running'), member(4, 'queued', { running: Uint8Array.of(1) })), alone)
  t.alike(find(member(4, 'running', { channel: 'beta' })), { ...alone, running: 1 })
  t.ok(find(member(4, 'running')).runsInChannel)
  t.ok(find(member(4, null, { running: own.release })).hasPredecessor)
})

test('a new node waits for those that run the command, or wait with a lower key', (t) => {
  const own = { key: Uint8Array.of(5), channel: 'stable' }
  const cases = [
    [[member(4, 'queued'), member(6, 'running')], 2],
    [[member(6, 'queued'), member(5, 'running'), member(4, null)], 0],
    [[member(4, 'running', { channel: 'beta' })], 0],
    [[member(4, 'running'), member(6, null, { running: Uint8Array.of(1) })], 0]
  ] as const
  for (const [members, ahead] of cases) t.is(countNodesAhead(own, members), ahead)
})

test('a plan without the command, as in a rollback, skips it except in a first install', async (t) => {
  for (const isFirstInstall of [false, true]) {
    const { node, open } = await setUp(t, '', { isFirstInstall })
    const facts = node.facts.get(b)
    if (facts !== undefined) node.facts.set(b, { ...facts, policy: defaultPolicy })
    t.is(await open().isDue(2, b), isFirstInstall)
  }
})

test('only a first install survives a command that a newer database may have refused', async (t) => {
  const policy = { ...defaultPolicy, ext: withReleaseCommand(defaultPolicy.ext) }
  const cases = [
    [true, { policy: defaultPolicy }, done],
    [true, { policy, hasLaterCommand: true }, done],
    [true, { policy }, failed],
    [false, { policy, hasLaterCommand: true }, failed]
  ] as const
  for (const [isFirstInstall, known, result] of cases) {
    const { node, open } = await setUp(t, 'exit 1', { isFirstInstall })
    node.facts.set(b, { ...node.facts.get(b)!, ...known })
    t.alike(await open().perform(command), result)
  }
})

test('a changed release folder does not run its command', async (t) => {
  const { node, open, log } = await setUp(t, 'echo signed >>log')
  await node.write(b, { 'release.sh': 'echo changed >>log' })
  t.alike([await open().perform(command), log()], [{ ...failed, reason: 'tree-rule' }, null])
})
