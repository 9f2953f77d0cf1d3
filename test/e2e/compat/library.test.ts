// The manual's way to publish a program, with a seeder service, a proxy, and the library of 710d1f89.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'
import test, { type TestContext } from 'brittle'
import { noop } from '../../../lib/core/base/noop.ts'
import { reservePort } from '../../support/ports.ts'
import { current, modulePath, release710d1f8, released, type Build } from './builds.ts'
import { at, LOOPBACK, Workspace } from './workspace.ts'

/** Runs the command of the unit that `setup --seed` would install. Returns its two addresses. */
async function startSeeder(t: TestContext, w: Workspace, network: string): Promise<string[]> {
  const flags = `--seed --dry-run --home ${w.path('seeder')} ${LOOPBACK} --tcp ${await reservePort()}`
  const [command, args] = [process.execPath, [join(current.root, 'dist/bin/ota-node.js')]]
  const words = `setup ${network} ${flags}`.split(' ')
  const { stdout } = await promisify(execFile)(command, [...args, ...words])
  mkdirSync(w.path('seeder'))
  writeFileSync(w.path('seeder/ota-node.toml'), stdout.split('# /etc/systemd')[0] ?? '')
  const [program = '', ...rest] = /^ExecStart=(.*)$/m.exec(stdout)?.[1]?.split(' ') ?? []
  const seeder = spawn(program, rest, { stdio: ['ignore', 'pipe', 'ignore'] })
  t.teardown(async () => void (seeder.kill() && (await once(seeder, 'close'))), { order: -1 })
  const [line] = (await once(seeder.stdout, 'data')) as unknown[]
  return /^seeding at (\S+) and (\S+)/.exec(String(line))?.slice(1) ?? []
}

/** Forwards every CONNECT request to one port on loopback. */
async function startProxy(t: TestContext, port: number): Promise<string> {
  const server = createServer().on('connect', (_, client) => {
    const upstream = connect(port, '127.0.0.1').on('error', noop)
    client.write('HTTP/1.1 200 OK\r\n\r\n')
    client.on('error', noop).pipe(upstream).pipe(client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void server.close())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** One run of a program. Returns the version that ran and the result of its check. */
async function runProgram({ root }: Build, options: object, env = {}): Promise<string> {
  const entry = pathToFileURL(join(root, 'dist/lib', `${modulePath(root, 'updater/index')}.js`))
  const source = `import { openUpdater } from '${entry.href}'
    const updater = await openUpdater(${JSON.stringify(options)})
    await updater.confirm()
    console.log(updater.current.label, (await updater.update()).status)
    await updater.close()`
  const args = ['--input-type=module', '-e', source]
  return (await promisify(execFile)(process.execPath, args, { env })).stdout.trim()
}

test('old and new libraries follow a published program', { timeout: 540_000 }, async (t) => {
  const w = new Workspace()
  t.teardown(() => w.close())
  const old = await released(release710d1f8)
  await w.publish(current, 'init --name myapp --solo --open --memory 64MiB +key')
  const network = String(at(await w.publish(current, 'join'), '0.data.join'))
  const [udp = '', tcp = ''] = await startSeeder(t, w, network)
  const online = `${LOOPBACK} --peers ${udp}`
  const release = async (version: string, plan = 'auto'): Promise<void> => {
    mkdirSync(w.path('app'), { recursive: true })
    writeFileSync(w.path('app/ota.json'), JSON.stringify({ ota: 1, name: 'myapp', version }))
    await w.publish(current, `release @app --plan ${plan} --seeds 1 ${online} +key`)
  }
  const shared = { network, bootstrap: [], host: '127.0.0.1', background: false, timeoutMs: 90_000 }
  const HTTPS_PROXY = await startProxy(t, Number(/:(\d+)#/.exec(tcp)?.[1]))
  const behindProxy = { folder: w.path('new'), peers: [tcp.replace('127.0.0.1', 'seeder.test')] }
  const runNew = () => runProgram(current, { ...shared, ...behindProxy }, { HTTPS_PROXY })
  const runOld = (build = old) =>
    runProgram(build, { ...shared, folder: w.path('old'), peers: [udp] })

  // The old library waits for the first bake even after a widen.
  writeFileSync(w.path('plan.json'), JSON.stringify({ bake: ['1s', '1d'] }))
  await release('1.0.1')
  t.alike(await Promise.all([runNew(), runOld()]), ['1.0.1 up-to-date', '1.0.1 up-to-date'])
  await release('1.0.2', '@plan.json')
  t.is(await runNew(), '1.0.1 available')
  t.is(await runNew(), '1.0.2 up-to-date')
  const status = JSON.stringify(await w.publish(current, `status ${online}`))
  t.ok(/1\.0\.2 is [a-z ]+ and runs on 1 of \d node/.test(status), 'although none is online')
  t.ok(status.includes('"reach":"40.0 %"'), 'the plan has become intermittent')

  await w.publish(current, `widen 1.0.2 --all -o @widen.req ${online} +key`)
  await w.until('the old library updates', async () => (await runOld()).startsWith('1.0.2'))
  t.is(await runOld(current), '1.0.2 up-to-date', 'its folder opens in this version')
  t.is(await runOld(), '1.0.2 up-to-date', 'and again in the old one')
})
