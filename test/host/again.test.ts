// What a start after the first one does: with another configuration, without a daemon, and an end
// that has to fit into the time that a service manager gives.
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { get } from 'node:http'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { noLocalApp, type LocalApp } from '../../lib/host/app/runspec.ts'
import type { LaunchConfig } from '../../lib/host/launcher/config.ts'
import { Launcher } from '../../lib/host/launcher/main.ts'
import { livingPid } from '../../lib/host/launcher/pids.ts'
import { Conductor, releases } from './conductor.ts'
import { ask } from './load.ts'
import { later, makeTree } from './rig.ts'

const idle = [process.execPath, '-e', 'setInterval(() => {}, 60000)']
const plain: LocalApp = { ...noLocalApp, shadow: 'off', phoneHome: 'off' }
const patient = { timeout: 180_000 }

async function newHome(t: TestContext): Promise<string> {
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  return path
}

async function launch(
  t: TestContext,
  home: string,
  how: Partial<LaunchConfig> = {}
): Promise<Launcher> {
  const given = { home, daemon: idle, output: 'ignore', ...how } as const
  const launcher = new Launcher(given, () => undefined)
  await launcher.start()
  t.teardown(async () => await launcher.stop(), { order: 10 })
  return launcher
}

async function lead(t: TestContext, home: string, local = plain): Promise<Conductor> {
  const conductor = await Conductor.open(home, { local })
  t.teardown(async () => await conductor.close(), { order: 1 })
  return conductor
}

async function install(conductor: Conductor): Promise<void> {
  await conductor.upgrade('good')
  await conductor.until(({ op, pointer }) => op === null && pointer !== null)
}

/** What the app answers once it is well. */
async function answer(conductor: Conductor): Promise<string> {
  await conductor.until(({ slots, live, routed }) => {
    return routed === live && slots[live]?.status === 'healthy'
  })
  await conductor.machine.idle()
  const { listens } = await conductor.machine.view()
  return await ask(Number(listens['http']?.split(':').at(-1)))
}

test('a changed configuration counts from the next start of the app', patient, async (t) => {
  const home = await newHome(t)
  const first = { launcher: await launch(t, home), conductor: await lead(t, home) }
  await install(first.conductor)
  t.is(await answer(first.conductor), 'good')
  await first.conductor.close()

  const mine = { ...plain, command: ['node', 'server.js', '${PORT}', 'mine'] }
  const again = await lead(t, home, mine)
  t.is(await answer(again), 'good', 'what runs goes on as it was started')
  await again.close()
  await first.launcher.stop()

  const second = { launcher: await launch(t, home), conductor: await lead(t, home, mine) }
  t.is(await answer(second.conductor), 'mine')
  t.is(second.conductor.machine.configFault, null)
  await second.conductor.close()
  await second.launcher.stop()

  await launch(t, home)
  const wrong = await lead(t, home, { ...plain, command: ['./nowhere'] })
  t.is(await answer(wrong), 'mine', 'a program that is not there keeps no app from starting')
  t.is(wrong.machine.configFault, '[app] command: there is no program "./nowhere"')
})

test('an app starts also where no daemon comes to lead it', patient, async (t) => {
  const home = await newHome(t)
  const [before, first] = [await launch(t, home), await lead(t, home)]
  await install(first)
  const kept = join(home, 'run', 'app.json')
  while (!(await readFile(kept, 'utf8').catch(() => '')).includes(releases.good)) await later(20)
  await first.close()
  await before.stop()

  // 1: it fails; 2: it says that no restart can help, and the launcher would end with it.
  for (const code of [1, 2]) {
    const daemon = [process.execPath, '-e', `process.exit(${code})`]
    const launcher = await launch(t, home, { daemon, backoff: { leastMs: 20, mostMs: 100 } })
    const pids = join(home, 'run', 'pids')
    while (livingPid(pids, 'a') === null) await later(20)
    const pid = livingPid(pids, 'a')
    const late = await lead(t, home)
    t.is(await answer(late), 'good', `daemons end with ${code}`)
    const { slots } = await late.machine.view()
    t.is(slots.a?.pid, pid, 'a daemon that comes after all takes over what runs')
    await late.close()
    await launcher.stop()
  }
})

test('a home on which nothing was ever kept alive ends with its daemon', patient, async (t) => {
  const daemon = [process.execPath, '-e', 'process.exit(2)']
  const launcher = await launch(t, await newHome(t), { daemon })
  t.is(await launcher.ended, 2)
})

const waits = `
const server = require('node:http').createServer((request, response) => {
  if (request.url === '/healthz') response.end('ok')
  else response.write('for ever')
})
server.listen(Number(process.argv[2]), '127.0.0.1')
process.on('SIGTERM', () => console.log('asked to end') || process.exit(0))
`

test('an app with long connections is asked to end before its time is over', patient, async (t) => {
  const home = await newHome(t)
  const folder = join(await t.tmp(), 'waits')
  await makeTree(folder, 'good', { handover: { drainMax: 3_600 } })
  await writeFile(join(folder, 'server.js'), waits)
  const release = 'y'.repeat(52)
  const launcher = await launch(t, home, { stopMs: 10_000 })
  const laid = new Map([[release, { folder, kind: 'code' } as const]])
  const conductor = await Conductor.open(home, { laid })
  t.teardown(async () => await conductor.close(), { order: 1 })
  await conductor.upgradeTo(release)
  await conductor.until(({ op, pointer }) => op === null && pointer !== null)
  const { listens } = await conductor.machine.view()
  await new Promise<void>((resolve) => {
    const port = Number(listens['http']?.split(':').at(-1))
    const request = get({ port, host: '127.0.0.1' }, (response) => {
      response.on('error', () => undefined).resume()
      resolve()
    })
    request.on('error', () => undefined)
  })
  await conductor.close()
  await launcher.stop()
  const said = await readFile(join(home, 'log', 'app.log'), 'utf8')
  t.ok(said.includes('asked to end'), 'not killed with its files open')
})
