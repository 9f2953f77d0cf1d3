import * as fs from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { VERSION } from '../../../lib/core/base/package-version.ts'
import { reservePort } from '../../support/ports.ts'
import { current, release2bd17c2, released } from './builds.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

/** Prints its token in two writes, and does not start with one that is to be refused. */
const app = `const { writeSync } = require('node:fs')
const { TOKEN, PORT } = process.env
writeSync(1, 'token=' + TOKEN.slice(0, 7))
setTimeout(() => {
  writeSync(1, TOKEN.slice(7) + ' end\\n')
  if (TOKEN.startsWith('refused') || process.argv[2]) process.exit(1)
  require('node:http').createServer((_, response) => response.end()).listen(PORT, '127.0.0.1')
}, 50)
`

async function release(w: Workspace, version: string, ...args: string[]): Promise<void> {
  const manifest = {
    ota: 1,
    name: 'web',
    version,
    start: ['node', 'main.cjs', ...args],
    state: { class: 'none' },
    listen: [{ name: 'http', default: '127.0.0.1:0' }],
    health: { probe: { http: 'http:/' }, interval: 0.5 },
    handover: { class: 'overlap', proxy: 'bytes', warm: 0.2, observe: 0.2, linger: 0 }
  }
  fs.mkdirSync(w.path('web'), { recursive: true })
  fs.writeFileSync(w.path('web/main.cjs'), app)
  fs.writeFileSync(w.path('web/ota.json'), JSON.stringify(manifest))
  await w.publish(current, 'release @web --plan fast --nodes 1 --alone +key')
  await w.publish(current, 'export -o @all.bundle')
  await w.node(current, 'import @all.bundle')
}

test('no value leaves a server whose launcher is of 2bd17c2', { timeout: 540_000 }, async (t) => {
  const old = await released(release2bd17c2)
  const w = new Workspace()
  t.teardown(() => w.close())
  for (const name of ['dist', 'package.json'])
    fs.cpSync(join(old.root, name), w.path(`package/${name}`), { recursive: true })
  fs.symlinkSync(join(current.root, 'node_modules'), w.path('package/node_modules'))
  await w.publish(current, `init --name compat --solo --private --memory 64MiB ${LOOPBACK} +key`)
  await w.publish(current, 'invite --slots 2 -o @fleet.invite +key')
  await w.node(old, 'join @fleet.invite --slot 0')
  w.setPolicy('node', 'off')
  fs.appendFileSync(w.path('node/ota-node.toml'), '[app]\nenvFile = "app.env"\n')
  const write = (name: string) => fs.writeFileSync(w.path('node/app.env'), `TOKEN=${name}-5d1e90c4`)
  write('ancient')
  await release(w, '1.0.0')
  const address = await w.start(w.path('package'), 'node', ['--port', String(await reservePort())])
  await w.settled('node', { 'running.label': '1.0.0' })
  const reload = async (name: string, expected: Record<string, unknown> = {}): Promise<void> => {
    const starts = w.events('node', 'ready').length
    write(name)
    w.reload('node')
    await w.until('the next daemon', () => w.events('node', 'ready').length > starts)
    await w.settled('node', { 'machine.settings.state': 'applied', ...expected })
  }
  await reload('earlier')

  fs.renameSync(w.path('package/dist'), w.path('package/replaced'))
  fs.symlinkSync(join(current.root, 'dist'), w.path('package/dist'))
  await reload('refused', { daemon: VERSION, 'machine.settings.state': 'failed' })
  await reload('replaced')
  await release(w, '2.0.0', 'crash')
  await w.settled('node', { 'failures.0.exitCode': 1 })

  const node = String(at(await w.control('node', '/status'), 'node'))
  const ask = async (command: string) =>
    JSON.stringify(await w.publish(current, `${command} ${node} --peers ${address} +key`, [0, 20]))
  const why = await ask('why')
  await reload('current')
  const logs = await ask('logs')
  t.ok(/ancient[^]*refused[^]*replaced/.test(w.read('node/log/app.log')), 'the local log has them')
  t.ok(logs.split('token=*** end').length > 3 && logs.includes('earlier output is not sent'), logs)
  t.ok(why.includes('token=*** end'), why)
  t.absent(/-5d1e90c4/.test(logs + why + (await ask('why'))))
})
