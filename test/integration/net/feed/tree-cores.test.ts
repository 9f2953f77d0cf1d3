/** Building, fetching and rebuilding tree cores. */
import test from 'brittle'
import Corestore from 'corestore'
import { rename } from 'node:fs/promises'
import { packTree } from '../../../../lib/core/artifact/pack.ts'
import { verifyTree } from '../../../../lib/core/artifact/scan.ts'
import { fromHex, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { CoreManager } from '../../../../lib/net/feed/core-manager.ts'
import type { DownloadProgress } from '../../../../lib/net/feed/download/progress.ts'
import { artifactOf, disk, noise, prose, writeTree } from '../../../support/core/artifact/trees.ts'
import { link, openStore } from '../../../support/net/feed/stores.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'

const old = prose(3 * MIB, 41)

/** A tree of 48 chunks, of which a holder of `before` lacks one or two. */
function after(): Record<string, Bytes> {
  const app = Uint8Array.from(old)
  app.set(noise(64, 9), MIB)
  return { 'app.js': app, 'same.js': prose(100 * KIB, 42), 'ota.json': fromText('{}') }
}

test('a node that fetched a whole tree is counted as a holder', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  const pack = await packTree(disk, await writeTree(`${root}/from`, after()))
  const artifact = artifactOf(pack)
  await publisher.store.buildTreeCore(pack)
  t.ok(await publisher.store.hasWhole(pack.core))
  t.absent(await node.store.hasWhole(pack.core))
  t.is(publisher.store.holders(pack.core), 0)
  link(t, publisher, node)
  const seen: DownloadProgress[] = []
  const into = `${root}/into`
  await node.store.fetchTree(artifact, {
    into,
    reuse: [],
    onProgress: (progress) => seen.push(progress)
  })
  await verifyTree(disk, into, artifact)
  t.ok(await node.store.hasWhole(pack.core))
  const last = seen.at(-1)!
  t.is(last.blocks, last.blocksNeeded)
  t.ok(seen.length >= last.blocksNeeded, 'progress per block')
  await until(() => publisher.store.holders(pack.core) === 1)
  t.is(await node.store.rebuild(artifact, into), 'whole')
})

test('an interrupted fetch resumes', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  const big = { app: noise(4 * MIB, 5) }
  const pack = await packTree(disk, await writeTree(`${root}/from`, big))
  await publisher.store.buildTreeCore(pack)
  link(t, publisher, node)
  const abort = new AbortController()
  const into = `${root}/into`
  const first: DownloadProgress[] = []
  const onProgress = (progress: DownloadProgress): void => {
    first.push(progress)
    if (progress.blocks >= 10) abort.abort(new Error('stop here'))
  }
  const options = { into, reuse: [], signal: abort.signal, onProgress }
  await t.exception(node.store.fetchTree(artifactOf(pack), options), /stop here/)
  t.is(await disk.stat(into), null, 'no partial tree remains')
  const second: DownloadProgress[] = []
  await node.store.fetchTree(artifactOf(pack), {
    into,
    reuse: [],
    onProgress: (progress) => second.push(progress)
  })
  t.ok(second[0]!.blocks >= 10, 'stored blocks are reused')
  t.ok(second.at(-1)!.bytes < pack.core.bytes - first.at(-1)!.bytes / 2)
})

test('S109 nodes rebuild the full core after a partial fetch and can seed a new node', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  const before = await writeTree(`${root}/before`, { 'app.js': old })
  const pack = await packTree(disk, await writeTree(`${root}/from`, after()))
  const artifact = artifactOf(pack)
  await publisher.store.buildTreeCore(pack)
  publisher.store.holders(pack.core)
  const connection = link(t, publisher, node)
  const into = `${root}/tmp-op`
  await node.store.fetchTree(artifact, { into, reuse: [before] })
  t.absent(await node.store.hasWhole(pack.core), 'most of it was never fetched')
  t.is(publisher.store.holders(pack.core), 0)
  const folder = `${root}/version`
  await rename(into, folder)
  t.is(await node.store.rebuild(artifact, folder), 'rebuilt')
  t.ok(await node.store.hasWhole(pack.core))
  await until(() => publisher.store.holders(pack.core) === 1)
  await connection.cut()
  await publisher.store.close()
  // S108: with the publisher gone, the upgraded node is the only source.
  const newcomer = await openStore(t, `${root}/c`)
  link(t, node, newcomer)
  await newcomer.store.fetchTree(artifact, { into: `${root}/new`, reuse: [] })
  await verifyTree(disk, `${root}/new`, artifact)
  t.ok(await newcomer.store.hasWhole(pack.core))
})

test('peers that request a core during its rebuild receive all of it', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  const before = await writeTree(`${root}/before`, { 'app.js': old })
  const pack = await packTree(disk, await writeTree(`${root}/from`, after()))
  const artifact = artifactOf(pack)
  await publisher.store.buildTreeCore(pack)
  const connection = link(t, publisher, node)
  await node.store.fetchTree(artifact, { into: `${root}/version`, reuse: [before] })
  await connection.cut()
  // Four peers with only the sparse node as source must wait for the rebuild.
  const fetches: Promise<void>[] = []
  const wires: ReturnType<typeof link>[] = []
  for (const name of ['a', 'b', 'c', 'd']) {
    const peer = await openStore(t, `${root}/${name}`)
    wires.push(link(t, node, peer))
    fetches.push(peer.store.fetchTree(artifact, { into: `${root}/into-${name}`, reuse: [] }))
  }
  await until(() => wires.every(({ bytes }) => bytes.value > 2_000))
  t.is(await node.store.rebuild(artifact, `${root}/version`), 'rebuilt')
  await Promise.all(fetches)
  for (const name of ['a', 'b', 'c', 'd']) await verifyTree(disk, `${root}/into-${name}`, artifact)
  t.ok(wires.every((item) => item.isOpen()))
})

test('a rebuild rejects wrong files and reports a different encoding', async (t) => {
  const root = await t.tmp()
  const node = await openStore(t, `${root}/n`)
  const folder = await writeTree(`${root}/from`, { a: 'one' })
  const pack = await packTree(disk, folder)
  const artifact = artifactOf(pack)
  const other = { ...artifact, tree: { ...artifact.tree, key: fromHex('11'.repeat(32)) } }
  t.is(await node.store.rebuild(other, folder), 'differs')
  t.ok(node.log.some(({ event }) => event === 'REBUILD_DIFFERS'))
  t.absent(await node.store.hasWhole(other.tree))
  const wrong = { ...artifact, treeDigest: fromHex('11'.repeat(32)) }
  t.is(await codeOf(node.store.rebuild(wrong, folder)), 'HASH_MISMATCH')
})

test('a core above 16 MiB is built in batches, a half-built one cleared', async (t) => {
  const root = await t.tmp()
  const one = await openStore(t, `${root}/p`)
  const pack = await packTree(disk, await writeTree(`${root}/from`, { app: noise(17 * MIB, 5) }))
  t.ok(pack.core.bytes > 16 * MIB)
  await one.store.buildTreeCore(pack)
  t.ok(await one.store.hasWhole(pack.core))
  t.is(await disk.stat(`${root}/p/feeds/building`), null)
  await one.store.close()
  const journal = `${'22'.repeat(32)} ${toHex(pack.core.key)}\n`
  await disk.writeDurable(`${root}/p/feeds/building`, fromText(journal))
  const two = await openStore(t, `${root}/p`)
  t.ok(await two.store.hasWhole(pack.core), 'complete after a restart')
  t.is(await disk.stat(`${root}/p/feeds/building`), null)
  await two.store.drop(pack.core)
  t.absent(await two.store.hasWhole(pack.core))
})

test('pruning keeps exactly the wanted cores, whichever way they were built', async (t) => {
  const root = await t.tmp()
  const one = await openStore(t, `${root}/p`)
  const packs = []
  for (const [seed, bytes] of [17 * MIB, 17 * MIB, KIB, KIB].entries()) {
    const pack = await packTree(
      disk,
      await writeTree(`${root}/${seed}`, { app: noise(bytes, seed + 1) })
    )
    await one.store.buildTreeCore(pack)
    packs.push(pack.core)
  }
  const kept = [packs[0]!, packs[2]!]
  t.is(await one.store.dropAllExcept(packs), 0)
  t.is(await one.store.dropAllExcept(kept), 2)
  t.is(await one.store.dropAllExcept(kept), 0, 'nothing of a deleted core is opened')
  t.alike(await Promise.all(packs.map((core) => one.store.hasWhole(core))), [
    true,
    false,
    true,
    false
  ])
  await one.store.close()
  const cores = new CoreManager(new Corestore(`${root}/p/cores`))
  t.teardown(() => cores.store.close())
  t.is(await cores.storedBytes(), kept[0]!.bytes + kept[1]!.bytes, 'each core counts once')
  const listed = []
  for await (const discoveryKey of cores.store.list()) listed.push(discoveryKey)
  t.is(listed.length, 3, 'the two cores, and the temporary name of the large one')
})

test('a fetch from a peer without the needed blocks fails with TIMEOUT and cleans up', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const sparse = await openStore(t, `${root}/s`)
  const clock = new DrivenClock()
  const node = await openStore(t, `${root}/n`, { clock, stallMs: 20_000 })
  const before = await writeTree(`${root}/before`, { 'app.js': old })
  const pack = await packTree(disk, await writeTree(`${root}/from`, after()))
  const artifact = artifactOf(pack)
  await publisher.store.buildTreeCore(pack)
  const connection = link(t, publisher, sparse)
  await sparse.store.fetchTree(artifact, { into: `${root}/version`, reuse: [before] })
  await connection.cut()
  link(t, sparse, node)
  const into = `${root}/into`
  const seen: DownloadProgress[] = []
  const onProgress = (progress: DownloadProgress): unknown => seen.push(progress)
  const failure = codeOf(node.store.fetchTree(artifact, { into, reuse: [], onProgress }))
  await clock.tickUntilSettled(until(() => seen.some(({ peers }) => peers === 1)))
  t.is(await clock.advanceUntilSettled(failure), 'TIMEOUT')
  t.is(await disk.stat(into), null)
})

test('a fetch fails when no peer has the core, and a dropped core is deleted', async (t) => {
  const root = await t.tmp()
  const empty = await openStore(t, `${root}/e`)
  const clock = new DrivenClock()
  const node = await openStore(t, `${root}/n`, { clock, stallMs: 20_000 })
  const pack = await packTree(disk, await writeTree(`${root}/from`, { a: 'one' }))
  link(t, empty, node)
  const options = { into: `${root}/into`, reuse: [] }
  const fetch = (): Promise<void> => node.store.fetchTree(artifactOf(pack), options)
  t.is(await codeOf(clock.advanceUntilSettled(fetch())), 'NO_PEERS')
  // The same connection works once the peer has the core.
  await empty.store.buildTreeCore(pack)
  await clock.tickUntilSettled(fetch())
  t.ok(await node.store.hasWhole(pack.core))
  await node.store.drop(pack.core)
  t.absent(await node.store.hasWhole(pack.core))
})

test('a seeder fetches a raw core and becomes a source', async (t) => {
  const root = await t.tmp()
  const publisher = await openStore(t, `${root}/p`)
  const seeder = await openStore(t, `${root}/c`)
  const pack = await packTree(disk, await writeTree(`${root}/from`, { app: noise(MIB, 5) }))
  await publisher.store.buildTreeCore(pack)
  link(t, publisher, seeder)
  publisher.store.holders(pack.core)
  await seeder.store.fetchCore(pack.core)
  t.ok(await seeder.store.hasWhole(pack.core))
  await until(() => publisher.store.holders(pack.core) === 1)
})
