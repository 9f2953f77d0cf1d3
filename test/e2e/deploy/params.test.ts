/** Parameter releases and responsibility reporting with a real app. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { restoreParams } from '../../../lib/host/deploy/repair/installed-files.ts'
import { realDisk } from '../../../lib/host/system/disk.ts'
import { isQuarantined } from '../../../lib/core/cutover/quarantine.ts'
import type { CustomRelease } from '../../support/host/test-daemon.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { TestHost } from '../../support/host/test-host.ts'

/** Response of `fixtures/apps/tunable`. */
interface AppStatus {
  readonly pid: number
  readonly greeting: string
  readonly cache: string
  readonly workers: { readonly count: number; readonly starts: number }
}

/** Releases by letter: parameter values, or a code release without any. */
type Plan = Readonly<Record<string, object | 'new code' | 'same code'>>

/** A launcher and an offline daemon with a set of prepared releases. */
class Fixture extends TestHost {
  static async open(t: TestContext, plan: Plan, change: object = {}): Promise<Fixture> {
    const root = await t.tmp()
    const path = join(root, 'home')
    await mkdir(path, { mode: 0o700 })
    const customReleases = new Map<string, CustomRelease>()
    for (const [letter, params] of Object.entries(plan)) {
      const folder = join(root, letter)
      await makeTree(folder, 'tunable', { version: letter, ...change })
      const file = join(folder, 'params.json')
      const isCode = typeof params === 'string'
      if (params === 'new code') await writeFile(join(folder, 'more.txt'), letter)
      if (isCode) await rm(file)
      else await writeFile(file, JSON.stringify(params))
      const trialMs = 'failing' in Object(params) ? 120_000 : 0
      customReleases.set(letter.repeat(52), { folder, kind: isCode ? 'code' : 'params', trialMs })
    }
    const fixture = new Fixture(t, path, { laid: customReleases })
    await fixture.start()
    return fixture
  }

  /** Upgrades to a release and waits for success or failure. */
  async take(letter: string): Promise<void> {
    await this.daemon.upgradeTo(letter.repeat(52))
    await this.daemon.until(({ op }) => op === null)
  }

  /** Restarts only the daemon. */
  async restart(): Promise<void> {
    await this.start()
    // An adopted process counts as starting until its first probe.
    await this.daemon.until(({ slots, live }) => slots[live]?.status === 'healthy')
  }

  get running(): string | undefined {
    return this.daemon.state?.pointer?.release.slice(0, 1)
  }

  async reported(): Promise<AppStatus> {
    const text = await httpGet(await this.daemon.port())
    return JSON.parse(text) as AppStatus
  }
}

test('parameters reach a running app, and stay through restarts of daemon and app', async (t) => {
  const fixture = await Fixture.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'good day' },
    c: 'new code'
  })
  await fixture.take('a')
  const first = await fixture.reported()
  t.is(first.greeting, 'hello')
  await fixture.take('b')
  t.is(fixture.running, 'b')
  t.alike(await fixture.reported(), { ...first, greeting: 'good day' }, 'same process')
  await fixture.restart()
  t.alike(await fixture.reported(), { ...first, greeting: 'good day' })
  process.kill(first.pid, 'SIGKILL')
  await fixture.daemon.until(({ slots }) => slots.a?.status === 'starting')
  await fixture.daemon.until(({ slots }) => slots.a?.status === 'healthy')
  const second = await fixture.reported()
  t.not(second.pid, first.pid)
  t.is(second.greeting, 'good day', 'a restart keeps the parameters')
  await fixture.take('c')
  t.is(fixture.running, 'c')
  const third = await fixture.reported()
  t.not(third.pid, second.pid, 'new code restarts the app')
  t.is(third.greeting, 'hello', 'a release without params.json has the defaults')
})

test('refused or unhealthy parameters are rolled back without a restart', async (t) => {
  const fixture = await Fixture.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'hey!' },
    c: { failing: 50, greeting: 'oh' },
    d: { greeting: 'good day' }
  })
  await fixture.take('a')
  const first = await fixture.reported()
  for (const [letter, code] of [
    ['b', 'params'],
    ['c', 'health']
  ] as const) {
    await fixture.take(letter)
    const { state } = fixture.daemon
    t.ok(state !== null && isQuarantined(state, letter.repeat(52)), letter)
    t.is(state?.quarantine.at(-1)?.code, code)
    t.is(fixture.running, 'a')
    t.alike(await fixture.reported(), first, 'same process, old values')
  }
  await fixture.take('d')
  t.is((await fixture.reported()).greeting, 'good day')
  const rollback = {
    tag: 'fleet-rollback',
    release: 'd'.repeat(52),
    atMs: Date.now(),
    why: 'halted'
  } as const
  fixture.daemon.dispatch(rollback)
  await fixture.daemon.until(({ op, pointer }) => op === null && pointer?.release[0] === 'a')
  t.alike(await fixture.reported(), first, 'a fleet rollback restores the parameters')
})

test('a parameter restarts only the part that needs it', async (t) => {
  const fixture = await Fixture.open(t, {
    a: {},
    b: { workers: 4 },
    c: { workers: 4, cache: 'large' },
    d: { workers: 9 }
  })
  await fixture.take('a')
  const first = await fixture.reported()
  t.alike(first.workers, { count: 1, starts: 1 })
  await fixture.take('b')
  t.alike(await fixture.reported(), { ...first, workers: { count: 4, starts: 2 } }, 'workers only')
  await fixture.take('c')
  const third = await fixture.reported()
  t.not(third.pid, first.pid, 'the whole app')
  t.alike([third.cache, third.workers.count], ['large', 4])
  // A value that violates the schema fails before the cutover.
  fixture.daemon.dispatch({ tag: 'set-target', release: 'd'.repeat(52), kind: 'params' })
  const state = await fixture.daemon.until(({ quarantine }) => quarantine.length > 0)
  t.is(state.quarantine[0]?.code, 'tree-rule')
  t.alike(await fixture.reported(), third)
})

test('a return to files without params.json brings the defaults back', async (t) => {
  const fixture = await Fixture.open(t, {
    a: { greeting: 'hello' },
    b: { greeting: 'hi' },
    c: 'same code'
  })
  await fixture.take('a')
  await fixture.take('b')
  const before = await fixture.reported()
  await fixture.take('c')
  t.is(fixture.running, 'c')
  const after = await fixture.reported()
  t.is(after.greeting, 'hello')
  t.not(after.pid, before.pid, 'a code release always restarts the app')
})

test('values that an earlier version has carried over stay in force, unless they are damaged', async (t) => {
  const fixture = await Fixture.open(t, { a: 'same code' })
  await fixture.take('a')
  const { home } = fixture.daemon.deployer
  const release = 'a'.repeat(52)
  const file = home.params(release)
  const defaults = await readFile(file, 'utf8')
  const carried = defaults.replace('"hello"', '"good day"')
  t.not(carried, defaults)
  for (const [stored, expected] of [
    [carried, carried],
    [carried.slice(0, -5), defaults]
  ] as const) {
    await rm(file)
    await writeFile(file, stored)
    await restoreParams(realDisk(), () => {}, home, release)
    t.is(await readFile(file, 'utf8'), expected)
  }
})

test('an app can report its responsibility', async (t) => {
  const change = { responsibility: { from: 'app' } }
  const fixture = await Fixture.open(t, { a: {}, b: { workers: 7 } }, change)
  await fixture.take('a')
  t.is(fixture.daemon.deployer.responsibility, 10)
  await fixture.take('b')
  t.is(fixture.daemon.deployer.responsibility, 70)
})

test('a command of the release can report responsibility', async (t) => {
  const run = ['node', '-e', 'console.log(42)']
  const fixture = await Fixture.open(t, { a: {} }, { responsibility: { from: 'command', run } })
  await fixture.take('a')
  const { deployer } = fixture.daemon
  while (deployer.responsibility !== 42) await sleep(20)
  t.pass('the reported value is used')
})
