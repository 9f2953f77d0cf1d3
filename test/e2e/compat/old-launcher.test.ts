// Environments that only a new launcher can pass on.
import { appendFileSync, cpSync, readFileSync, renameSync, symlinkSync } from 'node:fs'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { current, release710d1f8, released } from './builds.ts'
import { at, Workspace } from './workspace.ts'

const large = `A=${'a'.repeat(40_000)}\nB=${'b'.repeat(40_000)}\n`

test(
  'under a launcher of 710d1f8, the app keeps serving until a restart applies them',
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
    await w.release(current, 1, { health })
    await w.node(old, 'join @fleet.invite --slot 0')
    w.setPolicy('node', 'off')
    appendFileSync(w.path('node/ota-node.toml'), '[app]\nenvFile = "app.env"\n')
    writeFileSync(w.path('node/app.env'), '')
    await w.node(old, 'import @r1.bundle')
    await w.start(w.path('package'), 'node')
    await w.settled('node', { 'running.label': '1.0.0' })
    const status = async (path: string) => at(await w.control('node', '/status'), path)
    const pid = await status('app.pid')

    renameSync(w.path('package/dist'), w.path('package/replaced'))
    symlinkSync(join(current.root, 'dist'), w.path('package/dist'))
    const reload = async (text: string, expected: Record<string, unknown>): Promise<void> => {
      const starts = w.events('node', 'ready').length
      writeFileSync(w.path('node/app.env'), text)
      await w.node(current, 'config check')
      w.reload('node')
      await w.until('the next daemon', () => w.events('node', 'ready').length > starts)
      await w.settled('node', { daemon: VERSION, ...expected })
    }
    for (const [text, feature] of [
      [large, 'more than 63 KiB'],
      ['LD_SDK_KEY=1\n', 'the variable LD_SDK_KEY']
    ] as const) {
      await reload(text, { 'machine.settings.state': 'restart', 'app.pid': pid })
      t.ok(String(await status('machine.settings.fault')).includes(feature), feature)
    }

    // An exclusive handover would stop the app before the launcher refuses the next one.
    await reload('', { 'machine.settings.state': 'applied' })
    await w.release(current, 2, { health, env: { ENV: 'production' } })
    await w.node(current, 'import @r2.bundle')
    await w.settled('node', { 'quarantine.0.why': 'host', 'app.pid': pid })
    t.is(w.events('node', 'ready').length, 4, 'no daemon has died')

    await w.stop('node')
    writeFileSync(w.path('node/app.env'), large)
    await w.start(current.root, 'node')
    // It is retried at once, but the plan may have given the first turn to another node.
    await w.until('the retry', () =>
      w.events('node', 'edge').some((edge) => at(edge, 'state') === 'waiting')
    )
    await w.node(current, 'apply --now', [0, 4])
    await w.settled('node', { 'running.label': '2.0.0', 'app.health': 'well' })
    const variables = readFileSync(`/proc/${String(await status('app.pid'))}/environ`, 'utf8')
    const expected = ['ENV=production', ...large.trim().split('\n')]
    t.ok(expected.every((line) => variables.split('\0').includes(line)))
  }
)
