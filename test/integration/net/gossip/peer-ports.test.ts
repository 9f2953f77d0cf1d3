/** A node whose configured ports belong to another program. Every socket is on loopback. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'
import test from 'brittle'
import { parsePeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { makeNetwork, makeNode, pairOf, type Node } from '../../../support/net/test-network.ts'
import { reservePort } from '../../../support/ports.ts'
import { waitFor } from '../../../support/wait.ts'

const network = makeNetwork()
const readyPeers = ({ gossip }: Node): number => gossip.peers().filter(({ ready }) => ready).length

test('a node dials while its ports are taken, and binds them once they are free', async (t) => {
  const port = await reservePort()
  const [tcp, udp] = [createServer(), createSocket('udp4')]
  await once(tcp.listen(port, '127.0.0.1'), 'listening')
  await once(udp.bind(port, '127.0.0.1'), 'listening')
  const common = { knows: [network.first], proxyEnv: {} }
  const [overUdp, overTcp] = [
    await makeNode(t, network, common),
    await makeNode(t, network, { ...common, tcp: 0 })
  ]
  const peers = [overUdp.gossip.address()!, overTcp.gossip.tcpAddress()!]
  const options = { ...common, port, tcp: port, peers, keyPair: pairOf('web') }
  await t.exception(makeNode(t, network, options), /cannot listen on .* \(UDP\)/)

  const node = await makeNode(t, network, { ...options, retriesPorts: true })
  const { gossip } = node
  await waitFor('both peers', () => readyPeers(node) === 2)
  t.alike(gossip.ports.faults, [
    { part: 'udp', number: port, code: 'EADDRINUSE' },
    { part: 'tcp', number: port, code: 'EADDRINUSE' }
  ])
  const retryUntil = async (faults: number): Promise<void> =>
    await waitFor('a retry', () => gossip.ports.faults.length === faults)

  tcp.close()
  await retryUntil(1)
  t.is(gossip.ports.faults[0]?.part, 'udp', 'a port that is still taken stays listed')
  udp.close()
  await retryUntil(0)
  t.alike(parsePeer(gossip.address()!), { host: '127.0.0.1', port, key: pairOf('web').key })
  for (const address of [gossip.address()!, gossip.tcpAddress()!]) {
    const visitor = await makeNode(t, network, { ...common, peers: [address] })
    await waitFor(`a connection to ${address}`, () => readyPeers(visitor) === 1)
  }
})
