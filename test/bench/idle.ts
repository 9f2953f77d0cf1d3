import { chmodSync, mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { DAY, MINUTE } from '../../lib/core/base/units.ts'
import { hub } from '../e2e/network/addresses.ts'
import { Computer } from '../e2e/network/computer.ts'
import { Internet } from '../e2e/network/internet.ts'
import type { Scope } from '../e2e/network/namespaces.ts'
import { readFlags } from '../support/flags.ts'
import { removeTree } from '../support/remove-tree.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Counts the traffic of five idle nodes that run a web app, each behind a home router of its own.
 *
 *   npm run bench -- idle [-- --minutes 20] [--tcp]
 *
 * With `--tcp` there is no DHT, and the first node is public and accepts the others. Needs root,
 * iproute2 and nftables. Fails if a node behind a router exceeds the target.
 */
const options = {
  minutes: { type: 'string', default: '20' },
  tcp: { type: 'boolean', default: false }
} as const
const { values: flags } = readFlags({ options })
const targetMb = flags.tcp ? 2 : 10
/** Nodes look for the publisher for a while after it has left. */
const settleMs = 2 * MINUTE

const app = {
  'server.cjs': `require('http').createServer((_, reply) => reply.end()).listen(process.env.PORT, '127.0.0.1')`,
  'ota.json': JSON.stringify({
    ota: 1,
    name: 'site',
    version: '1.0.0',
    start: ['node', 'server.cjs'],
    listen: [{ name: 'http', default: '127.0.0.1:8080' }],
    handover: { class: 'overlap', proxy: 'bytes', warm: 2, observe: 2 },
    state: { class: 'none' },
    health: { probe: { http: 'http:/' } }
  })
}

const isInstalled = (node: Computer): boolean => node.read('home/current').includes('committed')
const print = (line: string): void => void process.stdout.write(`${line}\n`)

async function startFleet(scope: Scope, internet: Internet, root: string): Promise<Computer[]> {
  const publisher = new Computer(scope, root, 'publisher', await internet.addSite('home NAT'))
  const invite = await publisher.createNetwork()
  await publisher.release(app, ['--alone'])
  const nodes: Computer[] = []
  const network = flags.tcp ? ['--bootstrap', 'none'] : []
  for (let slot = 0; slot < 5; slot++) {
    const listens = flags.tcp && slot === 0
    const site = await (listens ? internet.addHub() : internet.addSite('home NAT'))
    const node = new Computer(scope, root, `node ${slot}`, site)
    const port = listens ? ['--tcp', `${hub.port}`] : []
    await node.startNode('run', invite, ['--slot', `${slot}`, ...network, ...port])
    if (listens) network.push('--peers', await node.tcpAddress())
    nodes.push(node)
  }
  await publisher.start('ota-publish', 'seed', ...network)
  await waitFor('the app', () => nodes.every(isInstalled), { timeoutMs: 5 * MINUTE, everyMs: 500 })
  await publisher.stop()
  return nodes
}

async function measure(scope: Scope, root: string): Promise<void> {
  const internet = await Internet.create(scope)
  const nodes = await startFleet(scope, internet, root)
  await sleep(settleMs)
  const [startMs, before] = [performance.now(), nodes.map(({ site }) => internet.traffic(site))]
  let perDay: number[] = []
  print('MB a day for each node, since the start')
  for (let minute = 1; minute <= Number(flags.minutes); minute++) {
    await sleep(MINUTE)
    const scale = DAY / (performance.now() - startMs) / 1e6
    perDay = nodes.map(({ site }, index) => (internet.traffic(site) - before[index]!) * scale)
    print(`minute ${minute}: ${perDay.map((mb) => mb.toFixed(2)).join('  ')}`)
  }
  // A node that has lost its peers would be quiet too.
  const statuses = []
  for (const node of nodes) statuses.push(await node.run('ota-node', 'status', '--home', 'home'))
  const peers = statuses.map((status) => Number(/"peers":(\d+)/.exec(status)?.[1]))
  const measured = perDay.slice(flags.tcp ? 1 : 0)
  const [sum, worst] = [measured.reduce((a, b) => a + b), Math.max(...measured)]
  print(`peers: ${peers.join('  ')}`)
  print(`mean ${(sum / measured.length).toFixed(2)}, worst ${worst.toFixed(2)}, target ${targetMb}`)
  if (!(worst <= targetMb && peers.every((count) => count > 0))) process.exitCode = 1
}

const folder = mkdtempSync(join(tmpdir(), 'upswell-idle-'))
// The app runs as another user.
chmodSync(folder, 0o755)
const teardowns: (() => unknown)[] = [() => removeTree(folder)]
try {
  await measure({ teardown: (fn) => void teardowns.unshift(fn) }, folder)
} finally {
  for (const teardown of teardowns) await teardown()
}
