// Commands find the home of an installed service.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { installedServices } from '../../../../lib/daemon/systemd/installed-services.ts'
import { runNodeCli } from '../../../support/cli/node-cli.ts'

/** Installs a service for each name under a new root, with its name as the app's output. */
async function machine(t: TestContext, ...names: readonly string[]) {
  const root = await t.tmp()
  const folder = join(root, 'etc/systemd/system')
  const homeOf = (name: string): string => join(root, `50% "$${name}"`)
  for (const name of names) {
    const home = homeOf(name)
    await runNodeCli(['join', 'y'.repeat(52), '--home', home])
    await runNodeCli(['install', '--home', home, '--name', name, '--root', root])
    mkdirSync(join(home, 'log'))
    writeFileSync(join(home, 'log/app.log'), `${name}\n`)
  }
  const env = { XDG_STATE_HOME: root, XDG_CONFIG_HOME: root }
  const run = async (line: string) =>
    await runNodeCli(line.split(' '), env, async () => await installedServices(folder))
  return { root, folder, homeOf, run }
}

test('the only service is used, except to start a node', async (t) => {
  const { run, root } = await machine(t, 'web')
  t.is((await run('logs')).stdout, 'web\n')
  const status = await run('status')
  t.ok(status.exit === 75 && status.stderr.includes('systemctl start ota-node@web'), status.stderr)
  t.ok((await run('run --dry-run')).stderr.includes('no network is configured'))
  t.is((await run(`logs --home ${root}`)).stdout, '')
})

test('several services are listed, and one is chosen by name', async (t) => {
  const { run, homeOf } = await machine(t, 'web', 'worker')
  const { exit, stderr } = await run('hold')
  t.is(exit, 2)
  t.ok(stderr.includes(`  worker  ${homeOf('worker')}\n`) && stderr.includes('--service web'))
  t.is((await run('logs --service worker')).stdout, 'worker\n')
  t.is((await run('--service web logs')).stdout, 'web\n')
  t.ok((await run('gc --service web')).stderr.includes('ota-node status --service web'))
  t.ok((await run('logs --service db')).stderr.includes('no service "db"'))
  t.is((await run('logs --service web --home x')).exit, 2)
  t.is((await run('version')).exit, 0)
})

test('status shows every service, also after one that is down', async (t) => {
  const { run } = await machine(t, 'web', 'worker')
  const { exit, stdout } = await run('status')
  t.is(exit, 75)
  t.ok(
    /^service web .*start ota-node@web.*\nservice worker .*start ota-node@worker/s.test(stdout),
    stdout
  )
})

test('logs --process prints the lines of one process', async (t) => {
  const { run, homeOf } = await machine(t, 'web')
  writeFileSync(join(homeOf('web'), 'log/app.log'), 'mail.1 | a\nGET /\nmail.2 | b\nbeat.1 | c\n')
  t.is((await run('logs --process mail -n 1')).stdout, 'mail.2 | b\n')
  t.is((await run('logs --process web')).stdout, 'GET /\n')
  t.ok((await run('logs --process mial')).stderr.includes('no output of process "mial"'))
})

test('an existing default home is still preferred', async (t) => {
  const { run, root } = await machine(t, 'web')
  mkdirSync(join(root, 'upswell/node/log'), { recursive: true })
  writeFileSync(join(root, 'upswell/node/log/app.log'), 'default\n')
  const { stdout, stderr } = await run('logs')
  t.is(stdout, 'default\n')
  t.ok(stderr.includes('--service web'))
})

test('a drop-in can move the home', async (t) => {
  const { folder } = await machine(t, 'web')
  mkdirSync(join(folder, 'ota-node@web.service.d'))
  const text = '[Service]\nExecStart=\nExecStart=ota-node run \\\n --home=/srv/w --config /etc/w\n'
  writeFileSync(join(folder, 'ota-node@web.service.d/override.conf'), text)
  t.alike(await installedServices(folder), [{ name: 'web', home: '/srv/w', config: '/etc/w' }])
})

test('updating the unit of an earlier version keeps its JSON log', async (t) => {
  const { root, folder, homeOf } = await machine(t, 'web')
  const path = join(folder, 'ota-node@web.service')
  const json = readFileSync(path, 'utf8').replace('Environment=OTA_NODE_LOG=journal\n', '')
  writeFileSync(path, json.replace('Type=notify', 'Type=exec'))
  t.is((await runNodeCli(['install', '--home', homeOf('web'), '--root', root])).exit, 0)
  t.is(readFileSync(path, 'utf8'), json)
})
