/** Statement delivery over feeds and gossip together when feeds fail. */
import test, { type TestContext } from 'brittle'
import { fromText, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { feedJunkBlocksMax } from '../../lib/core/base/limits.ts'
import { feedKey } from '../../lib/core/artifact/core-hasher.ts'
import type { FeedAlarm } from '../../lib/net/feed/signer-feeds/feed-reader.ts'
import type { ReleaseStore } from '../../lib/net/feed/release-store.ts'
import { toZ32 } from '../../lib/core/trust/z32.ts'
import { refusals } from '../../lib/core/trust/queries/release-permission.ts'
import { rogue } from '../support/net/feed/rogue-feed.ts'
import { link, openStore, signer, type TestStore } from '../support/net/feed/stores.ts'
import {
  actNetwork,
  actNode,
  attestBy,
  secondTrust,
  type ActNetwork,
  type ActNode
} from '../support/net/signer-evidence.ts'
import type { NodeOptions } from '../support/net/test-network.ts'
import { person, testNowMs } from '../support/core/statements.ts'
import { waitFor } from '../support/wait.ts'

/** A node with gossip and a store, connected as in the daemon. */
interface FeedNode extends ActNode {
  readonly store: ReleaseStore
  /** Blocks received from feeds. */
  readonly blocks: readonly Bytes[]
  readonly alarms: readonly FeedAlarm[]
}

const feeds: readonly Bytes[] = [1, 2, 3, 4].map((number) => feedKey(signer(number).key))
const [forkedFeed] = feeds as [Bytes, Bytes, Bytes, Bytes]

async function feedNode(
  t: TestContext,
  network: ActNetwork,
  {
    folder,
    stallMs = 500,
    ...options
  }: NodeOptions & { readonly folder: string; readonly stallMs?: number }
): Promise<FeedNode> {
  const node = await actNode(t, network, options)
  const { authority, pool, gossip } = node
  const { store } = await openStore(t, folder, { stallMs })
  const alarms: FeedAlarm[] = []
  store.onAlarm((alarm) => alarms.push(alarm))
  const blocks: Bytes[] = []
  store.onBlock(async (_feed, _index, bytes) => {
    blocks.push(bytes)
    if (bytes[0] === 1) return pool.offer(bytes, testNowMs).answer !== 'rejected'
    const verdict = await authority.intake(bytes, 'feed')
    return verdict.tag !== 'refused'
  })
  const open = async (): Promise<void> =>
    await store.openFeeds(authority.trustState.trust?.body.feeds ?? [])
  authority.onChange(() => void open())
  await open()
  const stop = gossip.onStream((stream, peer) => store.replicate(stream, peer))
  t.teardown(stop, { order: 1 })
  return { ...node, store, blocks, alarms }
}

const knows = ({ authority }: ActNode, id: Bytes): boolean =>
  authority.trustState.held.has(toHex(id))

const paused = ({ authority }: ActNode, { release }: ActNetwork): boolean =>
  refusals(authority.trustState, release).paused.length > 0

const asStore = (owner: { readonly store: object }): TestStore => owner as TestStore

test('S29 a new node that sees both branches still receives every statement', async (t) => {
  const dir = await t.tmp()
  const network = actNetwork([5], { feeds: [forkedFeed] })
  const { first, release, pause } = network.statements
  const second = secondTrust(network, { feeds: [forkedFeed] })
  const [a, b] = [await rogue(t, `${dir}/a`), await rogue(t, `${dir}/b`)]
  await a.core.append([first, release])
  await b.core.append([first, fromText('of no use'), pause, second])

  const one = await feedNode(t, network, { folder: `${dir}/1`, knows: [first] })
  link(t, asStore(a), one)
  await waitFor('one branch', () => knows(one, network.release))
  const two = await feedNode(t, network, { folder: `${dir}/2`, knows: [first] })
  link(t, asStore(b), two)
  await waitFor('the other', () => two.authority.trustState.trust?.body.version === 2)
  t.alike([paused(one, network), knows(two, network.release)], [false, false])

  const peers = [one, two].map(({ gossip }) => gossip.address()!)
  const fresh = await feedNode(t, network, { folder: `${dir}/3`, peers })
  link(t, asStore(a), fresh)
  link(t, asStore(b), fresh)
  await waitFor('all of it', () =>
    [fresh, one, two].every(
      (node) =>
        paused(node, network) &&
        knows(node, network.release) &&
        node.authority.trustState.trust?.body.version === 2
    )
  )
  await waitFor('the fork is seen where both branches meet', () => fresh.alarms.length > 0)
  t.is(fresh.alarms[0]?.code, 'FEED_FORK')
  t.ok(fresh.alarms[0]!.text.includes(toZ32(forkedFeed)), 'the feed is reported')
  t.is(fresh.store.feeds()[0]?.state, 'forked')
})

test('S35 a control reaches all nodes without any working feed', async (t) => {
  const dir = await t.tmp()
  const network = actNetwork([5], { feeds })
  const { first, release, pause } = network.statements
  const nodes: FeedNode[] = []
  for (const number of [0, 1, 2]) {
    const before = nodes.at(-1)?.gossip.address()
    const peers = before ? [before] : []
    nodes.push(await feedNode(t, network, { folder: `${dir}/${number}`, knows: [first], peers }))
  }
  const [head, , last] = nodes as [FeedNode, FeedNode, FeedNode]
  const owner = await rogue(t, `${dir}/owner`)
  link(t, asStore(owner), head)
  await owner.core.append([first, release])
  await waitFor('the release, from the feed on', () =>
    nodes.every((node) => knows(node, network.release))
  )
  await owner.core.truncate(1)
  await owner.core.append([fromText('hidden'), fromText('more')])
  await waitFor('the fork', () => {
    head.store.checkForForks()
    return head.alarms.length === 1
  })
  await owner.close()
  const publisher = await actNode(t, network, {
    knows: [first, release, pause],
    peers: [head.gossip.address()!]
  })
  await waitFor('one node has it', () => paused(head, network))
  await publisher.gossip.close()
  await waitFor('all have it', () => nodes.every((node) => paused(node, network)))
  t.is(last.store.feeds().length, 4)
  t.alike(
    head.store
      .feeds()
      .map(({ state }) => state)
      .toSorted(),
    ['forked', 'reading', 'reading', 'reading']
  )
})

test('S26 S35 a new trust replaces a forked feed', async (t) => {
  const dir = await t.tmp()
  const network = actNetwork([5], { feeds: [forkedFeed] })
  const { first, release } = network.statements
  const owner = await rogue(t, `${dir}/owner`)
  await owner.core.append([first, fromText('one')])
  const node = await feedNode(t, network, { folder: `${dir}/node`, knows: [first] })
  link(t, asStore(owner), node)
  // Wait first: truncating a block with a request in flight drops the connection.
  await waitFor('read', () => node.blocks.length === 2)
  await owner.core.truncate(1)
  await owner.core.append([fromText('hidden'), fromText('more')])
  await waitFor('the fork', () => {
    node.store.checkForForks()
    return node.alarms.length === 1
  })
  const other = await openStore(t, `${dir}/other`)
  const own = await other.store.ownFeed(signer(2))
  await own.append(release)
  link(t, other, node)
  await node.authority.intake(secondTrust(network, { feeds: [own.key] }), 'a file')
  await waitFor('the release, by the new feed', () => knows(node, network.release))
  t.alike(
    node.store.feeds().map(({ key, state }) => [toHex(key), state]),
    [[toHex(own.key), 'reading']]
  )
  t.is(node.alarms.length, 1)
})

test('attestations from a feed are counted', async (t) => {
  const dir = await t.tmp()
  const network = actNetwork([5], { feeds: [forkedFeed] })
  const { first, release } = network.statements
  const writer = await openStore(t, `${dir}/writer`)
  const own = await writer.store.ownFeed(signer(1))
  await own.append(release)
  await own.append(attestBy(network, person(8)))
  const node = await feedNode(t, network, { folder: `${dir}/node`, knows: [first] })
  link(t, writer, node)
  await waitFor('an organisation has built it', () => {
    const seen = node.pool.attestations(toHex(network.release), 0, testNowMs)
    return seen.organisations.join() === 'org-8'
  })
  t.alike(node.alarms, [])
})

test('S27 forged attestations count as junk', async (t) => {
  const dir = await t.tmp()
  const network = actNetwork([5], { feeds: [forkedFeed] })
  const owner = await rogue(t, `${dir}/owner`)
  const forged = attestBy(network, person(8))
  const blocks = Array.from({ length: feedJunkBlocksMax }, (_, index) => {
    const block = Uint8Array.from(forged)
    block[block.length - 1]! ^= 1 + (index & 127)
    return block
  })
  await owner.core.append(blocks)
  const { first, release } = network.statements
  // One block that a busy machine delivers late would end the count.
  const options = { folder: `${dir}/node`, knows: [first, release], stallMs: 30_000 }
  const node = await feedNode(t, network, options)
  link(t, asStore(owner), node)
  await waitFor('dropped', () => node.alarms.length === 1, { timeoutMs: 120_000 })
  t.is(node.alarms[0]?.code, 'FEED_JUNK')
  t.alike(node.pool.attestations(toHex(network.release), 0, testNowMs).organisations, [])
})
