// Restarting a node with a changed configuration or a failing daemon, and stopping it within a
// service manager's timeout.
import { readFile, rm, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { noLocalApp, type LocalApp } from '../../../lib/host/deploy/spec/runspec.ts'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { releases, type TestDaemon } from '../../support/host/test-daemon.ts'
import { httpGet } from '../../support/host/http-load.ts'
import { makeTree } from '../../support/host/launcher-rig.ts'
import { newHome, launch, openDaemon } from '../../support/host/test-host.ts'

const plain: LocalApp = { ...noLocalApp, shadow: 'off', phoneHome: 'off' }
const slow = { timeout: 180_000 }

/** The app's response once it is healthy. */
async function answer(daemon: TestDaemon): Promise<string> {
  await daemon.until(({ slots, live, routed }) => {
    return routed === live && slots[live]?.status === 'healthy'
  })
  await daemon.deployer.idle()
  return await httpGet(await daemon.port())
}

test('a configuration change applies at the next app start', slow, async (t) => {
  const home = await newHome(t)
  const first = {
    launcher: await launch(t, home),
    daemon: await openDaemon(t, home)
  }
  await first.daemon.install('good')
  t.is(await answer(first.daemon), 'good')
  await first.daemon.close()
  await first.launcher.stop()

  const custom = { ...plain, command: ['node', 'server.js', '${PORT}', 'mine'] }
  const second = {
    launcher: await launch(t, home),
    daemon: await openDaemon(t, home, { local: custom })
  }
  t.is(await answer(second.daemon), 'mine')
  t.is(second.daemon.deployer.settings.view.fault, undefined)
  await second.daemon.close()
  await second.launcher.stop()

  await launch(t, home)
  const wrong = await openDaemon(t, home, { local: { ...plain, command: ['./nowhere'] } })
  t.is(await answer(wrong), 'mine', 'a missing command falls back to the previous one')
  t.is(wrong.deployer.settings.view.fault, '[app] command: there is no program "./nowhere"')
})

test('the launcher starts the app even if the daemon keeps failing', slow, async (t) => {
  const home = await newHome(t)
  const [before, first] = [await launch(t, home), await openDaemon(t, home)]
  await first.install('good')
  const appFile = join(home, 'run', 'app.json')
  while (!(await readFile(appFile, 'utf8').catch(() => '')).includes(releases.good)) await sleep(20)
  await first.close()
  await before.stop()

  // Exit 1 is an ordinary failure; exit 2 is final and would normally stop the launcher.
  for (const code of [1, 2]) {
    const daemon = ['sh', '-c', `exit ${code}`]
    const launcher = await launch(t, home, { daemon, backoff: { leastMs: 20, mostMs: 100 } })
    const pids = join(home, 'run', 'pids')
    while (runningPid(pids, 'a') === null) await sleep(20)
    const pid = runningPid(pids, 'a')
    const late = await openDaemon(t, home)
    t.is(await answer(late), 'good', `daemons end with ${code}`)
    const { slots } = await late.deployer.view()
    t.is(slots.a?.pid, pid, 'a later daemon adopts the process')
    await late.close()
    await launcher.stop()
  }
})

test('the launcher starts the app after daemons that took control and died', slow, async (t) => {
  const home = await newHome(t)
  const [before, first] = [await launch(t, home), await openDaemon(t, home)]
  await first.install('good')
  const copy = join(home, 'app.json')
  while (!(await readFile(copy, 'utf8').catch(() => '')).includes(releases.good)) await sleep(20)
  await first.close()
  await before.stop()
  await rm(join(home, 'run'), { recursive: true })

  const script = `require('node:net').connect('run/launcher.sock').on('data', () => process.exit(1))
    .write('{"id":1,"do":"hello","proto":[1,1]}\\n')`
  const daemon = [process.execPath, '-e', script]
  await launch(t, home, { daemon, backoff: { leastMs: 20, mostMs: 100 } })
  while (runningPid(join(home, 'run', 'pids'), 'a') === null) await sleep(20)
  t.pass('from the copy of its record, since the folder run is lost too')
})

test('a launcher with no app exits when its daemon fails for good', slow, async (t) => {
  const daemon = [process.execPath, '-e', 'process.exit(2)']
  const launcher = await launch(t, await newHome(t), { daemon })
  t.is(await launcher.ended, 2)
})

const endlessResponseApp = `
const server = require('node:http').createServer((request, response) => {
  if (request.url === '/healthz') response.end('ok')
  else response.write('for ever')
})
server.listen(Number(process.argv[2]), '127.0.0.1')
process.on('SIGTERM', () => console.log('asked to end') || process.exit(0))
`

test('an app with open connections is signalled before the stop timeout', slow, async (t) => {
  const home = await newHome(t)
  const folder = join(await t.tmp(), 'waits')
  await makeTree(folder, 'good', { handover: { drainMax: 3_600 } })
  await writeFile(join(folder, 'server.js'), endlessResponseApp)
  const release = 'y'.repeat(52)
  const launcher = await launch(t, home, { stopMs: 10_000 })
  const customReleases = new Map([[release, { folder, kind: 'code' } as const]])
  const daemon = await openDaemon(t, home, { laid: customReleases })
  await daemon.upgradeTo(release)
  await daemon.until(({ op, pointer }) => op === null && pointer !== null)
  const { listens } = await daemon.deployer.view()
  await new Promise<void>((resolve) => {
    const port = Number(listens['http']?.split(':').at(-1))
    const request = get({ port, host: '127.0.0.1' }, (response) => {
      response.on('error', () => undefined).resume()
      resolve()
    })
    request.on('error', () => undefined)
  })
  await daemon.close()
  await launcher.stop()
  const output = await readFile(join(home, 'log', 'app.log'), 'utf8')
  t.ok(output.includes('asked to end'), 'stopped gracefully')
})
