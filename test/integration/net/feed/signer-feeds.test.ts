/** Replication of signer feeds and protection against forks. */
import { cp } from 'node:fs/promises'
import test from 'brittle'
import type { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import { feedKey } from '../../../../lib/core/artifact/core-hasher.ts'
import { fromText, toHex, toText } from '../../../../lib/core/base/bytes.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { link, openStore, signer } from '../../../support/net/feed/stores.ts'
import { until } from '../../../support/wait.ts'
import { codeOf } from '../../../support/error-code.ts'
import { feedBlocksKept, feedBlocksRead } from '../../../../lib/core/base/limits.ts'

/** Collects the blocks a store reads; the listener returns `useful`. */
function collect(store: ReleaseStore, useful = true): string[] {
  const texts: string[] = []
  store.onBlock((_feed, index, bytes) => {
    texts.push(`${index} ${toText(bytes.subarray(0, 20))}`)
    return useful
  })
  return texts
}

test('statements of two signers arrive by their feeds, also those appended later', async (t) => {
  const root = await t.tmp()
  const [a, b] = [await openStore(t, `${root}/a`), await openStore(t, `${root}/b`)]
  const reader = await openStore(t, `${root}/r`)
  const texts = collect(reader.store)
  const keys = [feedKey(signer(1).key), feedKey(signer(2).key)]
  const own = await a.store.ownFeed(signer(1))
  t.is(toHex(own.key), toHex(keys[0]!))
  await own.append(fromText('one'))
  const other = await b.store.ownFeed(signer(2))
  await other.append(fromText('two'))
  await reader.store.openFeeds(keys)
  link(t, a, reader)
  link(t, b, reader)
  await until(() => texts.length === 2)
  await own.append(fromText('three'))
  await until(() => texts.length === 3)
  t.alike(texts.toSorted(), ['0 one', '0 two', '1 three'])
  t.is(reader.store.feeds().length, 2)
  await until(() => a.store.holders({ key: own.key, blocks: own.length }) === 1)
  t.is(await codeOf(own.append(new Uint8Array(64 * KIB + 1))), 'OVER_LIMIT')
  t.is(await codeOf(reader.store.openFeeds([...keys, ...keys, ...keys])), 'OVER_LIMIT')
})

test('feeds are read again at every start, without a peer', async (t) => {
  const root = await t.tmp()
  const a = await openStore(t, `${root}/a`)
  const one = await openStore(t, `${root}/r`)
  const own = await a.store.ownFeed(signer(1))
  for (const text of ['one', 'two', 'three']) await own.append(fromText(text))
  const texts = collect(one.store)
  await one.store.openFeeds([own.key])
  const connection = link(t, a, one)
  await until(() => texts.length === 3)
  await connection.cut()
  await one.store.close()
  const two = await openStore(t, `${root}/r`)
  const again = collect(two.store)
  await two.store.openFeeds([own.key])
  await until(() => again.length === 3)
  t.alike(again, texts)
})

test('a long feed is read from its end, further back on demand, and stored only in part', async (t) => {
  const root = await t.tmp()
  const [a, early, late] = [
    await openStore(t, `${root}/a`),
    await openStore(t, `${root}/early`),
    await openStore(t, `${root}/late`)
  ]
  const own = await a.store.ownFeed(signer(1))
  const append = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) await own.append(fromText('x'))
  }
  const [ownTexts, earlyTexts, texts] = [a, early, late].map(({ store }) => collect(store))
  await append(20)
  await early.store.openFeeds([own.key])
  const connection = link(t, a, early)
  await until(() => earlyTexts!.length === 20)
  await connection.cut()
  await append(380)
  await a.store.openFeeds([own.key])
  await until(() => ownTexts!.length === feedBlocksRead)

  await late.store.openFeeds([own.key])
  link(t, a, late)
  await until(() => texts!.includes('399 x'))
  await append(1)
  await until(() => texts!.includes('400 x'))
  t.is(texts!.length, feedBlocksRead + 1)
  t.is(texts![0], `${400 - feedBlocksRead} x`)
  late.store.readEarlier(() => !texts!.includes('300 x'))
  await until(() => texts!.includes('300 x'))
  t.is(new Set(texts).size, texts!.length, 'no block is read twice')

  const stored = (blocks: number): Promise<boolean> =>
    a.store.hasWhole({ key: own.key, blocks, bytes: 0 })
  await until(async () => !(await stored(400 - feedBlocksKept)))
  link(t, a, early)
  await until(() => earlyTexts!.includes('400 x'))
  t.pass('a copy that is older than all stored blocks catches up')
})

test('a feed that an older version took for junk is read again', async (t) => {
  const root = await t.tmp()
  const a = await openStore(t, `${root}/a`)
  const own = await a.store.ownFeed(signer(1))
  await own.append(fromText('one'))
  await disk.makeFolder(`${root}/r/feeds`)
  await disk.writeDurable(`${root}/r/feeds/${toHex(own.key)}.junk`, fromText('{"index":4349}\n'))
  const reader = await openStore(t, `${root}/r`)
  const texts = collect(reader.store)
  await reader.store.openFeeds([own.key])
  link(t, a, reader)
  await until(() => texts.length === 1)
  t.is(await reader.store.proofAgainst(own.key), null)
})

test('a store that is open elsewhere is LOCKED', async (t) => {
  const root = await t.tmp()
  await openStore(t, `${root}/a`)
  t.is(await codeOf(openStore(t, `${root}/a`)), 'LOCKED')
})

test('a corrupt cache is recreated, but a corrupt signer store is not', async (t) => {
  const root = await t.tmp()
  const one = await openStore(t, `${root}/a`)
  await one.store.close()
  await disk.writeDurable(`${root}/a/cores/db/CURRENT`, fromText('no such thing'))
  t.is(await codeOf(openStore(t, `${root}/a`)), 'INTERNAL')
  const two = await openStore(t, `${root}/a`, { cache: true })
  t.ok(two.log.some(({ event }) => event === 'store-reset'))
})

test('a copied store is STORE_MOVED; a copied cache is reset without forking', async (t) => {
  const root = await t.tmp()
  const firstStore = await openStore(t, `${root}/a`)
  await (await firstStore.store.ownFeed(signer(1))).append(fromText('one'))
  await firstStore.store.close()
  await cp(`${root}/a`, `${root}/b`, { recursive: true })
  t.is(await codeOf(openStore(t, `${root}/b`)), 'STORE_MOVED')
  const cache = await openStore(t, `${root}/b`, { cache: true })
  t.ok(cache.log.some(({ event }) => event === 'store-reset'))
  const again = await cache.store.ownFeed(signer(1))
  t.is(await codeOf(again.append(fromText('fork'))), 'EQUIVOCATION', 'the marks are still there')
})

test('a restored store refuses to append until it has the missing blocks from a peer', async (t) => {
  const root = await t.tmp()
  const pair = signer(1)
  const a = await openStore(t, `${root}/a`)
  const peer = await openStore(t, `${root}/p`)
  const own = await a.store.ownFeed(pair)
  const texts = collect(peer.store)
  await peer.store.openFeeds([own.key])
  const connection = link(t, a, peer)
  for (const text of ['one', 'two', 'three']) await own.append(fromText(text))
  await until(() => texts.length === 3)
  await connection.cut()
  await a.store.close()
  // Simulate a lost store. The marks are kept outside it and record the feed length.
  await disk.remove(`${root}/a/cores`)
  const again = await openStore(t, `${root}/a`)
  const shorter = await again.store.ownFeed(pair)
  t.is(shorter.length, 0)
  t.is(await codeOf(shorter.append(fromText('fork'))), 'EQUIVOCATION')
  link(t, again, peer)
  t.is(await shorter.settle({ peers: 1, withinMs: 60_000 }), 1)
  t.is(shorter.length, 3)
  t.is(await shorter.append(fromText('four')), 3)
  await until(() => texts.length === 4)
  t.alike(texts, ['0 one', '1 two', '2 three', '3 four'])
})

test('a copied key without a mark syncs the feed from peers and does not fork it', async (t) => {
  const root = await t.tmp()
  const a = await openStore(t, `${root}/a`)
  const peer = await openStore(t, `${root}/p`)
  const own = await a.store.ownFeed(signer(1))
  const texts = collect(peer.store)
  await peer.store.openFeeds([own.key])
  const connection = link(t, a, peer)
  await own.append(fromText('one'))
  await until(() => texts.length === 1)
  await connection.cut()
  const copy = await openStore(t, `${root}/copy`)
  const twin = await copy.store.ownFeed(signer(1))
  link(t, copy, peer)
  await twin.settle({ peers: 1, withinMs: 60_000 })
  t.is(await twin.append(fromText('two')), 1)
  await until(() => texts.length === 2)
})
