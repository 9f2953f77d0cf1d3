/** Memory and bandwidth limits when reading hostile feeds. */
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import test, { type TestContext } from 'brittle'
import { fromText, toText, type Bytes } from '../../lib/core/base/bytes.ts'
import { feedJunkBlocksMax } from '../../lib/core/base/limits.ts'
import { KIB, MIB } from '../../lib/core/base/units.ts'
import { feedKey } from '../../lib/core/artifact/core-hasher.ts'
import type { FeedAlarm } from '../../lib/net/feed/signer-feeds/feed-reader.ts'
import { rogue } from '../support/net/feed/rogue-feed.ts'
import { link, openStore, signer, type TestStore } from '../support/net/feed/stores.ts'
import { DrivenClock } from '../support/clocks.ts'
import { until } from '../support/wait.ts'

const feed: Bytes = feedKey(signer(1).key)

setFlagsFromString('--expose-gc')
// `--expose-gc` defines `gc` in new contexts.
const collect = runInNewContext('gc') as () => void

/** Bytes in use after garbage collection. */
function inUse(): number {
  collect()
  const { heapUsed, external } = process.memoryUsage()
  return heapUsed + external
}

async function reader(t: TestContext, folder: string, options?: Parameters<typeof openStore>[2]) {
  const opened = await openStore(t, folder, options)
  const alarms: FeedAlarm[] = []
  const read = { blocks: 0 }
  opened.store.onBlock((_feed, _index, bytes) => {
    read.blocks += 1
    return toText(bytes).startsWith('good')
  })
  opened.store.onAlarm((alarm) => alarms.push(alarm))
  return { ...opened, alarms, read }
}

const batch = (count: number): Bytes[] =>
  Array.from({ length: count }, (_, index) => new Uint8Array(4 * KIB).fill(index + 1))

const junk = (count: number): Bytes[] =>
  Array.from({ length: count }, (_, index) => fromText(`junk ${index}`))

const asStore = (owner: { readonly store: object }): TestStore => owner as TestStore

test('S27 junk leaves memory flat, and a dropped feed costs no more bytes', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  for (let count = 0; count < feedJunkBlocksMax + 128; count += 128) {
    await owner.core.append(batch(128))
  }
  const node = await reader(t, `${dir}/node`)
  await node.store.openFeeds([feed])
  const connection = link(t, asStore(owner), node)
  await until(() => node.read.blocks >= 128)
  const before = inUse()
  let peak = 0
  for (let mark = 1_024; mark <= feedJunkBlocksMax; mark += 1_024) {
    await until(() => node.read.blocks >= mark)
    peak = Math.max(peak, inUse() - before)
  }
  await until(() => node.alarms.length === 1)
  t.ok(peak < 8 * MIB, `${Math.round(peak / KIB)} KiB more for 16 MiB of junk`)
  t.is(node.read.blocks, feedJunkBlocksMax, 'no further blocks are read')
  await until(() => owner.core.peers.length === 0)
  const bytes = connection.bytes.value
  await owner.core.append(batch(256))
  const other = await openStore(t, `${dir}/other`)
  const own = await other.store.ownFeed(signer(2))
  await own.append(fromText('good'))
  link(t, other, node)
  await node.store.openFeeds([feed, own.key])
  await until(() => node.read.blocks === feedJunkBlocksMax + 1)
  t.ok(
    connection.bytes.value - bytes < 16 * KIB,
    `${connection.bytes.value - bytes} bytes for another MiB`
  )
})

test('S27 a useful block resets the junk count', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  await owner.core.append([...junk(100), fromText('good')])
  await owner.core.append(junk(feedJunkBlocksMax - 1))
  const node = await reader(t, `${dir}/node`)
  await node.store.openFeeds([feed])
  link(t, asStore(owner), node)
  await until(() => node.read.blocks === feedJunkBlocksMax + 100)
  t.alike(node.alarms, [])
  await owner.core.append(fromText('the last straw'))
  await until(() => node.alarms.length === 1)
  t.is(node.alarms[0]?.code, 'FEED_JUNK')
})

test('S28 a maximum-size block is not retained in memory', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  await owner.core.append(new Uint8Array(15 * MIB))
  const node = await reader(t, `${dir}/node`)
  await node.store.openFeeds([feed])
  const before = inUse()
  const rssBefore = process.memoryUsage().rss
  link(t, asStore(owner), node)
  await until(() => node.alarms.length === 1)
  const rss = process.memoryUsage().rss - rssBefore
  t.comment(`resident memory of both ends grew by ${Math.round(rss / MIB)} MiB`)
  t.is(node.read.blocks, 0)
  await until(() => owner.core.peers.length === 0)
  await until(() => inUse() - before < 8 * MIB)
  t.pass('no junk is retained in memory')
})

test('S30 withheld blocks delay neither other feeds nor shutdown', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  await owner.core.append([fromText('good 0'), fromText('good 1'), fromText('good 2')])
  await owner.core.clear(0, 2)
  const other = await openStore(t, `${dir}/other`)
  const own = await other.store.ownFeed(signer(2))
  await own.append(fromText('good elsewhere'))
  const clock = new DrivenClock()
  const node = await reader(t, `${dir}/node`, { clock, stallMs: 800 })
  await node.store.openFeeds([feed, own.key])
  link(t, asStore(owner), node)
  link(t, other, node)
  await until(() => node.read.blocks === 1)
  t.is(node.store.feeds()[1]?.length, 1, 'the other feed is fully read')
  await clock.tickUntilSettled(until(() => node.read.blocks === 2))
  t.alike(node.alarms, [], 'two gaps are skipped and the third block is read')
  await node.store.close()
  t.pass('close does not wait for blocks')
})
