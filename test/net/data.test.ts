import test from 'brittle'
import { verifyTree } from '../../lib/artifact/verify.ts'
import { KIB, MIB, MINUTE } from '../../lib/base/units.ts'
import { disk } from '../artifact/trees.ts'
import { drivenClock } from '../feed/driven.ts'
import { bytesOver, makeCarrier, publishNoise, type Carrier } from './data.ts'
import { makeNetwork, until } from './world.ts'

/** Data connections between real wires and stores on loopback (docs/gossip.md). */
const timeout = 150_000

test('a release comes over data connections, or over the swarm', { timeout }, async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  const seed = await makeCarrier(t, network, { knows })
  const artifact = await publishNoise(t, seed)
  const peers = [seed.wire.address()!]
  const fetch = async ({ store, folder }: Carrier): Promise<void> => {
    await store.fetchTree(artifact, { into: `${folder}/into` })
    await verifyTree(disk, `${folder}/into`, artifact)
  }
  const one = await makeCarrier(t, network, { knows, peers })
  await one.dial()
  await fetch(one)
  t.ok(bytesOver(one.data) > artifact.tree.bytes)
  t.ok(bytesOver(one.data) + bytesOver(one.swarm) < 1.1 * artifact.tree.bytes, 'once')
  const other = await makeCarrier(t, network, { knows, peers, dataPort: 'off' })
  await fetch(other)
  t.is(other.data.length, 0, 'it wants none')
  t.ok(bytesOver(other.swarm) > artifact.tree.bytes)
})

test('a fetch changes to a data connection, and back when it breaks', { timeout }, async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  // It sends no more than this test lets time pass for.
  const clock = drivenClock()
  const held = { clock, uploadBytesPerSecond: MIB }
  const seed = await makeCarrier(t, network, { knows }, held)
  const artifact = await publishNoise(t, seed)
  const peers = [seed.wire.address()!]
  const node = await makeCarrier(t, network, { knows, peers }, { stallMs: 2 * MINUTE })
  const into = `${node.folder}/into`
  const fetching = node.store.fetchTree(artifact, { into })
  await until('blocks come over the swarm', () => bytesOver(node.swarm) > 64 * KIB)
  await node.dial()
  await until('the core is open there', () => bytesOver(node.data) > 64)
  while (bytesOver(node.data) < 256 * KIB) await clock.pass(50)
  const before = bytesOver(node.swarm)
  for (const stream of seed.data) stream.destroy()
  await clock.passUntilOver(fetching)
  await verifyTree(disk, into, artifact)
  const came = bytesOver(node.swarm) + bytesOver(node.data)
  t.ok(came > artifact.tree.bytes)
  t.comment(`${before} of ${came} bytes came over the swarm before it broke`)
})
