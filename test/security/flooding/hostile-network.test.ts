/** Eclipse attacks, censorship and clock skew over real connections. */
import createTestnet from '@hyperswarm/testnet'
import test from 'brittle'
import HyperDHT from 'hyperdht'
import { toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../lib/core/base/units.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { OfferResult } from '../../../lib/core/evidence/gossip-interface.ts'
import { discoveryTopic } from '../../../lib/net/gossip/discovery/topic-shards.ts'
import { realClock } from '../../../lib/host/system/clock.ts'
import { refusals } from '../../../lib/core/trust/queries/release-permission.ts'
import {
  actNetwork,
  actNode,
  brakeBy,
  liveBrakes,
  type ActNode
} from '../../support/net/signer-evidence.ts'
import { dialAsRogue, greeted, rejects } from '../../support/net/rogue-peer.ts'
import { makeNodeWith, pairOf, sameTrustState } from '../../support/net/test-network.ts'
import { person, testNowMs } from '../../support/core/statements.ts'
import { waitFor } from '../../support/wait.ts'

const network = actNetwork()
const { first, release, pause } = network.statements
const knows = [first, release]
const addressOf = ({ gossip }: Pick<ActNode, 'gossip'>): string => gossip.address()!
const paused = ({ authority }: Pick<ActNode, 'authority'>): boolean =>
  refusals(authority.trustState, network.release).paused.length > 0

test('S37 a cached peer delivers a pause when silent peers fill all inbound slots', async (t) => {
  const honest = await actNode(t, network, { knows, keyPair: pairOf('kept') })
  const passive = { saved: [addressOf(honest)], keep: () => undefined }
  const node = await actNode(t, network, { knows, passive, inboundMax: 6 })
  for (let mute = 0; mute < 6; mute++) {
    await greeted(await dialAsRogue(t, network, { address: addressOf(node) }))
  }
  await honest.authority.intake(pause, 'test')
  await waitFor('the pause', () => paused(node))
  t.is(node.gossip.peers().filter(({ outbound }) => !outbound).length, 6, 'they are still there')
})

/** A pool that drops all evidence from one signer. */
class Censor extends Pool {
  readonly #silenced = toHex(person(1).key)

  override offer(item: Bytes, nowMs: number): OfferResult {
    const isCensored = toHex(item).includes(this.#silenced)
    return isCensored ? ignored : super.offer(item, nowMs)
  }
}

const makePool = ({ trustState }: ActNode['authority']): Pool => new Censor(trustState)
const ignored: OfferResult = { answer: 'ignored', id: null, spread: 'none', ref: null }

test('S44 one honest peer of four defeats censorship of a signer', async (t) => {
  const author = await actNode(t, network, { knows })
  const peers = [addressOf(author)]
  const censors = []
  for (let number = 0; number < 3; number++) {
    censors.push(await makeNodeWith(t, { network, makePool }, { knows, peers }))
  }
  const honest = await actNode(t, network, { knows, peers })
  const relays = [...censors, honest].map(({ gossip }) => gossip.address()!)
  const reader = await actNode(t, network, { knows, peers: relays })
  await waitFor('four ways', () => reader.gossip.peers().filter(({ ready }) => ready).length === 4)
  author.gossip.publish(brakeBy(network, person(1)))
  author.gossip.publish(brakeBy(network, person(2)))
  await waitFor('both brakes', () => liveBrakes(reader, network) === 2)
  t.absent(censors.some(({ pool }) => pool.brakes('', testNowMs).acts))
  t.is(rejects([...author.events, ...reader.events]), 0)
})

test('S37 nodes find each other on a topic full of dead addresses', async (t) => {
  const testnet = await createTestnet(6)
  const { bootstrap } = testnet
  t.teardown(() => testnet.destroy(), { order: 9 })
  const dht = new HyperDHT({ bootstrap, host: '127.0.0.1' })
  t.teardown(() => dht.destroy({ force: true }))
  const dead = Array.from({ length: 40 }, (_, number) => pairOf(`dead ${number}`))
  for (const { key, secret } of dead) {
    await dht.announce(discoveryTopic(network.id), { publicKey: key, secretKey: secret }).finished()
  }
  const named = new Set<string>()
  for await (const { peers } of dht.lookup(discoveryTopic(network.id))) {
    for (const { publicKey } of peers) named.add(toHex(publicKey))
  }
  t.ok(named.size >= 20, `${named.size} dead ones are found first`)
  const nodes = [await actNode(t, network, { knows: [...knows, pause], bootstrap })]
  for (let number = 0; number < 3; number++) nodes.push(await actNode(t, network, { bootstrap }))
  await waitFor('convergence', () => nodes.every((node) => sameTrustState(node, nodes[0]!)))
  t.ok(nodes.every(paused))
})

test('S47 clock skew neither blocks statements nor causes bans', async (t) => {
  const timers = realClock()
  // Start the clocks four minutes early, so the brake arrives before its timestamp.
  const startMs = timers.steadyMs() + 4 * MINUTE
  const clocks = [0, HOUR, -HOUR, 10 * DAY, -10 * DAY, 0].map((offMs) => ({ offMs }))
  const nodes: ActNode[] = []
  for (const clock of clocks) {
    const wallMs = (): number => testNowMs + clock.offMs + timers.steadyMs() - startMs
    const options = nodes.length === 0 ? { knows } : { peers: nodes.map(addressOf) }
    nodes.push(await actNode(t, network, { ...options, wallMs }))
  }
  const [right, ...others] = nodes as [ActNode, ...ActNode[]]
  await waitFor('trust and release', () => others.every((node) => sameTrustState(node, right)))
  await right.authority.intake(pause, 'test')
  await waitFor('the pause', () => nodes.every(paused))
  right.gossip.publish(brakeBy(network, person(1)))
  const last = nodes.at(-1)!
  await waitFor('a brake, where the clock is right', () => liveBrakes(last, network) === 1)
  const isOff = (ms: number): boolean =>
    Math.round((last.gossip.clockSkewMs() ?? 0) / MINUTE) === ms
  t.ok(isOff(0), 'one clock that is ten days off does not affect the median of five')
  for (const hours of [3, 0]) {
    clocks.at(-1)!.offMs = hours * HOUR
    for (const { gossip } of nodes) gossip.startSyncRound()
    await waitFor(`a clock that is set is seen to be ${hours} h off`, () => isOff(-60 * hours))
  }
  t.is(rejects(nodes.flatMap(({ events }) => events)), 0)
})
