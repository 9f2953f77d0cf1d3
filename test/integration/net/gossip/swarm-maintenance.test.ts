/** Tests suspend and resume, wake-up detection and resharding. */
import createTestnet from '@hyperswarm/testnet'
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { DrivenClock, fastForwardTimers } from '../../../support/clocks.ts'
import {
  makeNetwork,
  makeNode,
  sameTrustState,
  type Node
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const hasLogged = ({ events }: Pick<Node, 'events'>, name: string): boolean =>
  events.some(({ event }) => event === name)

test('a suspended node disconnects and catches up on resume', async (t) => {
  const network = makeNetwork()
  const fixed = await makeNode(t, network, { knows: [network.first] })
  const node = await makeNode(t, network, { peers: [fixed.gossip.address()!] })
  await waitFor('a peer', () => sameTrustState(node, fixed))
  await node.gossip.suspend()
  await waitFor('gone', () => fixed.gossip.peers().length === 0)
  await fixed.authority.intake(network.second, 'test')
  t.absent(sameTrustState(node, fixed))
  await node.gossip.resume()
  await waitFor('the second trust', () => sameTrustState(node, fixed))
  t.is(node.gossip.peers().length, 1)
})

test('waking from system sleep is detected', async (t) => {
  const network = makeNetwork()
  const clock = new DrivenClock()
  let aheadMs = 0
  const options = { timers: clock, wallMs: () => clock.wallMs() + aheadMs }
  const node = await makeNode(t, network, options)
  await clock.drive(10 * MINUTE)
  t.absent(hasLogged(node, 'gossip-awake'))
  aheadMs = 8 * HOUR
  await clock.drive(MINUTE)
  t.ok(hasLogged(node, 'gossip-awake'))
})

test('statements reach all nodes after the fleet moves into shards', async (t) => {
  const testnet = await createTestnet(6)
  t.teardown(() => testnet.destroy(), { order: 9 })
  const { bootstrap } = testnet
  const network = makeNetwork()
  const nodes: Node[] = []
  for (let number = 0; number < 6; number++) {
    const knows = number === 0 ? [network.first] : []
    const options = {
      knows,
      bootstrap,
      fleetSize: () => 5_000,
      timers: fastForwardTimers(2 * MINUTE)
    }
    nodes.push(await makeNode(t, network, options))
  }
  await waitFor('all have moved', () => nodes.every((node) => hasLogged(node, 'gossip-shards')))
  await nodes[0]!.authority.intake(network.second, 'test')
  await waitFor('all nodes sync', () => nodes.every((node) => sameTrustState(node, nodes[0]!)))
  t.ok(nodes.every(({ authority }) => authority.trustState.trust?.body.version === 2))
})

test('a node knows whether it reaches the DHT', async (t) => {
  const [up, down] = await Promise.all([createTestnet(3), createTestnet(1)])
  t.teardown(() => up.destroy(), { order: 9 })
  const choices = [{ bootstrap: up.bootstrap }, { bootstrap: down.bootstrap }, {}]
  await down.destroy()
  const nodes = await Promise.all(choices.map((options) => makeNode(t, makeNetwork(), options)))
  const states = () => nodes.map(({ gossip }) => gossip.reachesDht())
  await waitFor('both have tried', () => !states().slice(0, 2).includes(null))
  t.alike(states(), [true, false, undefined])
})
