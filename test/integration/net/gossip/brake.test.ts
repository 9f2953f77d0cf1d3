/** Tests the propagation and filtering of brakes, beacons and attestations over loopback. */
import { setImmediate } from 'node:timers/promises'
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { encodePush } from '../../../../lib/core/records/frames/evidence.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { BYE } from '../../../../lib/core/records/frames/connection.ts'
import { pairOf, sameTrustState } from '../../../support/net/test-network.ts'
import {
  actNetwork,
  actNode,
  attestBy,
  beaconBy,
  brakeBy,
  liveBrakes,
  beaconBodyFor,
  type ActNode
} from '../../../support/net/signer-evidence.ts'
import {
  byes,
  dialAsRogue,
  greeted,
  pushAllowance,
  rejects
} from '../../../support/net/rogue-peer.ts'
import { nodePair, person, testNowMs } from '../../../support/core/statements.ts'
import { waitFor } from '../../../support/wait.ts'

const { performance } = globalThis

test('S104 a brake reaches a chain of eight nodes and a late joiner', async (t) => {
  const network = actNetwork()
  const { first, release } = network.statements
  const nodes: ActNode[] = []
  for (let number = 0; number < 8; number++) {
    const before = nodes.at(-1)?.gossip.address()
    const peers = before ? [before] : []
    nodes.push(await actNode(t, network, { knows: [first, release], peers }))
  }
  const [head] = nodes
  const joined = (): boolean =>
    nodes.every(({ gossip }) => gossip.peers().some(({ ready }) => ready))
  await waitFor('everybody has a peer', joined)
  const sinceMs = performance.now()
  t.is(head!.gossip.publish(brakeBy(network, person(1))).answer, 'accepted')
  await waitFor('braked everywhere', () => nodes.every((node) => liveBrakes(node, network) === 1))
  t.comment(`seven hops in ${Math.round(performance.now() - sinceMs)} ms`)
  const acting = nodes.map(({ pool }) => pool.brakes(toHex(network.release), testNowMs))
  t.ok(acting.every(({ acts, live }) => acts && live[0]?.label === 'p1'))
  const late = await actNode(t, network, { peers: [nodes.at(-1)!.gossip.address()!] })
  await waitFor('the late node syncs', () => liveBrakes(late, network) === 1)
})

test('brakes, beacons and an attestation of several keys cross a mesh of eight', async (t) => {
  const network = actNetwork()
  const { first, release } = network.statements
  const nodes: ActNode[] = []
  for (let number = 0; number < 8; number++) {
    const peers = nodes.slice(-3).map(({ gossip }) => gossip.address()!)
    nodes.push(await actNode(t, network, { knows: [first, release], peers }))
  }
  const isMeshed = (): boolean => nodes.every(({ gossip }) => gossip.peers().length >= 3)
  await waitFor('a mesh', isMeshed)
  for (const n of [1, 2, 3]) nodes[n]!.gossip.publish(brakeBy(network, person(n)))
  const named = beaconBodyFor(nodes[0]!.authority)
  for (const n of [5, 6, 7]) nodes[n]!.gossip.publish(beaconBy(network, n, named))
  nodes[4]!.gossip.publish(attestBy(network, person(8)))
  await waitFor('three brakes, three beacons and one attestation everywhere', () =>
    nodes.every((node) => liveBrakes(node, network) === 3 && beacons(node) === 3)
  )
  await waitFor('built by one organisation, seen everywhere', () =>
    nodes.every(({ pool }) => {
      const seen = pool.attestations(toHex(network.release), 0, testNowMs)
      return seen.organisations.join() === 'org-8'
    })
  )
  t.ok(
    nodes.every(({ pool }) => pool.claim(testNowMs) === null),
    'no beacon names unknown statements'
  )
  t.absent(nodes.some(({ events }) => rejects(events) > 0))
})

const beacons = ({ pool }: ActNode): number =>
  pool.sets().find(({ ref }) => ref.type === 51)?.count ?? 0

test('S104 anti-entropy delivers evidence published while a node was offline', async (t) => {
  const network = actNetwork()
  const { first, release } = network.statements
  const knows = [first, release]
  const one = await actNode(t, network, { knows })
  one.gossip.publish(brakeBy(network, person(1)))
  const two = await actNode(t, network, { knows })
  two.gossip.publish(brakeBy(network, person(2)))
  two.gossip.publish(beaconBy(network, 5, beaconBodyFor(two.authority)))
  const peers = [one, two].map(({ gossip }) => gossip.address()!)
  const three = await actNode(t, network, { knows, peers })
  await waitFor('both brakes and the beacon on all sides', () =>
    [one, two, three].every((node) => liveBrakes(node, network) === 2 && beacons(node) === 1)
  )
  t.pass()
})

/** Starts an honest node connected to an honest neighbour and a rogue peer. */
async function setupWithRogue(t: Parameters<typeof actNode>[0]) {
  const network = actNetwork()
  const { first, release } = network.statements
  const node = await actNode(t, network, { knows: [first, release] })
  const address = node.gossip.address()!
  const behind = await actNode(t, network, { knows: [first, release], peers: [address] })
  await waitFor('a neighbour', () => behind.gossip.peers().some(({ ready }) => ready))
  const rogue = await dialAsRogue(t, network, { address })
  await greeted(rogue)
  const push = (items: readonly Bytes[]): void => rogue.channel.send(FRAME.push, encodePush(items))
  return { network, node, behind, rogue, push, address }
}

test('evidence from an unauthorized key is ignored and not forwarded', async (t) => {
  const { network, node, behind, rogue, push } = await setupWithRogue(t)
  push([
    brakeBy(network, pairOf('nobody')),
    brakeBy(network, person(4)),
    brakeBy(network, person(5))
  ])
  // Frames are handled in order, so this one marks the earlier ones as processed.
  push([brakeBy(network, person(1))])
  await waitFor('the good one has arrived', () => liveBrakes(behind, network) === 1)
  t.is(rejects(node.events), 0)
  t.is(node.pool.offers, 4)
  t.is(node.pool.verified.count, 1, 'unauthorized keys cost no signature check')
  t.is(behind.pool.offers, 1, 'only the valid item was delivered')
  t.is(rogue.gone, false)
})

test('S114 a bad signature, a wrong network and a truncated item lead to a ban', async (t) => {
  const { network, node, behind, rogue, push } = await setupWithRogue(t)
  const good = brakeBy(network, person(1))
  const forged = Uint8Array.from(good)
  forged[forged.length - 1]! ^= 1
  const wrongNetwork = brakeBy({ ...actNetwork([5]), release: network.release }, person(1))
  push([forged])
  await waitFor('the first', () => rejects(node.events) === 1)
  push([wrongNetwork])
  await waitFor('the second', () => rejects(node.events) === 2)
  t.is(rogue.gone, false)
  push([good.slice(0, -1)])
  await waitFor('banned', () => rogue.gone)
  t.alike(byes(rogue), [BYE.banned])
  t.is(behind.pool.offers, 0, 'nothing was forwarded')
  t.is(liveBrakes(node, network), 0)
  behind.gossip.publish(good)
  await waitFor('the good copy comes after the bad one', () => liveBrakes(node, network) === 1)
})

test('S48 a future-dated beacon is logged once and its sender is not penalized', async (t) => {
  const { network, node, behind, push } = await setupWithRogue(t)
  const ahead = testNowMs / 1_000 + 10 * 365 * 86_400
  const named = beaconBodyFor(node.authority)
  push([beaconBy(network, 5, named, { tsS: ahead }), brakeBy(network, person(1))])
  await waitFor('the brake arrives', () => liveBrakes(behind, network) === 1)
  const skewed = node.events.filter(
    ({ event, facts }) =>
      event === 'gossip-evidence' && 'code' in facts && facts.code === 'CLOCK_SKEW'
  )
  t.is(skewed.length, 1)
  t.is(rejects(node.events), 0)
  t.is(beacons(node) + beacons(behind), 0)
})

test('S79 S114 a flood of 10,000 unauthorized items does not block other peers', async (t) => {
  const { network, node, behind, rogue, push, address } = await setupWithRogue(t)
  const frames: Bytes[][] = []
  for (let frame = 0; frame < 200; frame++) {
    const stranger = nodePair(5_000 + frame)
    frames.push(Array.from({ length: 50 }, (_, seq) => brakeBy(network, stranger, { seq })))
    // Signing takes seconds on a busy machine, and the connections must be served meanwhile.
    await setImmediate()
  }
  const sinceMs = performance.now()
  for (const frame of frames) push(frame)
  const fresh = await actNode(t, network, { peers: [address] })
  await waitFor('a newcomer is greeted and served', () => sameTrustState(fresh, node))
  behind.gossip.publish(brakeBy(network, person(1)))
  await waitFor('a brake gets through', () => liveBrakes(fresh, network) === 1)
  t.is(node.pool.verified.count, 1, 'only the brake signature was verified')
  const processed = node.pool.offers - node.pool.verified.count
  t.ok(processed <= pushAllowance(sinceMs), `${processed} of 10,000 were processed`)
  t.is(behind.pool.offers - behind.pool.verified.count, 0, 'none was forwarded')
  t.is(rejects(node.events), 0)
  t.is(rogue.gone, false, 'the sender stays connected')
})

test('10,000 unauthorized offers are neither verified nor stored', async (t) => {
  const network = actNetwork()
  const { first, release } = network.statements
  const node = await actNode(t, network, { knows: [first, release] })
  const item = brakeBy(network, pairOf('nobody'))
  const before = node.pool.sets().length
  for (let count = 0; count < 10_000; count++) {
    // Another signer each time, and so another statement.
    item[10] = count & 255
    item[11] = count >> 8
    node.pool.offer(item, testNowMs)
  }
  t.is(node.pool.verified.count, 0)
  t.is(node.pool.sets().length, before)
})
