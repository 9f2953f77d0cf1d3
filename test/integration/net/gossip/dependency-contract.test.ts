// The private members of dependencies that gossip overrides or uses. A rename would disable an
// override without an error, so each must exist, and the dependency itself must still use it.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import SecretStream from '@hyperswarm/secret-stream'
import test, { type TestContext } from 'brittle'
import HyperDHT from 'hyperdht'
import Hyperswarm from 'hyperswarm'
import { DelayingSwarm } from '../../../../lib/net/gossip/discovery/delaying-swarm.ts'
import { DirectDialDht, RendezvousDht } from '../../../../lib/net/gossip/discovery/dht-node.ts'
import { NoiseStream } from '../../../../lib/net/gossip/tcp/noise-stream.ts'
import { pairOf } from '../../../support/net/test-network.ts'
import { repoRoot } from '../../../support/paths.ts'
import { waitFor } from '../../../support/wait.ts'

/** Each member's path and type. A function's type has the number of its required parameters. */
const members = {
  dht: {
    _natAdd: 'function/2',
    _onrequest: 'function/2',
    _onwakeup: 'function/0',
    _pingSome: 'function/0',
    _updateNetworkState: 'function/0',
    _randomPunchLimit: 'number',
    _randomPunchInterval: 'number',
    '_router.get': 'function/1',
    '_router.set': 'function/2',
    'io._binding': 'object',
    'io._drain': 'function/0',
    'io._drainInterval': 'object',
    'io._secrets': 'object',
    'io._pending.length': 'number',
    'io.congestion._total': 'number',
    'io.congestion.send': 'function/0',
    'io.token': 'function/2',
    'io.table.closest': 'function/2',
    'io.networkInterfaces.destroy': 'function/0',
    'bootstrapNodes.push': 'function/1',
    'listening.size': 'number',
    onrequest: 'function/1',
    refresh: 'function/0',
    validateLocalAddresses: 'function/1'
  },
  server: { '_announcer._refreshing': 'boolean', relayAddresses: 'object', target: 'object' },
  swarm: {
    _connect: 'function/2',
    _flushMaybe: 'function/1',
    _handlePeer: 'function/2',
    _maybeDeletePeer: 'function/1',
    _shouldRequeue: 'function/1',
    '_timer.add': 'function/1'
  },
  stream: { _onrawdata: 'function/1' }
}

const local = { host: '127.0.0.1', bootstrap: [], firewalled: false }

function sources(folder: string, ending: RegExp): string {
  const path = join(repoRoot, folder)
  return readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((name) => ending.test(name) && !name.includes('node_modules'))
    .map((name) => readFileSync(join(path, name), 'utf8'))
    .join('\n')
}

function code(...packages: string[]): string {
  return packages.map((name) => sources(`node_modules/${name}`, /\.js$/)).join('\n')
}

function typeAt(object: unknown, path: string): string {
  const found = path.split('.').reduce((value, name) => Reflect.get(Object(value), name), object)
  return typeof found === 'function' ? `function/${found.length}` : typeof found
}

function swarmOptions(dht: HyperDHT, name: string) {
  const { key: publicKey, secret: secretKey } = pairOf(name)
  const limits = { maxPeers: 8, maxClientConnections: 8, backoffs: [50] }
  return { dht, keyPair: { publicKey, secretKey }, ...limits }
}

function openSwarm(t: TestContext, dht: HyperDHT, name: string): DelayingSwarm {
  const swarm = new DelayingSwarm(swarmOptions(dht, name))
  swarm.on('connection', (stream) => stream.on('error', () => undefined))
  t.teardown(() => swarm.destroy({ force: true }))
  return swarm
}

test('each private member exists with its type', async (t) => {
  const dht = new HyperDHT(local)
  const swarm = new Hyperswarm(swarmOptions(dht, 'hub'))
  t.teardown(() => swarm.destroy({ force: true }))
  await swarm.listen()
  const objects = {
    dht,
    swarm,
    server: Reflect.get(swarm, 'server'),
    stream: SecretStream.prototype
  }
  for (const [owner, expected] of Object.entries(members)) {
    const object: unknown = Reflect.get(objects, owner)
    const found = Object.keys(expected).map((path) => [path, typeAt(object, path)])
    t.alike(Object.fromEntries(found), expected, owner)
  }
})

test('the list has every private member that is declared', (t) => {
  const listed = Object.values(members).flatMap((paths) => Object.keys(paths).join('.').split('.'))
  const declared = sources('lib/net/gossip/types', /^(?:hyper|secret)/).match(/\b_[a-z]\w+/gi)!
  t.alike(
    declared.filter((name) => !listed.includes(name)),
    []
  )
})

test('the dependencies still use each member that is overridden', (t) => {
  const dhtCode = code('hyperdht', 'dht-rpc', 'hyperswarm')
  for (const [subclass, source] of [
    [DirectDialDht, dhtCode],
    [RendezvousDht, dhtCode],
    [DelayingSwarm, code('hyperswarm')],
    [NoiseStream, code('@hyperswarm/secret-stream')]
  ] as const) {
    const base: object = Object.getPrototypeOf(subclass.prototype)
    for (const name of Object.getOwnPropertyNames(subclass.prototype)) {
      if (name === 'constructor' || !(name in base || name.startsWith('_'))) continue
      t.ok(name in base && new RegExp(`\\.${name}\\b`).test(source), `${subclass.name}.${name}`)
    }
  }
  for (const name of ['_randomPunchLimit', '_randomPunchInterval'])
    t.ok(dhtCode.includes(`dht.${name}`), name)
})

test('a host name is resolved again when its peer does not answer', async (t) => {
  const hub = new DirectDialDht(local)
  await openSwarm(t, hub, 'hub').listen()
  const dht = new DirectDialDht(local)
  const swarm = openSwarm(t, dht, 'node')
  const answers = ['127.0.0.2', null, '127.0.0.1']
  Reflect.get(dht, 'udx').lookup = async () => {
    const host = answers.shift()
    if (host === null) throw new Error('the name server is down')
    return { host: host ?? '127.0.0.1' }
  }
  const { key } = pairOf('hub')
  await dht.addAddress({ key, host: 'hub.test', port: hub.localAddress()!.port })
  for (const left of [1, 0]) {
    // Ends the dial at once, as its time-out would later.
    const stream = dht.connect(key) as unknown as SecretStream
    stream.destroy()
    await waitFor('a lookup', () => answers.length === left)
  }
  swarm.joinPeer(key)
  await waitFor('the connection', () => [...swarm.connections].length === 1)
  t.alike(answers, [], 'the connection needed no further lookup')
})
