// One rendezvous node and a relay, on routed networks with real NAT.
import test from 'brittle'
import { canBuildNetworks, Host } from './namespaces.ts'
import type { PeerReport } from './peer-main.ts'
import { waitFor } from '../../support/wait.ts'

const options = { skip: !canBuildNetworks, timeout: 180_000 }
const port = 49_900
const bootstrap = [{ host: '192.0.2.2', port }]
const linked = (a: PeerReport, b: PeerReport): boolean =>
  a.peers.includes(b.key) && b.peers.includes(a.key)

async function behindSymmetricNat(internet: Host, outside: string, inside: string): Promise<Host> {
  const router = await internet.attach(outside)
  router.enableSymmetricNat()
  return await router.attach(inside)
}

test(
  'nodes find each other through one rendezvous node behind a forwarded port',
  options,
  async (t) => {
    const internet = await Host.create(t)
    const gateway = await internet.attach('192.0.2')
    gateway.forwardPort(port, '10.0.0.2')
    const server = await gateway.attach('10.0.0')
    const rendezvous = await server.startPeer({ rendezvous: true, port, hasTrust: true })
    const a = await (await internet.attach('198.51.100')).startPeer({ bootstrap })
    await waitFor('the first node to connect', () => linked(a, rendezvous))
    const b = await (await internet.attach('203.0.113')).startPeer({ bootstrap })
    await waitFor('the nodes to connect', () => linked(a, b) && b.trustVersion === 2)
    t.ok(linked(a, rendezvous))
  }
)

test('nodes behind symmetric NATs connect through a relay, and only then', options, async (t) => {
  const internet = await Host.create(t)
  const server = await internet.attach('192.0.2')
  const east = await behindSymmetricNat(internet, '198.51.100', '10.0.1')
  const west = await behindSymmetricNat(internet, '203.0.113', '10.0.2')
  const relay = await server.startPeer({ rendezvous: true, relay: true, port })
  const a = await east.startPeer({ bootstrap, hasTrust: true })
  const direct = await west.startPeer({ bootstrap })
  await waitFor('both to reach the server', () => linked(a, relay) && linked(direct, relay))

  const relayed = await west.startPeer({ bootstrap, relayThrough: [relay.relay] })
  await waitFor('the relayed connection', () => linked(a, relayed) && linked(relayed, relay))
  const late = await east.startPeer({ bootstrap })
  await waitFor('a later node to use the offered relay', () => linked(late, relayed))
  t.is(relayed.trustVersion, 2)
  t.ok(linked(a, relayed))
  t.absent(linked(a, direct), 'the NATs prevent a direct connection')
})

test('revoking a member ends its relayed connection', options, async (t) => {
  const internet = await Host.create(t)
  const server = await internet.attach('192.0.2')
  const east = await behindSymmetricNat(internet, '198.51.100', '10.0.1')
  const west = await behindSymmetricNat(internet, '203.0.113', '10.0.2')
  const relay = await server.startPeer({
    rendezvous: true,
    relay: true,
    port,
    hasTrust: true,
    slot: 0
  })
  const member = await east.startPeer({ bootstrap, hasTrust: true, slot: 1 })
  await waitFor('the member to reach the server', () => linked(member, relay))
  const revoked = await west.startPeer({ bootstrap, relayThrough: [relay.relay], slot: 2 })
  await waitFor('the relayed connection', () => linked(member, revoked))
  member.revoke(2)
  await waitFor('the cut', () => ![...member.peers, ...relay.peers].includes(revoked.key))
  t.ok(linked(member, relay))
})
