/** Processes with fixed ports, each in a network namespace, under a real launcher. */
import { execFileSync } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { networkInterfaces } from 'node:os'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import {
  hostAddress,
  nameServerAddress,
  proxyAddress
} from '../../../../lib/core/base/container-addresses.ts'
import { DirectDialDht } from '../../../../lib/net/gossip/discovery/dht-node.ts'
import { NetworkNamespace } from '../../../../lib/host/launcher/process/network.ts'
import { encodeDnsAnswer, parseDnsQuery } from '../../../../lib/host/sandbox/egress/resolver.ts'
import { listPids, readProc } from '../../../../lib/host/system/proc.ts'
import { httpGet, startLoad } from '../../../support/host/http-load.ts'
import { openRig, type LauncherRig } from '../../../support/host/launcher-rig.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'
import { until } from '../../../support/wait.ts'

const skip = !enterOwnNetwork(['ip', 'slirp4netns'])
// As under systemd with a separate /tmp.
if (!skip) execFileSync('mount', ['--bind', '--make-shared', '/tmp', '/tmp'])
const [one, two] = ['1'.repeat(52), '2'.repeat(52)]

/** Answers on port 80 with the value of an expression. */
const serving = (answer: string): string =>
  `require('http').createServer(async (q, r) => r.end(${answer})).listen(80, '0.0.0.0')`

async function open(t: TestContext, how: 'relay' | 'hold' = 'relay'): Promise<LauncherRig> {
  const rig = await openRig(t)
  await rig.client.request('listen', { name: 'http', addr: '127.0.0.1:0', how })
  return rig
}

async function spawn(rig: LauncherRig, slot: 'a' | 'b', code: string, hold = false): Promise<void> {
  const release = slot === 'a' ? one : two
  const cwd = rig.home.tree(release)
  mkdirSync(cwd, { recursive: true })
  const program = {
    argv: [process.execPath, '-e', code],
    env: { PATH: process.env['PATH'] ?? '' },
    cwd
  }
  const run = {
    release,
    gen: '0-1',
    ...program,
    ports: ['http'],
    containerPorts: { http: 80 },
    signal: 'SIGTERM' as const,
    hold
  }
  await rig.client.request('spawn', { slot, run, restart: true })
}

async function dial(rig: LauncherRig, slot: 'a' | 'b'): Promise<string> {
  const socket = connect(80, (await rig.view()).slots[slot]?.host ?? '127.0.0.1')
  return await once(socket, 'connect')
    .then(
      () => 'open',
      (error: NodeJS.ErrnoException) => String(error.code)
    )
    .finally(() => socket.destroy())
}

async function untilOpen(rig: LauncherRig, slot: 'a' | 'b'): Promise<void> {
  await until(async () => (await dial(rig, slot)) === 'open')
}

const links = (pid: number | 'self'): string => readProc(`${pid}/net/dev`).replace(/:.*/g, '')

/** The helpers that run in this network namespace. */
function helpers(): readonly number[] {
  return listPids().filter(
    (pid) => readProc(`${pid}/comm`) === 'slirp4netns\n' && links(pid) === links('self')
  )
}

async function untilClean(): Promise<void> {
  await until(() => Object.keys(networkInterfaces()).join() === 'lo')
}

for (const how of ['relay', 'hold'] as const) {
  test(`two versions on port 80 hand over without a lost request: ${how}`, { skip }, async (t) => {
    const rig = await open(t, how)
    await spawn(rig, 'a', serving('"one " + q.socket.remoteAddress'), how === 'hold')
    await untilOpen(rig, 'a')
    await rig.client.request('route', { slot: 'a' })
    const load = startLoad(await rig.port(), 20, false)
    await load.answered(`one ${proxyAddress}`)
    await spawn(rig, 'b', serving('"two " + process.env.PORT'), how === 'hold')
    await untilOpen(rig, 'b')
    await rig.client.request('route', { slot: 'b' })
    const drain = { lingerMs: 100, drainMaxMs: 20_000 }
    await rig.client.request('end', { slot: 'a', drain, graceMs: 5_000 })
    await load.answered('two 80')
    await until(() => Object.keys(networkInterfaces()).length === 2)
    await load.stop()
    t.is(load.lost(), 0)
    await rig.close()
    await untilClean()
  })
}

test('the port refuses connections until the app listens', { skip }, async (t) => {
  const rig = await open(t)
  await spawn(rig, 'a', 'setInterval(() => {}, 1e6)')
  t.is(await dial(rig, 'a'), 'ECONNREFUSED')
})

test(
  "the app reaches the host's resolver, its loopback and other addresses",
  { skip },
  async (t) => {
    const resolvConf = join(await t.tmp(), 'resolv.conf')
    writeFileSync(resolvConf, 'nameserver 127.0.0.53\n')
    execFileSync('mount', ['--bind', resolvConf, '/etc/resolv.conf'])
    t.teardown(() => void execFileSync('umount', ['/etc/resolv.conf']), { order: -1 })
    execFileSync('ip', ['address', 'add', '192.0.2.7/32', 'dev', 'lo'])
    const resolver = createSocket('udp4').bind(53, '127.0.0.53')
    t.teardown(() => void resolver.close())
    resolver.on('message', (query, { port, address }) => {
      const question = parseDnsQuery(query)
      if (question) resolver.send(encodeDnsAnswer(question, '192.0.2.7'), port, address)
    })
    for (const host of ['127.0.0.1', '192.0.2.7']) {
      const database = createServer((_, response) => response.end(host)).listen(5432, host)
      t.teardown(() => database.close().closeAllConnections())
    }
    const rig = await open(t)
    const prelude = `const dns = require('dns').promises; dns.setServers(['${nameServerAddress}'])
    const get = async (host) => (await fetch('http://' + host + ':5432')).text();`
    const answer = `await get('${hostAddress}') + ' ' + await get(await dns.resolve4('db.test'))`
    await spawn(rig, 'a', prelude + serving(answer))
    await rig.client.request('route', { slot: 'a' })
    t.is(await httpGet(await rig.port()), '127.0.0.1 192.0.2.7')
  }
)

test('an app that loses its network restarts, and kill -9 leaves nothing', { skip }, async (t) => {
  await untilClean()
  const rig = await open(t)
  await spawn(rig, 'a', serving('String(process.pid)'))
  await rig.client.request('route', { slot: 'a' })
  const first = await httpGet(await rig.port())
  t.is(helpers().length, 1)
  process.kill(Number(helpers()[0]), 'SIGKILL')
  await until(async () => ![null, Number(first)].includes((await rig.view()).slots.a?.pid ?? null))
  const second = Number(await httpGet(await rig.port()))
  t.not(second, Number(first))
  const orphans = readFileSync(
    `/proc/${rig.launcher.pid}/task/${rig.launcher.pid}/children`,
    'utf8'
  )
  const [helper] = helpers()
  t.teardown(() => {
    for (const pid of orphans.trim().split(' ')) {
      if (readProc(`${pid}/comm`) === 'node\n') process.kill(Number(pid), 'SIGKILL')
    }
  })
  rig.launcher.kill('SIGKILL')
  await untilClean()
  await until(() => readProc(`${helper}/cmdline`) === '')
})

test('an address in use is skipped, and a failure is explained', { skip }, async (t) => {
  const picks = [5, 5, 6]
  const created = [
    await NetworkNamespace.create(undefined, () => Number(picks.shift())),
    await NetworkNamespace.create(undefined, () => Number(picks.shift()))
  ]
  t.teardown(() => created.forEach((item) => typeof item === 'string' || item.close()))
  t.alike(
    created.map((item) => (typeof item === 'string' ? item : item.host)),
    ['169.254.64.5', '169.254.64.6']
  )
  const dht = new DirectDialDht({ bootstrap: [] })
  t.teardown(() => dht.destroy())
  const addresses = [proxyAddress, '127.0.0.1'].map((host) => ({ host, port: 1 }))
  t.alike(await dht.validateLocalAddresses(addresses), addresses.slice(1), 'not offered to peers')
  execFileSync('mount', ['--bind', '/dev/null', '/dev/net/tun'])
  t.teardown(() => void execFileSync('umount', ['/dev/net/tun']))
  const failure = await NetworkNamespace.create()
  t.ok(typeof failure === 'string' && failure.includes('TUNSETIFF'))
})
