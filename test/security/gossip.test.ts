/** Incompatible, malformed and abusive gossip peers. */
import Protomux from 'protomux'
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { encodePush } from '../../lib/core/records/frames/evidence.ts'
import { encodeHello } from '../../lib/core/records/frames/hello.ts'
import { FRAME } from '../../lib/core/records/frames/frame-numbers.ts'
import { BYE } from '../../lib/core/records/frames/connection.ts'
import type { KeyPair } from '../../lib/core/trust/keys.ts'
import { noop } from '../../lib/core/base/noop.ts'
import {
  byes,
  dialAsRogue,
  handlerFaults,
  hello,
  pushAllowance,
  rejects
} from '../support/net/rogue-peer.ts'
import {
  item,
  makeNetwork,
  makeNode,
  membershipOf,
  pairOf,
  sameTrustState
} from '../support/net/test-network.ts'
import { waitFor } from '../support/wait.ts'

test('S79 a version mismatch closes gossip but keeps replication', async (t) => {
  const network = makeNetwork()
  const old = await makeNode(t, network, { knows: [network.first] })
  const peers = [old.gossip.address()!]
  const streams: object[] = []
  const newer = await makeNode(t, network, { peers, versions: { low: 3, high: 4 } })
  newer.gossip.onStream((stream) => streams.push(stream))
  await waitFor('both know', () =>
    [old, newer].every(({ events }) => events.some(({ event }) => event === 'gossip-version'))
  )
  const facts = old.events.find(({ event }) => event === 'gossip-version')?.facts
  t.alike(facts && 'code' in facts && facts.code, 'PROTOCOL_RANGE')
  const [seen] = old.gossip.peers()
  t.alike([seen?.protoLow, seen?.protoHigh, seen?.ready], [3, 4, false], 'both ranges are shown')
  t.is(streams.length, 1, 'the stream still replicates')
  t.is(newer.authority.trustState.held.size, 0, 'nothing was exchanged on the channel')
})

test('S79 an invalid HELLO closes the connection', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  const address = node.gossip.address()!
  const bad = [encodeHello({ ...hello, low: 3, high: 2 }), alloc(3), alloc(70_000), alloc(0)]
  for (const greeting of bad) {
    const rogue = await dialAsRogue(t, network, { address, greeting })
    await waitFor('cut', () => rogue.gone)
  }
  t.is(node.gossip.peers().length, 0)
  t.is(node.events.filter(({ event }) => event === 'gossip-cut').length, bad.length)
})

test('a peer that opens many channels which stay unpaired is disconnected', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  const protocol = 'never-paired'
  node.gossip.onStream((stream) => {
    Protomux.from(stream).pair({ protocol }, () => new Promise(() => {}))
  })
  const rogue = await dialAsRogue(t, network, { address: node.gossip.address()! })
  await waitFor('ready', () => node.gossip.peers().some(({ ready }) => ready))
  const mux = Protomux.from(rogue.stream)
  for (let i = 0; i < 300; i++)
    mux.createChannel({ protocol, id: Uint8Array.of(i >> 8, i) })?.open()
  await waitFor('disconnected', () => rogue.gone)
  const cut = node.events.find(({ event }) => event === 'gossip-cut')?.facts
  t.is(cut && 'why' in cut && cut.why, 'too many unpaired channels')
})

test('S86 peers over the inbound limit are redirected and disconnected', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first], inboundMax: 2 })
  const address = node.gossip.address()!
  const guests = await Promise.all([
    makeNode(t, network, { peers: [address] }),
    makeNode(t, network, { peers: [address] })
  ])
  await waitFor('the places are taken', () => guests.every((guest) => sameTrustState(guest, node)))
  const rogue = await dialAsRogue(t, network, { address })
  await waitFor('sent away', () => rogue.gone)
  t.alike(byes(rogue), [BYE.full])
  t.ok(
    rogue.frames.some(({ number }) => number === FRAME.exchange),
    'other peers are suggested'
  )
  t.is(node.gossip.peers().filter(({ outbound }) => !outbound).length, 2)
  const other = await makeNode(t, network)
  const dialler = await makeNode(t, network, { inboundMax: 0, peers: [other.gossip.address()!] })
  await waitFor('a full node still dials', () => dialler.gossip.peers().some(({ ready }) => ready))
})

test('S114 three rejects ban a peer but not the statements it sent', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  const address = node.gossip.address()!
  const rogue = await dialAsRogue(t, network, { address })
  await waitFor('greeted', () => rogue.hellos === 1)
  rogue.channel.send(FRAME.auth, network.second)
  rogue.channel.send(FRAME.push, encodePush([Uint8Array.of(0xff, 1)]))
  await waitFor('two rejects', () => rejects(node.events) === 2)
  t.is(node.authority.trustState.trust?.body.version, 1, 'an unsolicited AUTH is rejected')
  rogue.channel.send(FRAME.want, alloc(1_000).fill(0xfd))
  await waitFor('banned', () => rogue.gone)
  t.alike(byes(rogue), [BYE.banned])
  const honest = await makeNode(t, network, { knows: [network.first, network.second] })
  const both = await makeNode(t, network, { peers: [address, honest.gossip.address()!] })
  await waitFor('second trust', () => sameTrustState(node, honest) && sameTrustState(both, honest))
  t.pass('the ban applies only to the connection')
})

test('S114 a flood is rate-limited while honest peers are served', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  const rogue = await dialAsRogue(t, network, { address: node.gossip.address()! })
  await waitFor('greeted', () => rogue.hellos === 1)
  const sinceMs = performance.now()
  for (let frame = 0; frame < 100; frame++) {
    const items = Array.from({ length: 60 }, (_, index) => item(1, frame * 60 + index))
    rogue.channel.send(FRAME.push, encodePush(items))
  }
  const honest = await makeNode(t, network, { peers: [node.gossip.address()!] })
  await waitFor('an honest peer is served meanwhile', () => sameTrustState(node, honest))
  t.ok(node.pool.items.size <= pushAllowance(sinceMs), `${node.pool.items.size} of 6000 examined`)
  t.is(rejects(node.events), 0)
  t.is(rogue.gone, false)
})

test('S114 opening too many channels closes the connection', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  const rogue = await dialAsRogue(t, network, { address: node.gossip.address()! })
  await waitFor('greeted', () => rogue.hellos === 1)
  const mux = Protomux.from(rogue.stream)
  const encoding = { preencode: noop, encode: noop, decode: () => alloc(0) }
  const open = (name: number): void => {
    const options = { onopen: noop, onclose: noop, ondrain: noop }
    const id = alloc(4).fill(name & 255)
    mux.createChannel({ protocol: `x${name}`, id, handshake: encoding, ...options })?.open(alloc(0))
  }
  let opened = 0
  const flood = setInterval(() => {
    for (let count = 0; count < 400 && !rogue.gone; count++) open(opened++)
  }, 5)
  t.teardown(() => clearInterval(flood))
  await waitFor('cut', () => rogue.gone)
  t.ok(node.events.some(({ event }) => event === 'gossip-cut'))
  t.comment(`cut after ${opened} channels`)
})

test('malformed frames never make a handler throw', async (t) => {
  const network = makeNetwork()
  const node = await makeNode(t, network, { knows: [network.first] })
  for (const number of Object.values(FRAME)) {
    const rogue = await dialAsRogue(t, network, { address: node.gossip.address()! })
    await waitFor('greeted', () => rogue.hellos === 1)
    for (const byte of [0, 1, 0x7f, 0xfd, 0xff]) rogue.channel.send(number, alloc(99).fill(byte))
    await waitFor('judged', () => rogue.gone)
  }
  t.is(node.gossip.peers().length, 0, 'each was disconnected after three rejects')
  const honest = await makeNode(t, network, { peers: [node.gossip.address()!] })
  await waitFor('the node lives', () => sameTrustState(node, honest))
  t.is(handlerFaults(node.events), 0)
})

test('S113 a members-only network sends non-members only HELLO and BYE', async (t) => {
  const network = makeNetwork('members')
  const knows = [network.first]
  const certified = (name: string, slot: number): { membership: Bytes; nodePair: KeyPair } => {
    const nodePair = pairOf(name)
    return { membership: membershipOf(network, slot, nodePair), nodePair }
  }
  const node = await makeNode(t, network, { knows, ...certified('n0', 0) })
  const streams: string[] = []
  node.gossip.onStream((_, { key }) => streams.push(toHex(key)))
  const address = node.gossip.address()!
  const rogue = await dialAsRogue(t, network, { address })
  const member = await makeNode(t, network, { knows, peers: [address], ...certified('n1', 1) })
  // A new node with an invite presents its certificate even though it has no trust yet.
  const newcomer = await makeNode(t, network, { peers: [address], ...certified('n2', 2) })
  await waitFor(
    'members are in',
    () => node.gossip.peers().filter(({ ready }) => ready).length === 2
  )
  await waitFor('trust', () => sameTrustState(newcomer, node))
  const proven = node.gossip
    .peers()
    .flatMap(({ member: key }) => (key === null ? [] : [toHex(key)]))
  const [n1, n2] = [pairOf('n1').key, pairOf('n2').key]
  t.alike(new Set(proven), new Set([toHex(n1), toHex(n2)]))
  await waitFor('sent away', () => rogue.gone)
  t.alike(byes(rogue), [BYE.members])
  t.alike(
    rogue.frames.map(({ number }) => number),
    [FRAME.bye],
    'nothing but BYE'
  )
  t.alike(streams.toSorted(), [member, newcomer].map(({ gossip }) => toHex(gossip.key)).toSorted())
})
