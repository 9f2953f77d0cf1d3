/** Private networks (static peers or a private DHT) whose nodes have wrong clocks. */
import test from 'brittle'
import { HOUR } from '../../lib/core/base/units.ts'
import { Pool } from '../../lib/core/evidence/pool.ts'
import { formatPeer } from '../../lib/net/gossip/discovery/peer-address.ts'
import {
  makeNetwork,
  makeNode,
  nowMs,
  pairOf,
  sameTrustState,
  type Node
} from '../support/net/test-network.ts'
import { reservePort } from '../support/ports.ts'
import { waitFor } from '../support/wait.ts'

/** A correct clock, one at 1970 and one at 2099. */
const wrongClocks = [() => nowMs, () => 0, () => Date.UTC(2099, 0)]

const clockOf = (number: number) => wrongClocks[number % wrongClocks.length]!

test('S107 static peers sync with clocks at 1970 or 2099', async (t) => {
  const network = makeNetwork()
  const { first, second, era } = network
  const source = await makeNode(t, network, { knows: [first, era] })
  const nodes: Node[] = [source]
  for (const wallMs of wrongClocks.slice(1)) {
    // Connect in a chain, so statements must pass through every node.
    nodes.push(await makeNode(t, network, { wallMs, peers: [nodes.at(-1)!.gossip.address()!] }))
  }
  const last = nodes.at(-1)!
  await waitFor('trust and era at the far end', () => sameTrustState(source, last))
  await source.authority.intake(second, 'test')
  await waitFor('the second trust as well', () =>
    nodes.every((node) => sameTrustState(node, source))
  )
  t.is(last.authority.trustState.trust?.body.version, 2)
  t.is(last.authority.trustState.eras.length, 1)
  const pool = new Pool(last.authority.trustState)
  t.alike(pool.freshness(nowMs), { state: 'none' }, 'no beacon is configured')
  t.is(pool.claim(nowMs), null)
})

test('S107 four rendezvous nodes form a DHT regardless of their clocks', async (t) => {
  const network = makeNetwork()
  const ports = await Promise.all(Array.from({ length: 4 }, reservePort))
  const bootstrap = ports.map((port) => ({ host: '127.0.0.1', port }))
  const rendezvous: Node[] = []
  for (const [number, port] of ports.entries()) {
    const others = bootstrap.filter((peer) => peer.port !== port)
    const keyPair = pairOf(`rendezvous ${number}`)
    const options = { rendezvous: true, port, keyPair, bootstrap: others, wallMs: clockOf(number) }
    rendezvous.push(await makeNode(t, network, options))
  }
  const publisher = await makeNode(t, network, { bootstrap, knows: [network.first] })
  const nodes = [...rendezvous]
  for (const number of [0, 1, 2]) {
    nodes.push(await makeNode(t, network, { bootstrap, wallMs: clockOf(number) }))
  }
  await waitFor('trust everywhere', () => nodes.every((node) => sameTrustState(node, publisher)))
  t.absent(nodes.some(({ authority }) => authority.trustState.trust === null))
  const { key } = pairOf('rendezvous 0')
  const listed = formatPeer({ host: '127.0.0.1', port: ports[0]!, key })
  t.is(rendezvous[0]!.gossip.address(), listed, 'the address is predictable')
})

test('S107 clock skew is measured against five peers and does not block sync', async (t) => {
  const network = makeNetwork()
  const peers: string[] = []
  for (let number = 0; number < 5; number++) {
    const { gossip } = await makeNode(t, network, { knows: [network.first] })
    peers.push(gossip.address()!)
  }
  const late = await makeNode(t, network, { peers, wallMs: () => nowMs - 3 * HOUR })
  await waitFor('a median', () => late.gossip.clockSkewMs() !== null)
  // Allow a margin: the wall clocks are frozen, but elapsed time is real.
  const skewMs = late.gossip.clockSkewMs() ?? 0
  t.ok(Math.abs(skewMs - 3 * HOUR) < HOUR, `${skewMs} ms`)
  await waitFor('trust', () => late.authority.trustState.trust !== null)
})
