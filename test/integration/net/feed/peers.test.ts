/** Downloads from redundant, corrupt and slow peers. */
import test, { type TestContext } from 'brittle'
import Corestore from 'corestore'
import { CoreHasher } from '../../../../lib/core/artifact/core-hasher.ts'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import { KIB, MIB, SECOND } from '../../../../lib/core/base/units.ts'
import type { PeerAlarm } from '../../../../lib/net/feed/peers/peer-selector.ts'
import type { DownloadProgress } from '../../../../lib/net/feed/download/progress.ts'
import { artifactOf, disk, noise, writeTree } from '../../../support/core/artifact/trees.ts'
import { link, openStore } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

async function packed(root: string, size: number) {
  const pack = await packTree(disk, await writeTree(`${root}/from`, { app: noise(size, 5) }))
  return { pack, artifact: artifactOf(pack) }
}

test('fetching from three seeds duplicates less than 15 %', async (t) => {
  const root = await t.tmp()
  const { pack, artifact } = await packed(root, 12 * MIB)
  const node = await openStore(t, `${root}/n`)
  const wires = []
  for (const name of ['a', 'b', 'c']) {
    const seed = await openStore(t, `${root}/${name}`)
    await seed.store.buildTreeCore(pack)
    wires.push(link(t, seed, node))
  }
  const seen: DownloadProgress[] = []
  const into = `${root}/into`
  await node.store.fetchTree(artifact, { into, onProgress: (event) => seen.push(event) })
  await verifyTree(disk, into, artifact)
  const received = wires.reduce((sum, { bytes }) => sum + bytes.value, 0)
  const share = received / pack.core.bytes
  t.comment(`${received} bytes on the wire for ${pack.core.bytes}: ${share.toFixed(3)}`)
  t.ok(share < 1.15, `${share.toFixed(3)} of the payload`)
  t.ok(wires.filter(({ bytes }) => bytes.value > MIB).length >= 2, 'more than one seed sent')
  t.ok(Math.max(...seen.map(({ peers }) => peers)) >= 2)
})

/** A raw corestore that corrupts one byte of every block it serves. */
async function corruptPeer(
  t: TestContext,
  folder: string,
  blocks: readonly Bytes[],
  manifest: object
) {
  const store = new Corestore(folder)
  await store.ready()
  t.teardown(async () => await store.close(), { order: 2 })
  const core = store.get({ manifest: manifest as never })
  await core.ready()
  await core.append(blocks, { signature: Buffer.alloc(0) })
  const { storage } = core.core as unknown as Tampered
  const read = storage.read.bind(storage)
  storage.read = (...args) => {
    const batch = read(...args)
    const getBlock = batch.getBlock.bind(batch)
    batch.getBlock = async (index) => {
      const block = Buffer.from(await getBlock(index))
      block[0]! ^= 1
      return block
    }
    return batch
  }
  return { store: { replicate: (stream: object) => void store.replicate(stream) } }
}

interface Tampered {
  readonly storage: {
    read(...args: unknown[]): { getBlock(index: number): Promise<Bytes> }
  }
}

test('S31 a peer whose blocks fail verification is reported and not used again', async (t) => {
  const root = await t.tmp()
  const { pack, artifact } = await packed(root, 2 * MIB)
  const blocks: Bytes[] = []
  for await (const block of pack.blocks()) blocks.push(Buffer.from(block))
  const seed = await openStore(t, `${root}/s`)
  await seed.store.buildTreeCore(pack)
  const prologue = { hash: await treeHashOf(pack), length: blocks.length }
  const manifest = { version: 1, quorum: 0, signers: [], prologue }
  const bad = await corruptPeer(t, `${root}/l`, blocks, manifest)
  const clock = new DrivenClock()
  const node = await openStore(t, `${root}/n`, { clock, stallMs: 20_000 })
  link(t, bad, node)
  const into = `${root}/into`
  const alarms: PeerAlarm[] = []
  const options = { into, onAlarm: (event: PeerAlarm): unknown => alarms.push(event) }
  const failure = codeOf(node.store.fetchTree(artifact, options))
  // A poll before the first bad block would count the peer as a source, and give TIMEOUT.
  await until(() => alarms.length > 0)
  t.is(await clock.advanceUntilSettled(failure), 'NO_PEERS')
  t.alike(
    alarms.map(({ code }) => code),
    ['HASH_MISMATCH']
  )
  t.is(await disk.stat(into), null)
  const connection = link(t, seed, node)
  await clock.tickUntilSettled(node.store.fetchTree(artifact, options))
  await verifyTree(disk, into, artifact)
  t.ok(connection.isOpen())
  t.is(alarms.length, 1, 'the faulty peer gets no more requests')
})

/** The Merkle tree hash that a static core's key commits to. */
async function treeHashOf(pack: { blocks(): AsyncIterable<Bytes> }): Promise<Bytes> {
  const hasher = new CoreHasher()
  for await (const block of pack.blocks()) hasher.push(block)
  return hasher.treeHash()
}

test('S85 a stalled peer is reported and replaced by a faster one', async (t) => {
  const root = await t.tmp()
  const { pack, artifact } = await packed(root, 6 * MIB)
  const clock = new DrivenClock()
  const node = await openStore(t, `${root}/n`, { clock, stallMs: 600 * SECOND })
  const slow = await openStore(t, `${root}/slow`)
  const fast = await openStore(t, `${root}/fast`, { clock, uploadBytesPerSecond: 4 * MIB })
  for (const { store } of [slow, fast]) await store.buildTreeCore(pack)
  const slowLink = link(t, slow, node, { bytesMax: 40 * KIB })
  const seen: DownloadProgress[] = []
  const alarms: PeerAlarm[] = []
  const into = `${root}/into`
  const fetching = node.store.fetchTree(artifact, {
    into,
    onProgress: (event) => seen.push(event),
    onAlarm: (event) => alarms.push(event)
  })
  await until(() => slowLink.isFull())
  // A slow peer is kept while it is the only source.
  for (let i = 0; i < 48; i += 1) await clock.advance(250)
  t.is(alarms.length, 0)
  t.is(seen.at(-1)!.rate, 0, 'the rate decays while no data arrives')
  t.is(seen.at(-1)!.msLeft, null)
  const steady = link(t, fast, node)
  // Time stands still until the fast peer has delivered, or the other is dropped as merely silent.
  const { bytes } = seen.at(-1)!
  await clock.advance(250)
  await until(() => seen.at(-1)!.bytes > bytes + 40 * KIB)
  while (alarms.length === 0) await clock.advance(250)
  t.is(alarms[0]!.code, 'SLOW_PEER')
  t.ok(alarms[0]!.text.includes(alarms[0]!.peer))
  t.ok(slowLink.isOpen(), 'the connection stays open')
  await clock.tickUntilSettled(fetching)
  await verifyTree(disk, into, artifact)
  t.ok(steady.bytes.value > pack.core.bytes / 2)
})
