/** What the answers of a real `hooks.before` mean while the app still runs. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import type { Event } from '../../../../lib/core/cutover/events.ts'
import type { StopRequest } from '../../../../lib/core/cutover/guard/stop-request.ts'
import { noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { OperatorHooks } from '../../../../lib/host/deploy/state/operator-hooks.ts'

const { signal } = new AbortController()
const from = { release: 'old', gen: '1-1' }
const upgrade: StopRequest = { op: 7, reason: 'upgrade', release: 'new', from, isCheckOnly: false }
const migration = { ...upgrade, isCheckOnly: true }
const restart: StopRequest = { ...upgrade, reason: 'restart', release: 'old' }
const change = { op: 7, release: 'new', from: 'old', state: '/state' }

async function setup(t: TestContext, script: string, { timeoutMs = 20_000, reason = '' } = {}) {
  const log = join(await t.tmp(), 'log')
  const record = `echo "$0 $OTA_REASON \${OTA_CHECK_ONLY:-0} $OTA_STATE_DIR" >>${log}`
  const argv = (name: string) => ['/bin/sh', '-c', `${record}; ${script}`, name]
  const local = { ...noLocalApp.hooks, before: argv('before'), after: argv('after'), timeoutMs }
  const events: Event[] = []
  const hooks = new OperatorHooks({
    local: () => ({ ...noLocalApp, hooks: local }),
    home: { gens: { path: (gen: string) => `/state/${gen}` } } as never,
    state: () => ({ op: { reason } }) as never,
    emit: (event) => events.push(event)
  })
  return { hooks, events, runs: () => readFileSync(log, 'utf8').trim().split('\n') }
}

test('each exit has its meaning for an upgrade, a migration and a restart', async (t) => {
  const expected = {
    'exit 0': ['agreed', 'agreed', 'agreed'],
    'exit 75': ['busy', 'busy', 'busy'],
    'exit 1': ['cancelled', 'agreed', 'agreed'],
    'sleep 60': ['cancelled', 'cancelled', 'busy']
  }
  for (const [script, answers] of Object.entries(expected)) {
    const { hooks, events } = await setup(
      t,
      script,
      script === 'sleep 60' ? { timeoutMs: 200 } : {}
    )
    const asked = [upgrade, migration, restart].map((request) => hooks.ask(request, signal))
    t.alike(await Promise.all(asked), answers, script)
    const failures = answers.filter((answer) => answer === 'cancelled')
    t.alike(
      events,
      failures.map(() => ({ tag: 'failed', op: 7, reason: 'hook' }))
    )
  }
})

test('a hook that has agreed to an upgrade does not run again for it', async (t) => {
  const { hooks, runs } = await setup(t, 'exit 0')
  await hooks.ask(upgrade, signal)
  t.ok(await hooks.beforeFlip(change))
  t.alike(runs(), ['before upgrade 0 /state/1-1'])
  t.ok(await hooks.beforeFlip({ ...change, op: 8 }))
  t.is(runs().length, 2, 'but it does for another')
})

test('the first run for a migration is only a check, and a restart is followed up', async (t) => {
  const { hooks, runs } = await setup(t, 'exit 0')
  await hooks.ask(migration, signal)
  await hooks.beforeFlip(change)
  await hooks.finish(restart, signal)
  t.alike(runs(), [
    'before upgrade 1 /state/1-1',
    'before upgrade 0 /state',
    'after restart 0 /state/1-1'
  ])
})

test('a retry code does not keep a failing app from being replaced', async (t) => {
  t.ok(await (await setup(t, 'exit 75', { reason: 'baseline-bad' })).hooks.beforeFlip(change))
  t.absent(await (await setup(t, 'exit 1', { reason: 'baseline-bad' })).hooks.beforeFlip(change))
  t.absent(await (await setup(t, 'exit 75')).hooks.beforeFlip(change))
})
