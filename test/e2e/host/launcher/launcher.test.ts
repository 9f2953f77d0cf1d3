/** Upgrades, rollbacks, home locking and orphan cleanup with a real launcher. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, readdir, readFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import test, { type TestContext } from 'brittle'
import { isQuarantined } from '../../../../lib/cutover/quarantine.ts'
import { noLocalApp } from '../../../../lib/deploy/spec/runspec.ts'
import { startTime } from '../../../../lib/host/launcher/pid-files.ts'
import { Launcher } from '../../../../lib/host/launcher/launcher.ts'
import { TestDaemon, releases } from '../../../support/host/test-daemon.ts'
import { httpGet, startLoad } from '../../../support/host/http-load.ts'
import { makeTree } from '../../../support/host/launcher-rig.ts'

const idle = [process.execPath, '-e', 'setInterval(() => {}, 60000)']

/** A home with an in-process launcher; the test acts as the daemon. */
async function home(t: TestContext): Promise<{ path: string; launcher: Launcher }> {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop(), { order: 10 })
  return { path, launcher }
}

async function open(t: TestContext, path: string): Promise<TestDaemon> {
  const daemon = await TestDaemon.open(path)
  t.teardown(async () => await daemon.close(), { order: 1 })
  return daemon
}

async function publicPort(daemon: TestDaemon): Promise<number> {
  const { listens } = await daemon.deployer.view()
  return Number(listens['http']?.split(':').at(-1))
}

test('a hand-over under load loses no request', async (t) => {
  const { path } = await home(t)
  const daemon = await open(t, path)
  await daemon.upgrade('good')
  await daemon.until(({ op, pointer }) => op === null && pointer !== null)
  const port = await publicPort(daemon)
  const load = startLoad(port)
  await daemon.upgrade('slow')
  await daemon.until(({ op, pointer }) => op === null && pointer?.release === releases.slow)
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.ok(load.sent() > 50)
  t.ok((load.answers.get('good') ?? 0) > 0 && (load.answers.get('slow') ?? 0) > 0)
  const { slots, refused, traffic } = await daemon.deployer.view()
  t.is(refused, 0)
  t.is(traffic.a.lost + traffic.b.lost, 0)
  t.is(
    [slots.a, slots.b].filter((slot) => slot?.status === 'up').length,
    1,
    'the old process has exited'
  )
})

test('the same tree released again is an upgrade like any other', async (t) => {
  const { path } = await home(t)
  const daemon = await open(t, path)
  await daemon.upgrade('good')
  const before = await daemon.until(({ op, pointer }) => op === null && pointer !== null)
  const pid = (await daemon.deployer.view()).slots[before.live]?.pid
  await daemon.upgrade('better')
  const isOver = (state: typeof before): boolean =>
    state.op === null && state.pointer?.release === releases.better
  const after = await daemon.until(isOver)
  t.is(await httpGet(await publicPort(daemon)), 'good')
  t.not((await daemon.deployer.view()).slots[after.live]?.pid, pid, 'a new process is running')
})

test('a version that crashes soon after becoming healthy is rolled back', async (t) => {
  const { path } = await home(t)
  const daemon = await open(t, path)
  await daemon.upgrade('good')
  await daemon.until(({ op, pointer }) => op === null && pointer !== null)
  const port = await publicPort(daemon)
  const before = (await daemon.deployer.view()).slots.a?.pid
  await daemon.upgrade('crashing')
  await daemon.until(({ pointer }) => pointer?.release === releases.crashing)
  const state = await daemon.until(({ op }) => op === null)
  t.is(state.pointer?.release, releases.good)
  t.ok(isQuarantined(state, releases.crashing))
  t.is(daemon.reports.at(-1)?.reason, 'exit')
  t.is(await httpGet(port), 'good')
  const { slots, routed } = await daemon.deployer.view()
  t.is(slots[routed ?? 'b']?.pid, before, 'the old process was never stopped')
})

test('an armed launcher rolls back without a daemon', async (t) => {
  const { path } = await home(t)
  // The same app, with a warm period long enough for a busy machine.
  const folder = join(await t.tmp(), 'again')
  await makeTree(folder, 'good', { handover: { warm: 60 } })
  const again = 'y'.repeat(52)
  const customReleases = new Map([[again, { folder, kind: 'code' } as const]])
  const first = await TestDaemon.open(path, { laid: customReleases })
  await first.upgrade('good')
  await first.until(({ op, pointer }) => op === null && pointer !== null)
  const port = await publicPort(first)
  await first.upgradeTo(again)
  await first.until(({ op }) => op?.state === 'trial')
  await first.deployer.idle()
  const { slots, armed } = await first.deployer.view()
  t.alike(armed, { on: 'b', to: 'a' })
  await first.close()
  const pid = slots.b?.pid
  if (pid === null || pid === undefined) throw new Error('nothing runs in slot b')
  process.kill(pid, 'SIGKILL')
  // Requests that the killed process had accepted are lost, so retry.
  for (;;) if ((await httpGet(port).catch(String)) === 'good' && !isUp(pid)) break
  const second = await TestDaemon.open(path, { laid: customReleases })
  t.teardown(async () => await second.close(), { order: 1 })
  const state = await second.until(({ op }) => op === null)
  t.is(state.pointer?.release, releases.good)
  t.ok(isQuarantined(state, again))
  t.is(await httpGet(port), 'good')
})

test('a second launcher and a second daemon of one home are refused (LOCKED)', async (t) => {
  const { path } = await home(t)
  await open(t, path)
  await t.exception(TestDaemon.open(path), /another daemon/)
  const script = fileURLToPath(new URL('../../../support/host/launch.js', import.meta.url))
  const child = spawn(process.execPath, [script, path, ...idle], { stdio: 'ignore' })
  const [code] = await once(child, 'exit')
  t.is(code, 1)
})

test('exactly one of several concurrent launchers locks the home', async (t) => {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const script = fileURLToPath(new URL('../../../support/host/launch.js', import.meta.url))
  const all = [1, 2, 3, 4].map(() =>
    spawn(process.execPath, [script, path, ...idle], { stdio: 'ignore' })
  )
  const left = new Set(all)
  await new Promise<void>((resolve) => {
    for (const child of all) {
      child.once('exit', (code) => {
        t.is(code, 1)
        left.delete(child)
        if (left.size === 1) resolve()
      })
    }
  })
  const [winner] = left
  if (winner === undefined) return t.fail('no launcher got the lock')
  winner.removeAllListeners('exit')
  const ended = once(winner, 'exit')
  winner.kill('SIGTERM')
  t.is((await ended)[0], 0, 'the winner exits cleanly on SIGTERM')
})

test('a port in use is blamed on the host', async (t) => {
  const { path } = await home(t)
  const server = createServer()
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.teardown(() => server.close())
  const bound = server.address()
  const port = typeof bound === 'object' && bound !== null ? bound.port : 0
  const local = { ...noLocalApp, listen: { http: `127.0.0.1:${port}` } }
  const daemon = await TestDaemon.open(path, { local })
  t.teardown(async () => await daemon.close(), { order: 1 })
  await daemon.upgrade('good')
  const state = await daemon.until(({ quarantine }) => quarantine.length > 0)
  t.is(state.quarantine[0]?.code, 'port')
  t.is(state.quarantine[0]?.why, 'host')
  t.is(state.pointer, null)
})

test('orphans of a killed launcher are stopped at the next start', async (t) => {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const daemon = [
    process.execPath,
    fileURLToPath(new URL('../../../support/host/upgrade-daemon.js', import.meta.url)),
    path,
    process.cwd()
  ]
  const child = spawn(
    process.execPath,
    [fileURLToPath(new URL('../../../support/host/launch.js', import.meta.url)), path, ...daemon],
    {
      stdio: 'ignore'
    }
  )
  const pids = join(path, 'run', 'pids')
  for (;;) if ((await names(pids)).some((name) => name === 'a' || name === 'b')) break
  const recorded = await Promise.all(
    (await names(pids)).map(async (name) => await readPid(pids, name))
  )
  child.kill('SIGKILL')
  await once(child, 'exit')
  t.ok(recorded.length >= 2)
  const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop())
  for (const pid of recorded) t.absent(isUp(pid), `process ${pid} is gone`)
})

async function names(folder: string): Promise<readonly string[]> {
  await new Promise((resolve) => setImmediate(resolve))
  return await readdir(folder).catch(() => [])
}

async function readPid(folder: string, name: string): Promise<number> {
  let text = ''
  // A pid file is briefly empty after creation.
  while (text === '') text = await readFile(join(folder, name), 'utf8')
  const recorded: unknown = JSON.parse(text)
  return Number(Object.entries(recorded ?? {}).find(([key]) => key === 'pid')?.[1])
}

/** Treats zombies as stopped. */
function isUp(pid: number): boolean {
  return startTime(pid) !== null
}
