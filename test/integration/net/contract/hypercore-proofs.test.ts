// Pins undocumented hypercore behaviour that mirrors rely on: a core stores a block with an
// externally built proof as if a peer had sent it, and rejects invalid proofs.
import test, { type TestContext } from 'brittle'
import { join } from 'node:path'
import Corestore from 'corestore'
import Hypercore from 'hypercore'
import { equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { MIB } from '../../../../lib/core/base/units.ts'
import { CoreHasher, leafHash } from '../../../../lib/core/artifact/core-hasher.ts'
import { CoreMerkleTree } from '../../../../lib/net/feed/mirror/merkle-tree.ts'
import { encodeCoreTable } from '../../../../lib/core/records/mirror.ts'
import { noise } from '../../../support/core/artifact/trees.ts'

async function open(t: TestContext): Promise<Corestore> {
  const folder = join(await t.tmp(), 'store')
  const store = new Corestore(Hypercore.defaultStorage(folder, { writeBufferSize: MIB }))
  await store.ready()
  t.teardown(async () => await store.close(), { order: 2 })
  return store
}

function treeOf(blocks: readonly Bytes[]): CoreMerkleTree {
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  const entries = blocks.map((block) => ({ size: block.byteLength, leaf: leafHash(block) }))
  return new CoreMerkleTree(hasher.core(), encodeCoreTable(entries))
}

test('an empty core accepts proven blocks for any tree shape', async (t) => {
  const store = await open(t)
  for (const count of [1, 2, 3, 5, 8, 13]) {
    const blocks = Array.from({ length: count }, (_, i) => noise(50 + i, count * 100 + i))
    const tree = treeOf(blocks)
    const core = store.get({ key: tree.core.key })
    await core.ready()
    t.is(core.length, 0)
    t.ok(await core.core.verify(tree.upgrade()), `${count} blocks: the length is proved`)
    t.is(core.length, count)
    for (let index = count - 1; index >= 0; index -= 2) {
      const block = blocks[index] ?? noise(1)
      t.ok(await core.core.verify(tree.proof(index, block)))
      const stored = await core.get(index, { wait: false })
      t.ok(stored !== null && equal(stored, block), `block ${index} of ${count}`)
    }
    t.is(await core.has(0, count), count === 1, 'the others are not there')
    await core.close()
  }
})

test('invalid proofs are rejected and leave the core unchanged', async (t) => {
  const store = await open(t)
  const blocks = [noise(60, 1), noise(61, 2), noise(62, 3)]
  const [tree, other] = [treeOf(blocks), treeOf(blocks.toReversed())]
  const core = store.get({ key: tree.core.key })
  await core.ready()
  await t.exception(async () => await core.core.verify(other.upgrade()), 'the tree of another core')
  t.is(core.length, 0)
  await core.core.verify(tree.upgrade())
  const wrong = noise(60, 9)
  await t.exception(async () => await core.core.verify(tree.proof(0, wrong)), 'another block')
  t.absent(await core.has(0))
  t.ok(
    await core.core.verify(tree.proof(0, blocks[0] ?? wrong)),
    'the valid block is still accepted'
  )
})
