/** Tests who learns node names and labels in a private network. */
import test, { type TestContext } from 'brittle'
import { fromHex, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { feedKey } from '../../../../lib/core/artifact/core-hasher.ts'
import { linkKeyInput } from '../../../../lib/net/gossip/channel.ts'
import { proveFeedKey } from '../../../../lib/net/gossip/signer-proof.ts'
import { withRouteAliases } from '../../../../lib/net/gossip/status/route-names.ts'
import { privacyExtension } from '../../../../lib/core/records/authority/privacy.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello, HELLO_FEATURE } from '../../../../lib/core/records/frames/hello.ts'
import { signerFrame } from '../../../../lib/core/records/frames/connection.ts'
import { statusWantFrame } from '../../../../lib/core/records/frames/status.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { boxPairOf } from '../../../../lib/core/trust/private/box.ts'
import { makeReport } from '../../../support/publisher/dashboard/samples.ts'
import { dialAsRogue, hello, rejects } from '../../../support/net/rogue-peer.ts'
import {
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  revokeOf,
  seal,
  type Node,
  type NodeOptions
} from '../../../support/net/test-network.ts'
import { waitFor } from '../../../support/wait.ts'

const feedPair = pairOf('feed')
const privately = { feeds: [feedKey(feedPair.key)], ext: [privacyExtension([])] }
const network = makeNetwork('any', privately)
const web = pairOf('n0')
const labels = [{ name: 'customer', value: 'secret-label' }]

const join = (t: TestContext, via: Node | null, options: NodeOptions = {}, of = network) =>
  makeNode(t, of, {
    knows: [of.first],
    feedKeyOf: feedKey,
    peers: via === null ? [] : [via.gossip.address()!],
    ...options
  })

function member(slot: number, of = network) {
  const nodePair = pairOf(`n${slot}`)
  return { nodePair, membership: membershipOf(of, slot, nodePair, { labels }) }
}

function report(node: Node, name = () => 'secret-name'): void {
  node.gossip.names.report({ pair: web, read: () => makeReport({ name: name(), labels }) })
}

const nameAt = ({ gossip }: Node): string | null => gossip.names.nameOf(web.key)
const hasStatus = ({ gossip }: Node): boolean => gossip.status.table.reportOf(web.key) !== null
const mentions = (bytes: Bytes, text: string): boolean =>
  toHex(bytes).includes(toHex(fromText(text)))

test('members and signers learn names and labels, and other peers only the state', async (t) => {
  const node = await join(t, null, member(0))
  const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.status | HELLO_FEATURE.privacy })
  const rogue = await dialAsRogue(t, network, { address: node.gossip.address()!, greeting })
  report(node)
  // The publisher has no invite, and is the only link to the other peers.
  const publisher = await join(t, node, { feedPairs: [feedPair] })
  const other = await join(t, publisher, member(1))
  const stranger = await join(t, publisher, { feedPairs: [pairOf('unlisted')] })
  const ci = await join(t, other)
  await waitFor(
    'the name',
    () => nameAt(other) === 'secret-name' && hasStatus(stranger) && hasStatus(ci)
  )
  await waitFor('the invite', () => other.pool.has(member(0).membership))
  t.alike(publisher.gossip.names.list()[0]?.report.labels, labels)
  t.is(other.gossip.status.table.nameOf(web.key), null, 'a member does not quote it in its status')
  t.is(nameAt(ci), null)
  ci.gossip.names.proveReader(boxPairOf(network.signer))
  await waitFor('the name for a signing key', () => nameAt(ci) === 'secret-name')

  // Asking by id does not help, nor does a proof made for another connection.
  const id = fromHex(node.gossip.names.records.table.idOf(web.key))
  const link = { key: web.key, linkKey: hash([linkKeyInput(web.key)]), outbound: true }
  rogue.channel.send(FRAME.signer, signerFrame.encode(proveFeedKey(link, feedPair)))
  rogue.channel.send(FRAME.namesWant, statusWantFrame.encode([id]))
  const statusId = fromHex(node.gossip.status.table.idOf(web.key))
  const before = rogue.frames.filter(({ number }) => number === FRAME.status).length
  rogue.channel.send(FRAME.statusWant, statusWantFrame.encode([statusId]))
  await waitFor(
    'the status',
    () => rogue.frames.filter(({ number }) => number === FRAME.status).length > before
  )
  await waitFor('the proof is rejected', () => rejects(node.events) > 0)
  t.is(rejects(node.events), 1)
  t.absent(rogue.frames.some(({ bytes }) => mentions(bytes, 'secret-')))
  t.alike(
    stranger.gossip.names.list().map((status) => [status.report.name, status.report.labels]),
    [['', []]]
  )
  t.is(stranger.pool.items.size, 0, 'nor the invites with labels')
})

function reportRoute(node: Node, name: () => string): void {
  const read = () => {
    const risenRoute = { measure: 'failed', old: 0, new: 1e6, others: 0, alias: 0, name: name() }
    const diagnosis = { worksAgain: false, isUnblamed: false, shared: null, compared: null }
    const own = makeReport({ name: 'web', faults: { diagnosis: { ...diagnosis, risenRoute } } })
    return withRouteAliases(own, web.secret, String)
  }
  node.gossip.names.report({ pair: web, read })
}

const routeAt = ({ gossip }: Node) => gossip.names.list()[0]?.report.faults?.diagnosis?.risenRoute

test('only members and signers learn a route, and a poll brings its change along', async (t) => {
  const node = await join(t, null, member(0))
  const greeting = encodeHello({ ...hello, features: HELLO_FEATURE.status | HELLO_FEATURE.privacy })
  const rogue = await dialAsRogue(t, network, { address: node.gossip.address()!, greeting })
  let name = 'GET /secret-one'
  reportRoute(node, () => name)
  const relay = await join(t, node, member(1))
  const publisher = await join(t, relay, { feedPairs: [feedPair] })
  const stranger = await join(t, node)
  await waitFor('the route', () => routeAt(publisher)?.name === name && hasStatus(stranger))
  name = 'GET /secret-two'
  const startMs = Date.now()
  publisher.gossip.status.poll()
  await waitFor('the next route', () => routeAt(publisher)?.name === name)
  t.ok(Date.now() - startMs < 25_000, 'it does not wait for the next offer')
  t.alike([routeAt(stranger)?.name, routeAt(stranger)?.new], [undefined, 1e6])
  t.absent(rogue.frames.some(({ bytes }) => mentions(bytes, 'secret-')))
})

test('a public network gets the figures of a route, and never its name', async (t) => {
  const open = makeNetwork('any')
  const node = await join(t, null, member(0, open), open)
  reportRoute(node, () => 'GET /secret')
  const other = await join(t, node, member(1, open), open)
  await waitFor('the status', () => hasStatus(other))
  t.alike([routeAt(other)?.name, routeAt(other)?.new], [undefined, 1e6])
  t.is(other.gossip.status.table.reportOf(web.key)?.routeNames, undefined)
})

function reportHeight(node: Node, height: () => number): void {
  const figures = () => ({
    recent: null,
    impact: null,
    progress: { value: height(), sinceRiseMs: 7 }
  })
  node.gossip.names.report({
    pair: web,
    read: () => makeReport({ name: 'web', figures: figures() })
  })
}

const progressAt = ({ gossip }: Node) => gossip.names.list()[0]?.report.figures?.progress

test("only members and signers learn a metric's value, and each poll renews it", async (t) => {
  const node = await join(t, null, member(0))
  let height = 1_000
  reportHeight(node, () => height)
  const relay = await join(t, node, member(1))
  const publisher = await join(t, relay, { feedPairs: [feedPair] })
  const stranger = await join(t, node)
  await waitFor('the value', () => progressAt(publisher)?.value === height && hasStatus(stranger))
  height = 1_001
  publisher.gossip.status.poll()
  await waitFor('the next value', () => progressAt(publisher)?.value === height)
  t.alike(progressAt(stranger), { value: null, sinceRiseMs: 7 })
  t.is(node.gossip.status.table.reportOf(web.key)?.figures?.progress?.value, null)
})

test("a public network gets a metric's last rise, and never its value", async (t) => {
  const open = makeNetwork('any')
  const node = await join(t, null, member(0, open), open)
  reportHeight(node, () => 1_000)
  const other = await join(t, node, member(1, open), open)
  await waitFor('the status', () => hasStatus(other))
  t.alike(progressAt(other), { value: null, sinceRiseMs: 7 })
})

test('a revoked node and a removed feed learn no further names', async (t) => {
  const node = await join(t, null, member(0))
  let name = 'first'
  report(node, () => name)
  const [kept, revoked] = [await join(t, node, member(1)), await join(t, node, member(2))]
  const publisher = await join(t, node, { feedPairs: [feedPair] })
  await waitFor('the name', () =>
    [kept, revoked, publisher].every((peer) => nameAt(peer) === 'first')
  )
  const trust = { ...network.trust, version: 2, feeds: [] }
  await node.authority.intake(seal(network.id, { tag: 'trust', trust }, [network.signer]), 'test')
  await node.authority.intake(revokeOf(network, [2]), 'test')
  name = 'second'
  node.gossip.status.refresh()
  await waitFor('the new name', () => nameAt(kept) === 'second')
  t.alike([nameAt(revoked), nameAt(publisher)], ['first', 'first'])
})

test('a name is public only while the trust is known to be', async (t) => {
  const open = makeNetwork()
  const node = await join(t, null, { ...member(0, open), knows: [] }, open)
  const stranger = await join(t, node, { knows: [] }, open)
  report(node)
  await waitFor('a status before the first trust', () => hasStatus(stranger))
  t.is(nameAt(stranger), null)
  await node.authority.intake(open.first, 'test')
  await waitFor('the public name', () => nameAt(stranger) === 'secret-name')
  const trust = { ...open.trust, version: 2, ...privately }
  await node.authority.intake(seal(open.id, { tag: 'trust', trust }, [open.signer]), 'test')
  await waitFor('its withdrawal', () => nameAt(stranger) === null)
})
