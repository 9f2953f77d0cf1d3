/** The example Python and shell clients of the control protocol, and socket inheritance. */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cp, writeFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeParams } from '../../../../lib/core/records/ota-json/params.ts'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { httpGet, startLoad } from '../../../support/host/http-load.ts'
import { LauncherRig, openRig } from '../../../support/host/launcher-rig.ts'
import { reservePort } from '../../../support/ports.ts'

const [v1, v2] = ['1'.repeat(52), '2'.repeat(52)]
const hasPython = spawnSync('python3', ['--version']).status === 0

async function installClient(
  rig: LauncherRig,
  release: string,
  start: readonly string[]
): Promise<void> {
  const probe = { alive: 0.1, http: undefined, expect: undefined }
  const change = { start, health: { probe, watchdog: 0 } }
  await rig.install(release, 'steady', change)
  await cp(resolve('fixtures/clients'), rig.home.tree(release), { recursive: true })
}

/** Writes a parameters file in the node's format. */
async function paramsFile(
  t: TestContext,
  values: readonly (readonly [string, string | number])[]
): Promise<string> {
  const path = join(await t.tmp(), 'params')
  await writeFile(path, encodeParams(new Map(values)))
  return path
}

test('the Python client hands over without losing a request', { skip: !hasPython }, async (t) => {
  const rig = await openRig(t)
  for (const release of [v1, v2]) {
    await installClient(rig, release, ['python3', 'python.py', release.charAt(0)])
  }
  await rig.serve('a', v1)
  const port = await rig.port()
  for (;;) if ((await httpGet(port).catch(String)) === '1') break
  const load = startLoad(port, 10)
  await rig.overlap('b', v2)
  await load.answered('2')
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
  await load.stop()
  t.is(await rig.processes.control.params('b', await paramsFile(t, [['name', 'three']])), null)
  t.is(await httpGet(port), 'three', 'a parameter is applied at run time')
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.ok((load.answers.get('2') ?? 0) > 0)
})

test('the shell client is activated, released and drained', async (t) => {
  const rig = await openRig(t)
  await installClient(rig, v1, ['sh', 'shell.sh'])
  await rig.start('a', v1)
  await rig.waitFor('healthy', 'a')
  await rig.perform({ tag: 'release', slot: 'a' })
  await rig.waitFor('released', 'a')
  await rig.perform({ tag: 'resume', slot: 'a' })
  await rig.waitFor('primary', 'a')
  const { control } = rig.processes
  t.is(await control.params('a', '/x'), 'no pause')
  t.is(await control.params('a', await paramsFile(t, [['pause', 5]])), null)
  const pid = await rig.pid('a')
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
  t.is(startTime(pid), null)
})

test('the shell and Python clients track active eras', async (t) => {
  const rig = await openRig(t)
  const starts = [['sh', 'shell.sh'], ...(hasPython ? [['python3', 'python.py']] : [])]
  for (const [index, start] of starts.entries()) {
    const release = index === 0 ? v1 : v2
    const slot = index === 0 ? 'a' : 'b'
    await installClient(rig, release, start)
    await writeFile(join(rig.home.path, 'eras'), 'active mesh-1\nannounced mesh-2\n')
    await rig.start(slot, release)
    await rig.waitFor('healthy', slot)
    await writeFile(join(rig.home.path, 'eras'), 'active mesh-1\nactive mesh-2\n')
    t.ok(await rig.processes.control.sendLine(slot, 'OTA=era-active:mesh-2'))
    for (;;) {
      const { slots } = await rig.view()
      if (slots[slot]?.word?.status.endsWith('eras= mesh-1 mesh-2') === true) break
      await sleep(20)
    }
  }
  t.pass(`${starts.length} clients`)
})

test('a new launcher stops orphans of a killed one and binds the same port', async (t) => {
  const folder = await t.tmp()
  const rig = await LauncherRig.open(folder)
  const port = await reservePort()
  const listen = [{ name: 'http', default: `127.0.0.1:${port}`, spares: 4 }]
  await rig.install(v1, 'steady', { listen })
  await rig.serve('a', v1)
  const pid = await rig.pid('a')
  await rig.disconnect()
  rig.launcher.kill('SIGKILL')
  await once(rig.launcher, 'exit')
  t.ok(startTime(pid) !== null, 'the app outlives the launcher')
  const next = await openRig(t, folder)
  t.is(startTime(pid), null, 'the orphan is stopped first')
  await next.install(v1, 'steady', { listen })
  await next.serve('a', v1)
  t.is(await next.port(), port)
  t.is(await httpGet(port), 'steady')
})

test(
  'service manager sockets are matched by name and passed to the app',
  { skip: !hasPython },
  async (t) => {
    const folder = await t.tmp()
    // A socket-activating parent: binds, listens, and becomes the launcher.
    const parent = `
import os, socket, sys
s = socket.socket(); s.bind(("127.0.0.1", 0)); s.listen(64)
os.dup2(s.fileno(), 3); os.set_inheritable(3, True)
os.environ.update(LISTEN_FDS="1", LISTEN_FDNAMES="http", LISTEN_PID=str(os.getpid()))
print(s.getsockname()[1], file=open(sys.argv[1], "w"), flush=True)
os.execv(sys.argv[2], sys.argv[2:])
`
    const portFile = join(folder, 'port')
    const rig = await LauncherRig.open(folder, ['python3', '-c', parent, portFile])
    t.teardown(async () => await rig.close())
    await rig.install(v1, 'steady')
    await rig.serve('a', v1)
    const { stdout } = spawnSync('cat', [portFile], { encoding: 'utf8' })
    t.is(await rig.port(), Number(stdout), 'the inherited socket overrides the address')
    t.is(await httpGet(Number(stdout)), 'steady')
  }
)
