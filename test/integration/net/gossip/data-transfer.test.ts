/** Tests release transfer over data connections between real nodes on loopback. */
import test from 'brittle'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { KIB, MIB, MINUTE } from '../../../../lib/core/base/units.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { bytesOver, createStoreNode, publishNoise, type StoreNode } from './store-node.ts'
import { makeNetwork } from '../../../support/net/test-network.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { waitFor } from '../../../support/wait.ts'

const timeout = 150_000

test('a release is fetched over a data connection or over the swarm', { timeout }, async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  const seed = await createStoreNode(t, network, { knows })
  const artifact = await publishNoise(t, seed)
  const peers = [seed.gossip.address()!]
  const fetch = async ({ store, folder }: StoreNode): Promise<void> => {
    await store.fetchTree(artifact, { into: `${folder}/into` })
    await verifyTree(disk, `${folder}/into`, artifact)
  }
  const node = await createStoreNode(t, network, { knows, peers })
  await node.dial()
  await fetch(node)
  t.ok(bytesOver(node.data) > artifact.tree.bytes)
  t.ok(bytesOver(node.data) + bytesOver(node.swarm) < 1.1 * artifact.tree.bytes, 'once')
  const other = await createStoreNode(t, network, { knows, peers, dataPort: 'off' })
  await fetch(other)
  t.is(other.data.length, 0, 'data connections are off')
  t.ok(bytesOver(other.swarm) > artifact.tree.bytes)
})

test('a fetch switches to a data connection and back when it breaks', { timeout }, async (t) => {
  const network = makeNetwork()
  const knows = [network.first]
  // The seed's upload limit runs on a manual clock, so the test controls progress.
  const clock = new DrivenClock()
  const throttled = { clock, uploadBytesPerSecond: MIB }
  const seed = await createStoreNode(t, network, { knows }, throttled)
  const artifact = await publishNoise(t, seed)
  const peers = [seed.gossip.address()!]
  const node = await createStoreNode(t, network, { knows, peers }, { stallMs: 2 * MINUTE })
  const into = `${node.folder}/into`
  const fetching = node.store.fetchTree(artifact, { into })
  await waitFor('blocks come over the swarm', () => bytesOver(node.swarm) > 64 * KIB)
  await node.dial()
  await waitFor('the core is open there', () => bytesOver(node.data) > 64)
  while (bytesOver(node.data) < 256 * KIB) await clock.advance(50)
  const before = bytesOver(node.swarm)
  for (const stream of seed.data) stream.destroy()
  await clock.advanceUntilSettled(fetching)
  await verifyTree(disk, into, artifact)
  const received = bytesOver(node.swarm) + bytesOver(node.data)
  t.ok(received > artifact.tree.bytes)
  t.comment(`${before} of ${received} bytes came over the swarm before it broke`)
})
