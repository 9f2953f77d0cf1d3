/** Store behaviour with forked, junk-filled, incomplete and dead feeds. */
import test, { type TestContext } from 'brittle'
import { feedKey } from '../../lib/core/artifact/core-hasher.ts'
import type { FeedAlarm } from '../../lib/net/feed/signer-feeds/feed-reader.ts'
import { fromText, toHex, toText, type Bytes } from '../../lib/core/base/bytes.ts'
import { feedJunkBlocksMax } from '../../lib/core/base/limits.ts'
import type { Clock } from '../../lib/core/base/ports.ts'
import { MIB } from '../../lib/core/base/units.ts'
import { rogue, type Rogue } from '../support/net/feed/rogue-feed.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import { link, openStore, signer, type TestStore } from '../support/net/feed/stores.ts'
import { DrivenClock } from '../support/clocks.ts'
import { until } from '../support/wait.ts'

interface Reader extends TestStore {
  readonly texts: string[]
  readonly alarms: FeedAlarm[]
}

async function reader(
  t: TestContext,
  folder: string,
  useful = true,
  clock?: Clock
): Promise<Reader> {
  const opened = await openStore(t, folder, clock && { clock, stallMs: 800 })
  const texts: string[] = []
  const alarms: FeedAlarm[] = []
  opened.store.onBlock((_feed, _index, bytes) => {
    texts.push(toText(bytes.subarray(0, 20)))
    return useful
  })
  opened.store.onAlarm((alarm) => alarms.push(alarm))
  await opened.store.openFeeds([feed])
  return { ...opened, texts, alarms }
}

/**
 * Captures hypercore's `console.log` lines. Output is passed through because brittle uses it too.
 */
function watchStdout(t: TestContext): string[] {
  /* oxlint-disable no-console -- hypercore's own printing is what this looks at */
  const lines: string[] = []
  const print = console.log
  console.log = (...parts: unknown[]) => {
    if (String(parts[0]).includes('[hypercore]')) lines.push(String(parts[0]))
    print(...parts)
  }
  t.teardown(
    () => {
      console.log = print
    },
    { order: 3 }
  )
  /* oxlint-enable no-console */
  return lines
}

const feed: Bytes = feedKey(signer(1).key)

function connect(t: TestContext, a: Rogue | Reader, b: Reader): ReturnType<typeof link> {
  return link(t, a, b)
}

/** Asserts that the feed is blocked, with proof, and stays blocked after a restart. */
async function assertBlocked(
  t: TestContext,
  node: Reader,
  state: 'forked' | 'junk'
): Promise<void> {
  t.is(node.store.feeds()[0]?.state, state)
  t.ok((await node.store.proofAgainst(feed))!.length > 2)
  await node.store.close()
  const again = await openStore(t, node.folder)
  const alarms: FeedAlarm[] = []
  again.store.onAlarm((alarm) => alarms.push(alarm))
  await again.store.openFeeds([feed])
  await again.store.openFeeds([feed])
  const shut = { key: feed, state, isDead: false, length: 0, peers: 0 }
  t.alike(again.store.feeds(), [shut], 'the feed is still reported')
  t.is(alarms.length, 1, 'reported once after each start')
  t.ok(alarms[0]!.text.startsWith(`feed ${toZ32(feed)}: `), 'the alarm names the feed')
  t.ok(
    again.log.some(({ event, facts }) => event === 'feed-shut' && facts?.['feed'] === toHex(feed))
  )
}

test('S26 a truncated feed is blocked permanently; earlier blocks are kept', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  const node = await reader(t, `${dir}/node`)
  const wire = connect(t, owner, node)
  await owner.core.append([fromText('one'), fromText('release')])
  await until(() => node.texts.length === 2)
  await owner.core.truncate(1)
  await owner.core.append([fromText('hidden'), fromText('more')])
  await until(() => {
    node.store.checkForForks()
    return node.alarms.length === 1
  })
  t.is(node.alarms[0]?.code, 'FEED_FORK')
  t.alike(node.texts, ['one', 'release'], 'the new branch was never read')
  await wire.cut()
  await assertBlocked(t, node, 'forked')
})

test('S29 a fork blocks only that feed and prints nothing to stdout', async (t) => {
  const dir = await t.tmp()
  const [a, b] = [await rogue(t, `${dir}/a`), await rogue(t, `${dir}/b`)]
  const printed = watchStdout(t)
  const node = await reader(t, `${dir}/node`)
  connect(t, a, node)
  await a.core.append([fromText('one'), fromText('two'), fromText('three')])
  await until(() => node.texts.length === 3)
  await b.core.append([fromText('one'), fromText('evil')])
  connect(t, b, node)
  await until(() => node.alarms.length === 1)
  t.is(node.alarms[0]?.code, 'FEED_FORK')
  t.alike(node.texts, ['one', 'two', 'three'])
  t.alike(printed, [])
  t.ok(
    node.log.some(({ event }) => event === 'hypercore'),
    'an event is logged'
  )
  const other = await openStore(t, `${dir}/other`)
  const own = await other.store.ownFeed(signer(2))
  await own.append(fromText('by another feed'))
  link(t, other, node)
  await node.store.openFeeds([feed, own.key])
  await until(() => node.texts.includes('by another feed'))
  await assertBlocked(t, node, 'forked')
})

test('S27 a feed of junk is ignored after 4,096 blocks without a useful one', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  const junk = Array.from({ length: feedJunkBlocksMax + 500 }, (_, i) => fromText(`junk ${i}`))
  await owner.core.append(junk)
  const node = await reader(t, `${dir}/node`, false)
  const wire = connect(t, owner, node)
  await until(() => node.alarms.length === 1)
  t.is(node.alarms[0]?.code, 'FEED_JUNK')
  t.is(node.texts.length, feedJunkBlocksMax)
  await wire.cut()
  await assertBlocked(t, node, 'junk')
})

test('S28 a block above 64 KiB is dropped and its feed is ignored', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  await owner.core.append([fromText('one'), new Uint8Array(15 * MIB), fromText('after')])
  const node = await reader(t, `${dir}/node`)
  const wire = connect(t, owner, node)
  await until(() => node.alarms.length === 1)
  t.is(node.alarms[0]?.code, 'FEED_JUNK')
  t.is(node.texts[0], 'one')
  t.absent(node.texts.some((text) => text.startsWith('\u0000')))
  await wire.cut()
  await assertBlocked(t, node, 'junk')
})

test('S30 a withheld block is skipped and later fetched from another peer', async (t) => {
  const dir = await t.tmp()
  const owner = await rogue(t, `${dir}/owner`)
  const other = await reader(t, `${dir}/other`)
  const wire = connect(t, owner, other)
  await owner.core.append([fromText('one'), fromText('withheld'), fromText('three')])
  await until(() => other.texts.length === 3)
  await wire.cut()
  await owner.core.clear(1, 2)
  const clock = new DrivenClock()
  const node = await reader(t, `${dir}/node`, true, clock)
  connect(t, owner, node)
  await until(() => node.texts.length === 1)
  await clock.tickUntilSettled(until(() => node.texts.length === 2))
  t.alike(node.texts, ['one', 'three'])
  connect(t, other, node)
  await owner.core.append(fromText('four'))
  await clock.tickUntilSettled(until(() => node.texts.length === 4))
  t.alike(node.texts.toSorted(), ['four', 'one', 'three', 'withheld'])
})

test('S35 a dead feed does not block a live one', async (t) => {
  const dir = await t.tmp()
  const live = await openStore(t, `${dir}/live`)
  const own = await live.store.ownFeed(signer(2))
  await own.append(fromText('alive'))
  const node = await reader(t, `${dir}/node`)
  await node.store.openFeeds([feed, own.key])
  link(t, live, node)
  await until(() => node.texts.length === 1)
  t.alike(node.texts, ['alive'])
  const dead = node.store.feeds().find((view) => toHex(view.key) === toHex(feed))
  t.is(dead?.length, 0)
  t.is(dead?.state, 'reading')
  await node.store.close()
})
