/** Choice of download route (patch, chain, solid, chunks) and fallback between routes. */
import test, { type TestContext } from 'brittle'
import { rename } from 'node:fs/promises'
import { CoreHasher } from '../../../lib/core/artifact/core-hasher.ts'
import { routeBlockBytes } from '../../../lib/core/artifact/patch/core-index.ts'
import { verifyTree } from '../../../lib/core/artifact/scan.ts'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import { KIB } from '../../../lib/core/base/units.ts'
import type { DownloadProgress } from '../../../lib/net/feed/download/progress.ts'
import { disk, noise, type TreeSpec } from '../../support/core/artifact/trees.ts'
import { baseOf, publish, release, spec, type Release } from '../../support/net/feed/releases.ts'
import { link, openStore, type TestStore } from '../../support/net/feed/stores.ts'
import { DrivenClock } from '../../support/clocks.ts'
import { codeOf } from '../../support/error-code.ts'

/** The routes taken by the store's completed fetches. */
function routesTaken({ log }: TestStore): unknown[] {
  return log.filter(({ event }) => event === 'fetched').map(({ facts }) => facts?.['route'])
}

function countLogged({ log }: TestStore, event: string): number {
  return log.filter((entry) => entry.event === event).length
}

async function pair(t: TestContext, root: string) {
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`)
  return { publisher, node, gossip: link(t, publisher, node) }
}

test('S109 a patched node serves the full tree after the publisher has left', async (t) => {
  const root = await t.tmp()
  const { publisher, node, gossip } = await pair(t, root)
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  await publish(publisher, b)
  const into = `${root}/tmp`
  const seen: DownloadProgress[] = []
  const onProgress = (progress: DownloadProgress): unknown => seen.push(progress)
  await node.store.fetchTree(b.artifact, { into, bases: [baseOf(a)], onProgress })
  await verifyTree(disk, into, b.artifact)
  t.alike(routesTaken(node), ['patch'])
  t.ok(gossip.bytes.value < 20_000, `${gossip.bytes.value} bytes on the wire`)
  const last = seen.at(-1)!
  t.is(last.route, 'patch')
  t.is(last.blocks, last.blocksNeeded)
  t.is(last.bytes, last.bytesNeeded)
  t.ok(last.rate > 0 && last.peers === 1 && last.msLeft === 0)
  await rename(into, `${root}/version`)
  t.is(await node.store.rebuild(b.artifact, `${root}/version`), 'rebuilt')
  await gossip.cut()
  await publisher.store.close()
  const newcomer = await openStore(t, `${root}/c`)
  link(t, node, newcomer)
  await newcomer.store.fetchTree(b.artifact, { into: `${root}/new` })
  await verifyTree(disk, `${root}/new`, b.artifact)
  t.alike(routesTaken(newcomer), ['chunks'], 'no peer has the solid stream')
  t.is(countLogged(newcomer, 'PATCH_FAILED'), 0)
})

test('a node that waited for the publisher to return still uses the patch', async (t) => {
  const root = await t.tmp()
  const clock = new DrivenClock()
  const publisher = await openStore(t, `${root}/p`)
  const node = await openStore(t, `${root}/n`, { clock, stallMs: 600_000 })
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  await publish(publisher, b)
  const into = `${root}/into`
  const fetched = node.store.fetchTree(b.artifact, { into, bases: [baseOf(a)] })
  while (countLogged(node, 'index-failed') === 0) await clock.advance(1_000)
  await clock.advance(300_000)
  link(t, publisher, node)
  await clock.tickUntilSettled(fetched)
  await verifyTree(disk, into, b.artifact)
  t.alike(routesTaken(node), ['patch'])
})

test('a patch chain upgrades an older release and removes intermediate trees', async (t) => {
  const root = await t.tmp()
  const { publisher, node, gossip } = await pair(t, root)
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  const c = await release(root, spec(3), [b])
  const d = await release(root, spec(4), [c])
  for (const item of [b, c, d]) await publish(publisher, item)
  const into = `${root}/op/tree`
  const others = [a, b, c].map(({ artifact }) => artifact)
  await node.store.fetchTree(d.artifact, { into, bases: [baseOf(a)], others })
  await verifyTree(disk, into, d.artifact)
  t.alike(routesTaken(node), ['chain'])
  t.alike(await disk.list(`${root}/op`), ['tree'])
  t.ok(gossip.bytes.value < 40_000, `${gossip.bytes.value} bytes on the wire`)
})

test('a node without a base uses the solid stream and can resume it', async (t) => {
  const root = await t.tmp()
  const { publisher, node } = await pair(t, root)
  const one = await release(root, similarFiles(noise(700 * KIB, 3)))
  await publish(publisher, one)
  const abort = new AbortController()
  const onProgress = ({ blocks }: DownloadProgress): void => {
    if (blocks >= 2) abort.abort(new Error('stop here'))
  }
  const into = `${root}/into`
  const first = node.store.fetchTree(one.artifact, { into, signal: abort.signal, onProgress })
  await t.exception(first, /stop here/)
  t.is(await disk.stat(into), null)
  const seen: DownloadProgress[] = []
  await node.store.fetchTree(one.artifact, { into, onProgress: (p) => seen.push(p) })
  t.alike(routesTaken(node), ['solid'])
  t.ok(seen[0]!.blocks >= 2, 'stored blocks are reused')
  t.ok(seen.at(-1)!.bytes < one.patches!.core.bytes - routeBlockBytes)
})

/** A copy of the release with a corrupted patch core and an artifact that matches it. */
async function corrupted(
  item: Release,
  corrupt: (block: Bytes, i: number) => Bytes
): Promise<Release> {
  const blocks: Bytes[] = []
  for await (const block of item.patches!.blocks())
    blocks.push(corrupt(block.slice(), blocks.length))
  const hasher = new CoreHasher()
  for (const block of blocks) hasher.push(block)
  const core = hasher.core()
  async function* all(): AsyncGenerator<Bytes> {
    yield* await Promise.resolve(blocks)
  }
  return { ...item, patches: { core, blocks: all }, artifact: { ...item.artifact, patch: core } }
}

test('S34 a patch that yields the wrong tree falls back to chunks', async (t) => {
  const root = await t.tmp()
  const { publisher, node } = await pair(t, root)
  const a = await release(root, spec(1))
  const good = await release(root, spec(2), [a])
  const bad = await corrupted(good, flipped)
  await publish(publisher, bad)
  const into = `${root}/into`
  await node.store.fetchTree(bad.artifact, { into, bases: [baseOf(a)] })
  await verifyTree(disk, into, bad.artifact)
  t.alike(routesTaken(node), ['chunks'])
  t.is(countLogged(node, 'PATCH_FAILED'), 1)
  await disk.remove(into)
  await node.store.fetchTree(bad.artifact, { into, bases: [baseOf(a)] })
  t.is(countLogged(node, 'PATCH_FAILED'), 1, 'a failed route is not retried')
})

test('a corrupt index or modified base falls back to chunks', async (t) => {
  const root = await t.tmp()
  const { publisher, node } = await pair(t, root)
  const a = await release(root, spec(1))
  const b = await release(root, spec(2), [a])
  const bad = await corrupted(b, (block, i) => (i === 0 ? block.fill(7) : block))
  await publish(publisher, b)
  await publish(publisher, bad)
  await node.store.fetchTree(bad.artifact, { into: `${root}/one`, bases: [baseOf(a)] })
  await verifyTree(disk, `${root}/one`, bad.artifact)
  await disk.create(`${a.folder}/new`, noise(9), 0o600)
  await node.store.fetchTree(b.artifact, { into: `${root}/two`, bases: [baseOf(a)] })
  await verifyTree(disk, `${root}/two`, b.artifact)
  t.alike(routesTaken(node), ['chunks', 'chunks'])
})

/** Two similar files, which compress well as a solid stream but share no chunks. */
function similarFiles(text: Bytes): TreeSpec {
  return { a: text, b: text.map((byte, i) => (i % 999 === 0 ? 1 : byte)) }
}

function flipped(block: Bytes, i: number): Bytes {
  if (i > 0) block[block.byteLength - 9]! ^= 1
  return block
}

test('a corrupt solid stream falls back to chunks', async (t) => {
  const root = await t.tmp()
  const { publisher, node } = await pair(t, root)
  const bad = await corrupted(await release(root, similarFiles(noise(300 * KIB, 3))), flipped)
  await publish(publisher, bad)
  await node.store.fetchTree(bad.artifact, { into: `${root}/into` })
  t.alike(routesTaken(node), ['chunks'])
  t.is(countLogged(node, 'PATCH_FAILED'), 1)
})

test('a similar base without a patch downloads only the missing chunks', async (t) => {
  const root = await t.tmp()
  const { publisher, node, gossip } = await pair(t, root)
  const text = noise(1_000 * KIB, 3)
  const now = await release(root, similarFiles(text))
  await publish(publisher, now)
  const old = await release(root, { a: text.subarray(0, 250 * KIB) })
  const into = `${root}/into`
  await node.store.fetchTree(now.artifact, { into, bases: [baseOf(old)] })
  await verifyTree(disk, into, now.artifact)
  t.alike(routesTaken(node), ['solid'], 'most chunks are missing')
  const close = await release(root, { ...similarFiles(text), more: noise(20 * KIB, 4) })
  const before = gossip.bytes.value
  await node.store.drop(now.artifact.tree)
  await node.store.drop(now.artifact.patch!)
  const again = { into: `${root}/again`, bases: [baseOf(close)] }
  await node.store.fetchTree(now.artifact, again)
  await verifyTree(disk, again.into, now.artifact)
  t.alike(routesTaken(node), ['solid', 'chunks'])
  t.ok(gossip.bytes.value - before < 100 * KIB, `${gossip.bytes.value - before} bytes on the wire`)
})

test(
  'chunks from before a solid stream appears fit the budget',
  { timeout: 120_000 },
  async (t) => {
    const root = await t.tmp()
    const { publisher, node } = await pair(t, root)
    const one = await release(root, similarFiles(noise(700 * KIB, 3)))
    await publisher.store.buildTreeCore(one.pack)
    const abort = new AbortController()
    const onProgress = ({ route, blocks, blocksNeeded }: DownloadProgress): void => {
      if (route === 'chunks' && blocks > blocksNeeded / 3) abort.abort(new Error('stop here'))
    }
    const into = `${root}/into`
    const first = { into: `${root}/first`, signal: abort.signal, onProgress }
    await Promise.allSettled([node.store.fetchTree(one.artifact, first)])
    await publish(publisher, one)
    await node.store.fetchTree(one.artifact, { into })
    await t.execution(verifyTree(disk, into, one.artifact))
  }
)

test('a release that exhausts its fetch budget is HELD', async (t) => {
  const root = await t.tmp()
  const { publisher, node, gossip } = await pair(t, root)
  const text = noise(300 * KIB, 3)
  const a = await release(root, { a: text.subarray(0, 80 * KIB) })
  const bad = await corrupted(await release(root, similarFiles(text), [a]), flipped)
  await publish(publisher, bad)
  const options = { into: `${root}/into`, bases: [baseOf(a)] }
  const pending = node.store.fetchTree(bad.artifact, options)
  t.is(await codeOf(pending), 'HELD')
  await t.exception(pending, /fetch budget exceeded: the release has used \d+ of \d+ bytes/)
  t.is(countLogged(node, 'PATCH_FAILED'), 2, 'the patch and the stream')
  const before = gossip.bytes.value
  t.is(await codeOf(node.store.fetchTree(bad.artifact, options)), 'HELD')
  t.ok(gossip.bytes.value - before < 8 * KIB, 'a repeated fetch transfers nothing')
  t.is(await disk.stat(options.into), null)
})
