/** Upgrades, rollbacks, home locking and orphan cleanup with a real launcher. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { mkdir, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { setImmediate, setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import test, { type TestContext } from 'brittle'
import { isQuarantined } from '../../../../lib/core/cutover/quarantine.ts'
import { noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { runningPid, startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { Launcher } from '../../../../lib/host/launcher/launcher.ts'
import { TestDaemon, releases } from '../../../support/host/test-daemon.ts'
import { httpGet, startLoad } from '../../../support/host/http-load.ts'
import { makeTree, openRig } from '../../../support/host/launcher-rig.ts'
import { listenOnFreePort } from '../../../support/ports.ts'
import { newHome, launch, openDaemon } from '../../../support/host/test-host.ts'

const idle = [process.execPath, '-e', 'setInterval(() => {}, 60000)']

/** A home with an in-process launcher; the test acts as the daemon. */
async function home(t: TestContext): Promise<{ path: string; launcher: Launcher }> {
  const path = await newHome(t)
  const launcher = await launch(t, path, { daemon: idle })
  return { path, launcher }
}

/** `folders` replaces the trees of fixture releases. */
async function open(
  t: TestContext,
  path: string,
  folders: Readonly<Record<string, string>> = {}
): Promise<TestDaemon> {
  const laid = new Map(
    Object.entries(folders).map(([release, folder]) => [release, { folder, kind: 'code' } as const])
  )
  const daemon = await openDaemon(t, path, { laid })
  return daemon
}

async function publicPort(daemon: TestDaemon): Promise<number> {
  return await daemon.port()
}

test('a hand-over under load loses no request', async (t) => {
  const { path } = await home(t)
  // The load keeps connections busy, and the deadline of the drain would cut them.
  const folder = join(await t.tmp(), 'good')
  await makeTree(folder, 'good', { handover: { drainMax: 120 } })
  const daemon = await open(t, path, { [releases.good]: folder })
  await daemon.install('good')
  const port = await publicPort(daemon)
  const load = startLoad(port)
  await load.answered('good')
  await daemon.upgrade('slow')
  await daemon.until(({ op, pointer }) => op === null && pointer?.release === releases.slow)
  await load.answered('slow')
  while (load.sent() <= 50) await sleep(10)
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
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
  // It crashes at its first request, because a timer could fire before the first probe.
  const folder = join(await t.tmp(), 'crashing')
  await makeTree(folder, 'good', { handover: { warm: 120 } })
  const server = `require('http')
    .createServer(({ url }, response) => (url === '/healthz' ? response.end() : process.exit(7)))
    .listen(process.argv[2], '127.0.0.1')`
  await writeFile(join(folder, 'server.js'), server)
  const daemon = await open(t, path, { [releases.crashing]: folder })
  await daemon.install('good')
  const port = await publicPort(daemon)
  const before = (await daemon.deployer.view()).slots.a?.pid
  await daemon.upgrade('crashing')
  await daemon.until(({ pointer }) => pointer?.release === releases.crashing)
  while ((await httpGet(port).catch(String)) === 'good') await sleep(10)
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
  await first.install('good')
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
  const second = await openDaemon(t, path, { laid: customReleases })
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

test('a launcher that is stopped while it starts leaves no daemon or socket', async (t) => {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
  const started = launcher.start()
  // By now it is waiting for the checks of the host.
  await setImmediate()
  await Promise.all([launcher.stop(), started])
  const daemon = runningPid(join(path, 'run', 'pids'), 'daemon')
  t.is(daemon, null)
  t.absent(existsSync(join(path, 'run', 'launcher.sock')))
})

test('a port in use is blamed on the host', async (t) => {
  const { path } = await home(t)
  const server = createServer()
  const port = await listenOnFreePort(server)
  t.teardown(() => server.close())
  const local = { ...noLocalApp, listen: { http: `127.0.0.1:${port}` } }
  const daemon = await openDaemon(t, path, { local })
  await daemon.upgrade('good')
  const state = await daemon.until(({ quarantine }) => quarantine.length > 0)
  t.is(state.quarantine[0]?.code, 'port')
  t.is(state.quarantine[0]?.why, 'host')
  t.is(state.pointer, null)
})

test('orphans of a killed launcher are stopped at the next start', async (t) => {
  const rig = await openRig(t)
  await rig.install(releases.good, 'good')
  await rig.serve('a', releases.good)
  const { path, run } = rig.home
  const recorded = ['daemon', 'a'].flatMap((name) => runningPid(join(run, 'pids'), name) ?? [])
  rig.launcher.kill('SIGKILL')
  await once(rig.launcher, 'exit')
  t.is(recorded.filter(isUp).length, 2)
  const launcher = new Launcher({ home: path, daemon: idle, output: 'ignore' }, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop())
  for (const pid of recorded) t.absent(isUp(pid), `process ${pid} is gone`)
})

/** Treats zombies as stopped. */
function isUp(pid: number): boolean {
  return startTime(pid) !== null
}
