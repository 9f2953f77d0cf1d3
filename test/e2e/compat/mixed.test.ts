import { cpSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { runningPid } from '../../../lib/host/launcher/process/pid-files.ts'
import { addressesInInvite } from '../../../lib/net/replica/invite-addresses.ts'
import {
  current,
  lastRelease,
  release253e776,
  release710d1f8,
  released,
  releaseB684761
} from './builds.ts'
import { writeData } from './features.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

test('an old node joins with an invite that carries addresses', async (t) => {
  const old = await released(release253e776)
  const w = new Workspace()
  t.teardown(() => w.close())
  await w.publish(current, `init --name a --solo --memory 64MiB ${LOOPBACK} --port 4000 +key`)
  await w.publish(current, 'invite --slots 2 -o @a.invite +key')
  t.is(addressesInInvite(w.read('a.invite'))?.peers.length, 1)
  await w.release(current, 1)
  const joined = await w.node(old, 'join @a.invite --slot 1')
  t.is(at(joined.at(-1), 'data.slot'), 1)
  await w.node(old, 'import @r1.bundle')
  await t.execution(w.node(old, 'verify @a.invite'))
})

test('710d1f8 runs with an invite that names a TCP peer', async (t) => {
  const old = await released(release710d1f8)
  const w = new Workspace()
  t.teardown(() => w.close())
  await w.publish(current, `init --name a --solo --memory 64MiB ${LOOPBACK} +key`)
  const peer = `tcp://127.0.0.1:1#${'ab'.repeat(32)}`
  await w.publish(current, `invite --slots 2 -o @a.invite --peers ${peer} +key`)
  await w.node(current, 'join @a.invite --home @old')
  t.ok(await w.start(old.root, 'old'), 'its daemon starts')
})

test(
  'a node of 0.2.0 gets a release, keeps its app beside one that it cannot run, and is named',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(releaseB684761)
    const w = new Workspace()
    t.teardown(() => w.close())
    await w.init(current)
    writeData(w, 'site', 1)
    await w.publish(current, 'release @site-files --plan fast --alone +key')
    await w.publish(current, 'export -o @1.bundle')
    await w.node(old, 'join @fleet.invite --slot 0')
    await w.node(old, 'import @1.bundle')
    const peers = `${LOOPBACK} --peers ${await w.start(old.root, 'node', ['--name', 'legacy'])}`
    await w.settled('node', { 'running.label': 'site-1' })

    writeData(w, 'site', 2)
    const manifest = JSON.parse(w.read('site-files/ota.json')) as object
    const requires = { daemon: '0.33' }
    writeFileSync(w.path('site-files/ota.json'), JSON.stringify({ ...manifest, requires }))
    await w.until('the review names the node', async () => {
      const lines = await w.publish(current, `release @site-files --dry-run ${peers}`)
      return JSON.stringify(lines).includes('older than 0.34.0 on 1 node: legacy')
    })
    await w.publish(current, 'release @site-files --plan fast --alone +key')
    await w.publish(current, 'export -o @2.bundle')
    await w.node(old, 'import @2.bundle')
    await w.until('it asks for an upgrade', async () =>
      JSON.stringify(await w.control('node', '/why')).includes('requires daemon')
    )
    t.is(w.read('node/data/index.html'), 'site-1')
  }
)

test(
  'a node of the last release and a new daemon under its launcher roll out releases together',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(lastRelease)
    const w = new Workspace()
    t.teardown(() => w.close())
    for (const name of ['dist', 'package.json']) {
      cpSync(join(old.root, name), w.path(`package/${name}`), { recursive: true })
    }
    symlinkSync(join(current.root, 'node_modules'), w.path('package/node_modules'))
    await w.init(old)
    const health = { probe: { http: 'http:/healthz' }, interval: 2, badFor: 20 }
    await w.release(old, 1, { health })
    const homes = ['old', 'new']
    for (const [slot, home] of homes.entries()) {
      await w.node(old, `join @fleet.invite --slot ${slot} --home @${home}`)
      w.setPolicy(home, 'off')
      await w.node(old, `import @r1.bundle --home @${home}`)
    }
    await w.start(w.path('package'), 'new', ['--peers', await w.start(old.root, 'old')])
    for (const home of homes) {
      await w.settled(home, { 'running.label': '1.0.0' })
      await w.app(home, '/1', home)
    }

    // Upgrade the package in place. The running launcher starts its next daemon from the new files.
    const pidOf = (name: string): number | null => runningPid(w.path('new/run/pids'), name)
    const [app, daemon] = [pidOf('a'), pidOf('daemon')]
    if (app === null || daemon === null) throw new Error('the pid files are unreadable')
    renameSync(w.path('package/dist'), w.path('package/replaced'))
    symlinkSync(join(current.root, 'dist'), w.path('package/dist'))
    process.kill(daemon, 'SIGKILL')
    await w.until('the new daemon is ready', () => w.events('new', 'ready').length === 2)
    await w.settled('new', { peers: 1 })
    t.is(pidOf('a'), app, 'the new daemon adopts the running app')

    // Each node gets one release only from the other.
    // With `hold`, the old launcher starts the new proxy.
    const handover = { class: 'exclusive', proxy: 'hold', warm: 0.5, observe: 0.5, linger: 0.2 }
    const settings = { health, handover, shadow: { policy: 'off' } }
    for (const [n, publisher, entry] of [
      [2, current, 'new'],
      [3, old, 'old']
    ] as const) {
      await w.release(publisher, n, settings)
      await w.node(old, `import @r${n}.bundle --home @${entry}`)
      for (const home of homes) {
        await w.settled(home, { 'running.label': `${n}.0.0` })
        await w.completed(home)
        t.is(await w.app(home, '/1'), home, `the ${home} node runs ${n}.0.0 with its data`)
      }
    }
    t.is(at(await w.node(old, 'status --home @new'), '0.data.running.label'), '3.0.0', 'old client')
    await assertHalts(t, w, settings)

    await w.stop('old')
    await w.start(current.root, 'old')
    await w.settled('old', { 'app.health': 'well' })
    t.absent(w.read('old/run/app.json').includes('0.0.0.0/0'), 'it does not trust every proxy')
  }
)

/** Each node in turn fails a release, which the other must then not try. A fix reaches both. */
async function assertHalts(t: TestContext, w: Workspace, settings: object): Promise<void> {
  const publish = async (n: number, entry: string, changes = {}): Promise<unknown> => {
    await w.release(current, n, { ...settings, ...changes })
    await w.node(current, `import @r${n}.bundle --home @${entry}`)
    const log = await w.publish(current, 'log')
    return at(
      log.find((line) => String(at(line, 'data.text')).includes(`${n}.0.0`)),
      'data.id'
    )
  }
  const logged = (home: string, event: string, release: unknown, field: string): unknown[] =>
    w
      .events(home, event)
      .flatMap((line) => (at(line, 'release') === release ? at(line, field) : []))
  const failures = []
  for (const [n, canary, other] of [
    [4, 'old', 'new'],
    [5, 'new', 'old']
  ] as const) {
    // The hold decides which node goes first.
    await w.node(current, `hold --reason test --home @${other}`)
    const bad = await publish(n, other, { start: ['node', '-e', 'process.exit(1)'] })
    await w.until(`both nodes halt ${n}.0.0`, () =>
      [canary, other].every((home) => logged(home, 'rollout', bad, 'phase').includes('halted'))
    )
    await w.node(current, `unhold --home @${other}`)
    await w.until(`the halt keeps ${other} from ${n}.0.0`, async () =>
      JSON.stringify(await w.node(current, `why ${n}.0.0 --home @${other}`)).includes('halted')
    )
    for (const home of [canary, other]) {
      await w.settled(home, { 'running.label': '3.0.0', 'app.health': 'well' })
      t.is(await w.app(home, '/1'), home, `the ${home} node still serves after ${n}.0.0`)
    }
    failures.push({ bad, canary, other })
  }
  await publish(6, 'old')
  for (const home of ['old', 'new']) {
    await w.settled(home, { 'running.label': '6.0.0' })
    await w.completed(home)
  }
  for (const { bad, canary, other } of failures) {
    t.ok(logged(canary, 'report', bad, 'result').includes('failed'), `the ${canary} node failed it`)
    t.absent(logged(other, 'report', bad, 'result').includes('failed'), `the ${other} did not try`)
  }
  for (const home of ['old', 'new']) t.alike(w.events(home, 'gossip-reject'), [])
}
