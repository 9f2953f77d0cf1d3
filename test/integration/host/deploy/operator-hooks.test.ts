/** What the answers of real hooks mean while the app still runs. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { StopRequest } from '../../../../lib/core/cutover/guard/stop-request.ts'
import { noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { writeTree } from '../../../support/core/artifact/trees.ts'
import { OperatorHooks } from '../../../../lib/host/deploy/state/operator-hooks.ts'

const { signal } = new AbortController()
const from = { release: 'old', gen: '1-1' }
const upgrade: StopRequest = { op: 7, reason: 'upgrade', release: 'new', from, isCheckOnly: false }
const migration = { ...upgrade, isCheckOnly: true }
const restart: StopRequest = { ...upgrade, reason: 'restart', release: 'old' }
const change = { op: 7, release: 'new', from: 'old', state: '/state' }

const rollback: StopRequest = { ...restart, reason: 'rollback' }

async function setup(
  t: TestContext,
  script: string,
  {
    timeoutMs = 20_000,
    reason = '',
    idle = '',
    op = {},
    beforeWhen = noLocalApp.hooks.beforeWhen,
    files = {}
  } = {}
) {
  const path = await t.tmp()
  await writeTree(path, files)
  const log = join(path, 'log')
  writeFileSync(log, '')
  const record = `echo "$0 \${OTA_REASON:--} \${OTA_CHECK_ONLY:-0} $OTA_STATE_DIR" >>${log}`
  const argv = (name: string, text: string) => ['/bin/sh', '-c', `${record}; ${text}`, name]
  const local = {
    ...noLocalApp.hooks,
    idle: idle === '' ? null : argv('idle', idle),
    before: argv('before', script),
    beforeWhen,
    timeoutMs
  }
  const events: Event[] = []
  const logged: string[] = []
  const hooks = new OperatorHooks({
    clock: new DrivenClock(),
    disk: realDisk(),
    log: (event) => logged.push(event),
    local: () => ({ ...noLocalApp, hooks: local }),
    home: {
      path,
      pointer: () => Promise.resolve(null),
      tree: (release: string) => `/versions/${release}`,
      gens: { path: (gen: string) => `/state/${gen}` }
    } as never,
    state: () => ({ op: { reason, ...op } }) as never,
    emit: (event) => events.push(event)
  })
  await hooks.load()
  return {
    hooks,
    path,
    events,
    logged,
    runs: () => readFileSync(log, 'utf8').split('\n').slice(0, -1)
  }
}

const limitFor = (script: string) => (script === 'sleep 60' ? { timeoutMs: 200 } : {})

test('hooks.idle can read the incoming release, and by default has no say over a failing app', async (t) => {
  const idle = 'test "$OTA_RELEASE_DIR" = "/versions/$OTA_RELEASE"'
  const { hooks } = await setup(t, 'exit 0', { idle })
  t.is(await hooks.ask(rollback, new AbortController().signal), 'agreed')
  t.absent(hooks.isAskedWhileFailing)
})

test('each exit of `hooks.before` has its meaning for an upgrade', async (t) => {
  const expected = {
    'exit 0': 'agreed',
    'exit 75': 'busy',
    'exit 1': 'cancelled',
    'sleep 60': 'cancelled'
  }
  for (const [script, answer] of Object.entries(expected)) {
    const { hooks, events } = await setup(t, script, limitFor(script))
    t.is(await hooks.ask(upgrade, signal), answer, script)
    t.alike(events, answer === 'cancelled' ? [{ tag: 'failed', op: 7, reason: 'hook' }] : [])
  }
})

test('any exit of `hooks.idle` but 0 delays every stop, and `hooks.before` does not run', async (t) => {
  for (const idle of ['exit 1', 'exit 75', 'no-such-program', 'sleep 60']) {
    const { hooks, events, runs } = await setup(t, 'exit 0', { idle, ...limitFor(idle) })
    for (const request of [upgrade, migration, restart, rollback])
      t.is(await hooks.ask(request, signal), 'busy', idle)
    t.is(hooks.hasIdleRefused, idle.startsWith('exit'), 'only a hook that works plans a switch')
    t.alike([events, runs().filter((line) => line.startsWith('before'))], [[], []])
  }
  const { hooks, runs } = await setup(t, 'exit 0', { idle: 'exit 0' })
  for (const request of [restart, upgrade]) t.is(await hooks.ask(request, signal), 'agreed')
  t.alike(runs(), [
    'idle restart 0 /state/1-1',
    'idle upgrade 0 /state/1-1',
    'before - 0 /state/1-1'
  ])
})

test('a hook that has agreed to an upgrade does not run again for it', async (t) => {
  const { hooks, runs } = await setup(t, 'exit 0')
  await hooks.ask(upgrade, signal)
  t.ok(await hooks.beforeFlip(change))
  t.alike(runs(), ['before - 0 /state/1-1'])
  t.ok(await hooks.beforeFlip({ ...change, op: 8 }))
  t.is(runs().length, 2, 'but it does for another')
})

test('`hooks.before` runs once for a migration, and not for a restart or rollback', async (t) => {
  const { hooks, runs } = await setup(t, 'exit 0')
  for (const request of [restart, rollback, migration])
    t.is(await hooks.ask(request, signal), 'agreed')
  t.alike(runs(), [])
  t.ok(await hooks.beforeMigration(change))
  t.alike(runs(), ['before - 0 /state'])
})

test('once it has put off a migration, it is asked about that release while the app runs', async (t) => {
  const { hooks, runs } = await setup(t, 'exit 75')
  t.absent(await hooks.beforeMigration(change))
  t.is(hooks.deferredRelease, 'new')
  t.is(await hooks.ask(migration, signal), 'busy')
  t.is(await hooks.ask({ ...migration, release: 'newer' }, signal), 'agreed')
  t.alike(runs(), ['before - 0 /state', 'before - 1 /state/1-1'])
})

test('a retry code does not keep a failing app from being replaced', async (t) => {
  t.ok(await (await setup(t, 'exit 75', { reason: 'baseline-bad' })).hooks.beforeFlip(change))
  t.absent(await (await setup(t, 'exit 1', { reason: 'baseline-bad' })).hooks.beforeFlip(change))
  t.absent(await (await setup(t, 'exit 75')).hooks.beforeFlip(change))
})

const exclusive = { from, handover: 'exclusive', restarts: true }
/** In these tests, the state's path tells whether the app has stopped. */
const isStopped = '[ "$OTA_STATE_DIR" = /state ]'

async function upgradeExclusive(
  t: TestContext,
  script: string,
  options: Parameters<typeof setup>[2] = {}
) {
  const { hooks, runs, logged } = await setup(t, script, {
    op: exclusive,
    ...limitFor(script),
    ...options
  })
  const answer = await hooks.ask(upgrade, signal)
  const end =
    answer === 'agreed' ? ((await hooks.beforeFlip(change)) ? 'installed' : 'resumed') : answer
  const moments = runs().map((line) => (line.endsWith('/state') ? 'stopped' : 'running'))
  return [...moments, end, ...logged].join(' ')
}

test('in a new home, hooks for a stopped app (0.18.0) and for a running one (0.22.0) both work', async (t) => {
  t.is(await upgradeExclusive(t, `! ${isStopped}`), 'running installed hook-timing')
  t.is(await upgradeExclusive(t, 'exit 0'), 'running installed hook-timing', 'never twice')
  t.is(await upgradeExclusive(t, isStopped), 'running stopped installed hook-timing')
  t.is(await upgradeExclusive(t, 'exit 75'), 'running busy')
  t.is(await upgradeExclusive(t, 'exit 1'), 'running stopped resumed hook-timing hook-failed')
  for (const script of ['no-such-program', 'kill -9 $$', 'sleep 60'])
    t.ok((await upgradeExclusive(t, script)).endsWith('cancelled hook-failed'), script)
})

test('once the hook has worked while the app ran, its failure does not stop the app', async (t) => {
  const { hooks, path } = await setup(t, '[ "$OTA_OP" = 7 ]', { op: exclusive })
  t.is(await hooks.ask(upgrade, signal), 'agreed')
  t.is(await hooks.ask({ ...upgrade, op: 8 }, signal), 'cancelled')
  const files = { 'daemon/hook-moment': readFileSync(join(path, 'daemon/hook-moment'), 'utf8') }
  t.is(await upgradeExclusive(t, 'exit 1', { files }), 'running cancelled hook-failed')
  t.is(await upgradeExclusive(t, 'exit 0', { files, beforeWhen: 'stopped' }), 'stopped installed')
})

test('`hooks.beforeWhen` selects one run', async (t) => {
  const [running, stopped] = [{ beforeWhen: 'running' }, { beforeWhen: 'stopped' }] as const
  t.is(await upgradeExclusive(t, 'exit 0', running), 'running installed')
  t.is(await upgradeExclusive(t, 'exit 1', running), 'running cancelled hook-failed')
  t.is(await upgradeExclusive(t, 'exit 0', stopped), 'stopped installed')
  t.is(await upgradeExclusive(t, 'exit 1', stopped), 'stopped resumed hook-failed')
  t.is(await upgradeExclusive(t, 'exit 0', { ...stopped, op: {} }), 'running installed', 'overlap')
})
