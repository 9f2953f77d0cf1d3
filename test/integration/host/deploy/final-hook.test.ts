/** `hooks.finally` undoes `hooks.before` whenever an app serves again. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { noLocalApp, type LocalHooks } from '../../../../lib/host/deploy/spec/runspec.ts'
import { FinalHook } from '../../../../lib/host/deploy/state/final-hook.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { releases } from '../../../support/host/test-daemon.ts'
import { local, newHome, TestHost, tryUpgrade } from '../../../support/host/test-host.ts'
import { until, waitFor } from '../../../support/wait.ts'

const options = { timeout: 90_000, skip: process.platform !== 'linux' }

/** Makes the app `late` exit. */
const crashLate = 'touch $OTA_STATE_DIR/../../tmp/app/full'

async function recorder(t: TestContext) {
  const file = join(await t.tmp(), 'runs')
  writeFileSync(file, '')
  return {
    hook: (name: string, rest = '') => ['sh', '-c', `echo ${name} $OTA_OUTCOME >>${file}; ${rest}`],
    runs: () => readFileSync(file, 'utf8').split('\n').slice(0, -1)
  }
}

async function openHost(t: TestContext, hooks: Partial<LocalHooks>): Promise<TestHost> {
  const own = { ...local, hooks: { ...local.hooks, ...hooks } }
  const host = new TestHost(t, await newHome(t), { local: own })
  await host.start()
  await host.daemon.install('good')
  return host
}

test('the hook follows a success, a rollback and a cancelled upgrade', options, async (t) => {
  const play = async (app: 'better' | 'late', exit: number, ...told: string[]) => {
    const { hook, runs } = await recorder(t)
    const before = hook('before', `exit ${exit}`)
    const host = await openHost(t, {
      before,
      after: hook('after'),
      finally: hook('finally', crashLate)
    })
    t.alike(runs(), [], 'a first install has no hooks')
    await tryUpgrade(host.daemon, app)
    await waitFor(app, () => runs().length > told.length, {
      timeoutMs: 30_000,
      details: () => runs().join()
    })
    t.alike(runs(), ['before', ...told], app)
    t.is(host.daemon.deployer.hooks.final.unfollowed, null)
  }
  await Promise.all([
    play('better', 0, 'finally upgraded', 'after'),
    play('late', 0, 'finally upgraded', 'finally rolled-back'),
    play('better', 1, 'finally rolled-back')
  ])
})

test('without the hook, the node says so, and runs it after a reboot', options, async (t) => {
  const { hook, runs } = await recorder(t)
  const host = await openHost(t, { before: hook('before', crashLate), after: hook('after') })
  const unfollowed = () => host.daemon.deployer.hooks.final.unfollowed
  await tryUpgrade(host.daemon, 'better')
  t.is(unfollowed(), null, '`after` has followed')
  rmSync(join(host.home, 'tmp/app/full'))
  await tryUpgrade(host.daemon, 'late')
  t.alike([unfollowed()?.release, unfollowed()?.outcome], [releases.late, 'rolled-back'])
  await host.stop()
  host.local = { ...host.local, hooks: { ...host.local.hooks, finally: hook('finally') } }
  await host.start()
  await until(() => runs().length === 4)
  t.alike(runs(), ['before', 'after', 'before', 'finally rolled-back'])
})

const change = { op: 7, release: 'new', from: 'old', state: '/state' }

/** The old version serves, and op 7 is in `opState`. */
async function openHook(t: TestContext, hooks: Partial<LocalHooks>) {
  const clock = new DrivenClock()
  const node = { opState: 'checked' as string | null, status: 'healthy', release: 'old' }
  const state = () =>
    ({
      op: node.opState && { op: 7, state: node.opState },
      pointer: { release: node.release },
      live: 'a',
      slots: { a: { release: node.release, status: node.status, exits: [] }, b: null }
    }) as unknown as CutoverState
  const own = { ...noLocalApp, hooks: { ...noLocalApp.hooks, before: ['true'], ...hooks } }
  const deps = { clock, disk: realDisk(), home: { path: await t.tmp() }, local: () => own, state }
  let starts = 0
  const final = new FinalHook(deps, () => starts++)
  t.teardown(async () => await final.close(), { order: -1 })
  const before = async () => await final.aroundBefore(change, async () => null)
  return { clock, node, final, before, starts: () => starts }
}

test('a drain stays while its upgrade is imminent, and not while it waits', async (t) => {
  const { hook, runs } = await recorder(t)
  const { clock, before, starts } = await openHook(t, { finally: hook('finally') })
  for (let minute = 0; minute < 10; minute++) {
    await before()
    await clock.drive(MINUTE)
  }
  t.is(starts(), 0, 'a busy hook runs every minute')
  await clock.drive(3 * MINUTE)
  await until(() => runs().length > 0)
  t.alike(runs(), ['finally cancelled'])
})

test('the hook waits for an app that serves, and is repeated until it succeeds', async (t) => {
  const mended = join(await t.tmp(), 'mended')
  const { clock, node, final, before, starts } = await openHook(t, {
    finally: ['test', '-e', mended]
  })
  await before()
  Object.assign(node, { opState: null, status: 'bad' })
  await clock.drive(10 * MINUTE)
  t.is(starts(), 0)
  node.status = 'healthy'
  final.check()
  await until(() => final.unfollowed !== null)
  t.is(final.unfollowed?.failure, 'exited with code 1')
  writeFileSync(mended, '')
  await clock.drive(2 * MINUTE)
  await until(() => final.unfollowed === null)
  t.is(starts(), 2)
})

test('a run that no hook followed is shown for a week', async (t) => {
  const { clock, node, final, before } = await openHook(t, {})
  await before()
  t.is(final.unfollowed, null)
  node.opState = null
  await clock.drive(6 * DAY)
  t.is(final.unfollowed?.outcome, 'cancelled')
  await clock.drive(2 * DAY)
  t.is(final.unfollowed, null)
})

test('a backup before a good upgrade needs no other hook', async (t) => {
  const shown = async (hooks: Partial<LocalHooks>) => {
    const { node, final, before } = await openHook(t, hooks)
    await before()
    Object.assign(node, { opState: null, release: 'new' })
    return final.unfollowed?.outcome
  }
  t.is(await shown({}), undefined)
  t.is(await shown({ after: ['true'] }), 'upgraded', 'an `after` that has not run is still shown')
})
