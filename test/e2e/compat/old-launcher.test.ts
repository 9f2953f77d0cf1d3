import { cpSync, renameSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { oldLauncherWarning } from '../../../lib/host/launcher/client.ts'
import { current, release710d1f8, released } from './builds.ts'
import { at, Workspace } from './workspace.ts'

test(
  'under a launcher of 0.10.0 the app runs on, and a release waits for the restart that status asks for',
  { timeout: 540_000 },
  async (t) => {
    const old = await released(release710d1f8)
    const w = new Workspace()
    t.teardown(() => w.close())
    for (const name of ['dist', 'package.json']) {
      cpSync(join(old.root, name), w.path(`package/${name}`), { recursive: true })
    }
    symlinkSync(join(current.root, 'node_modules'), w.path('package/node_modules'))
    await w.init(current)
    const health = { probe: { http: 'http:/healthz' }, interval: 2, badFor: 20 }
    await w.release(current, 1, { health, requires: { daemon: '0.10' } })
    await w.node(old, 'join @fleet.invite --slot 0')
    w.setPolicy('node', 'off')
    await w.node(old, 'import @r1.bundle')
    await w.start(w.path('package'), 'node')
    await w.settled('node', { 'running.label': '1.0.0' })
    const status = async (path: string) => at(await w.control('node', '/status'), path)
    const asksForRestart = async () =>
      JSON.stringify(await status('machine')).includes(oldLauncherWarning)
    const pid = await status('app.pid')

    renameSync(w.path('package/dist'), w.path('package/replaced'))
    symlinkSync(join(current.root, 'dist'), w.path('package/dist'))
    w.reload('node')
    await w.settled('node', { daemon: VERSION, 'app.pid': pid, 'app.health': 'well' })
    t.ok(await asksForRestart())

    await w.release(current, 2, { health })
    await w.node(current, 'import @r2.bundle')
    await w.settled('node', { 'quarantine.0.why': 'host', 'app.pid': pid })
    t.is(w.events('node', 'ready').length, 2, 'no daemon has died')

    await w.stop('node')
    await w.start(current.root, 'node')
    // It is retried at once, but the plan may have given the first turn to another node.
    await w.until('the retry', () =>
      w.events('node', 'edge').some((edge) => at(edge, 'state') === 'waiting')
    )
    await w.node(current, 'apply --now', [0, 4])
    await w.settled('node', { 'running.label': '2.0.0', 'app.health': 'well' })
    t.absent(await asksForRestart())
  }
)
