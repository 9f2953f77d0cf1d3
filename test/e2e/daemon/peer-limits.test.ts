// A running node gets connections and frames at each limit, and just above it.
import createTestnet from '@hyperswarm/testnet'
import test, { type TestContext } from 'brittle'
import HyperDHT, { type DhtAddress } from 'hyperdht'
import Hyperswarm, { type Connection } from 'hyperswarm'
import { alloc, concat, type Bytes } from '../../../lib/core/base/bytes.ts'
import * as limits from '../../../lib/core/base/limits.ts'
import { noop } from '../../../lib/core/base/noop.ts'
import { DAY, SECOND } from '../../../lib/core/base/units.ts'
import { Writer } from '../../../lib/core/records/codec/writer.ts'
import { BYE } from '../../../lib/core/records/frames/connection.ts'
import { encodeHave, encodePush, haveMax } from '../../../lib/core/records/frames/evidence.ts'
import { FRAME } from '../../../lib/core/records/frames/frame-numbers.ts'
import { encodeHello } from '../../../lib/core/records/frames/hello.ts'
import { emptyTrustState } from '../../../lib/core/trust/state/derive-state.ts'
import { signEvidence } from '../../../lib/core/trust/sign.ts'
import { toZ32 } from '../../../lib/core/trust/z32.ts'
import { GossipChannel } from '../../../lib/net/gossip/channel.ts'
import { discoveryTopic } from '../../../lib/net/gossip/discovery/topic-shards.ts'
import { beacon } from '../../support/core/role-evidence.ts'
import * as build from '../../support/core/statements.ts'
import { ScriptedNetwork, upTo } from '../../support/daemon/scripted-network.ts'
import { byes, hello, type Rogue } from '../../support/net/rogue-peer.ts'

const slow = { timeout: 400_000 }
const withBeacon = { roles: { beacon: { members: [5] } } }

let sequence = 0

/** The node logs one event for each of these as it checks the signature: they are from tomorrow. */
function beacons({ id }: ScriptedNetwork, count: number): Bytes[] {
  const spec = { network: id, by: 5, atMs: Date.now() + DAY, trustState: emptyTrustState(id) }
  return upTo(count).map(() => beacon({ ...spec, seq: ++sequence, ttlMs: DAY }).wire)
}

const checks = ({ node }: ScriptedNetwork): number =>
  node.events.filter(({ event }) => event === 'gossip-evidence').length

/** The product's encoder refuses to exceed a limit. */
function rawPush(items: readonly Bytes[]): Bytes {
  const writer = new Writer('push')
  writer.uint(items.length)
  for (const item of items) {
    writer.uint(item.length)
    writer.raw(item)
  }
  return writer.finish()
}

/** Sends a frame from a new peer. Returns why the node refused it, or null. */
async function refusal(network: ScriptedNetwork, frame: Bytes): Promise<string | null> {
  const peer = await network.connect()
  const [since, before] = [network.node.events.length, checks(network)]
  peer.channel.send(FRAME.push, frame)
  peer.channel.send(FRAME.push, encodePush(beacons(network, 1)))
  await network.node.until('the frame', () => checks(network) > before || peer.gone)
  peer.stream.destroy()
  const found = network.node.events
    .slice(since)
    .find(({ event }) => /^gossip-(?:reject|cut)$/.test(event))
  return found === undefined ? null : `${found.facts['why']}`
}

/** A valid membership of exactly `size` bytes. */
function membership({ id }: ScriptedNetwork, size: number): Bytes {
  const make = (padding: number) => {
    const inviteFields = { ext: [{ tag: 200, bytes: alloc(padding) }] }
    return build.makeMembership({ network: id, slot: 1, node: 1, inviteFields })
  }
  return make(300 + size - make(300).wire.length).wire
}

// A node ignores evidence of an unknown version.
const unknown = (size: number): Bytes => alloc(size).fill(9)

test('frames and their records are refused only above their limits', slow, async (t) => {
  const network = await ScriptedNetwork.start(t, { ...withBeacon, membership: 'enrolled' })
  const full = upTo(limits.frameStatementsMax - 1).map(() => unknown(limits.evidenceBytesMax))
  const rest = limits.frameBytesMax - rawPush([...full, unknown(300)]).length + 300
  const frames = (over: number): Readonly<Record<string, Bytes>> => ({
    'frame of 65537 bytes': rawPush([...full, unknown(rest + over)]),
    'at most 64 entries': rawPush(upTo(limits.frameStatementsMax + over).map(() => unknown(1))),
    'at most 1024 bytes': rawPush([unknown(limits.evidenceBytesMax + over)])
  })
  for (const [text, frame] of Object.entries(frames(0)))
    t.is(await refusal(network, frame), null, text)
  for (const [text, frame] of Object.entries(frames(1))) {
    const why = await refusal(network, frame)
    t.ok(why?.includes(text), `${why}`)
  }

  const largest = membership(network, limits.membershipBytesMax)
  const isMember = async (): Promise<boolean> => {
    const body = { tag: 'presence', presence: { state: 'idle', running: alloc(8) } } as const
    const draft = { subject: alloc(16), stage: 0, interval: 0, seq: ++sequence, ttlS: 600, body }
    const record = signEvidence(
      network.id,
      build.nodePair(1),
      draft,
      Math.floor(Date.now() / SECOND)
    )
    const result = await network.import([record.wire])
    return typeof result !== 'string' && result.evidence === 1
  }
  t.ok(await refusal(network, rawPush([concat([largest, alloc(1)])])))
  t.absent(await isMember())
  t.is(await refusal(network, rawPush([largest])), null)
  t.ok(await isMember(), 'the largest membership counts')

  // No type has a body of that size yet. A newer type is ignored, and a known one is refused.
  for (const over of [0, 1]) {
    const [wire = alloc(0)] = beacons(network, 1)
    const body = new Writer('body')
    body.uint(limits.evidenceBodyBytesMax + over)
    body.raw(alloc(limits.evidenceBodyBytesMax + over).fill(1))
    const padded = concat([wire.subarray(0, -(1 + 65 + 64)), body.finish(), alloc(64)])
    t.ok((await refusal(network, rawPush([padded])))?.includes('invalid encoding'), 'a beacon')
    t.is(await refusal(network, rawPush([padded.with(1, 200)])), null, 'a newer type')
  }
  t.not(await network.node.status(), null)
})

test('signature checks above either rate are delayed, and none is lost', slow, async (t) => {
  const network = await ScriptedNetwork.start(t, withBeacon)
  /** Returns the seconds until the node has checked `count` records of each peer. */
  const flood = async (peers: readonly Rogue[], count: number): Promise<number> => {
    const batches = peers.map(() => beacons(network, count))
    const [expected, startMs] = [checks(network) + peers.length * count, performance.now()]
    for (const [index, batch] of batches.entries()) {
      while (batch.length > 0) {
        const frame = encodePush(batch.splice(0, limits.frameStatementsMax))
        peers[index]?.channel.send(FRAME.push, frame)
      }
    }
    await network.node.until('the checks', () => checks(network) === expected)
    return (performance.now() - startMs) / SECOND
  }

  // A peer can exceed its rate only with records that the node has asked for.
  const one = await network.connect()
  const set = { type: 51, subject: alloc(8), a: 0, b: 0, c: 0 }
  const sids = upTo(haveMax).map((n) => build.idOf(n).slice(0, 8))
  one.channel.send(FRAME.have, encodeHave({ set, sids }))
  await network.node.until('a request', () =>
    one.frames.some(({ number }) => number === FRAME.want)
  )
  // The first two seconds' worth is checked at once.
  const alone = await flood([one], 4 * limits.verifyPerPeerPerSecondMax)
  t.ok(alone >= 1.95, `${alone} s for one peer`)

  const many: Rogue[] = []
  for (const _ of upTo(10)) many.push(await network.connect())
  const together = await flood(many, (3 * limits.verifyPerSecondMax) / many.length)
  t.ok(together >= 1.95, `${together} s for ten`)
  t.absent(network.node.logged('gossip-reject'))
})

test('one more inbound peer than allowed is told that the node is full', slow, async (t) => {
  const network = await ScriptedNetwork.start(t)
  const peers: Rogue[] = []
  for (const _ of upTo(limits.peersInMax)) peers.push(await network.connect())
  const last = await network.connect()
  await network.node.until('the refusal', () => last.gone)
  t.alike(byes(last), [BYE.full])
  t.is(peers.filter(({ gone }) => !gone).length, limits.peersInMax)
  t.is((await network.node.status())?.peers, limits.peersInMax)
})

/** A peer that only accepts connections. Returns its address. */
async function listener(t: TestContext, id: Bytes, bootstrap: readonly DhtAddress[], n: number) {
  const dht = new HyperDHT({ bootstrap, host: '127.0.0.1', firewalled: false })
  const { key, secret } = build.nodePair(n)
  const keyPair = { publicKey: key, secretKey: secret }
  const swarm = new Hyperswarm({ dht, keyPair, maxPeers: 8, maxClientConnections: 0, backoffs: [] })
  t.teardown(() => swarm.destroy())
  swarm.on('connection', (stream: Connection) => {
    stream.on('error', noop)
    const events = { opened: noop, frame: noop, closed: noop, broken: noop }
    GossipChannel.open(stream, id, events).sendHello(encodeHello(hello))
  })
  await swarm.join(discoveryTopic(id), { server: true, client: false }).refresh()
  return `127.0.0.1:${dht.localAddress()?.port}#${toZ32(key)}`
}

test('a node dials a limited number of peers, and every configured one', slow, async (t) => {
  const network = await ScriptedNetwork.create(t)
  const { node } = network
  const testnet = await createTestnet(3)
  t.teardown(() => testnet.destroy(), { order: 1 })
  const peers = await Promise.all(
    upTo(limits.peersOutMax + 1).map((n) => listener(t, network.id, testnet.bootstrap, n))
  )
  const count = async (): Promise<number> => (await node.status())?.peers ?? 0
  await node.start({ bootstrap: testnet.bootstrap.map(({ host, port }) => `${host}:${port}`) })
  // Four connections are reserved for peers that other peers name.
  await node.until('peers', async () => (await count()) >= limits.peersOutMax - 4)
  await node.command('check')
  t.ok((await count()) <= limits.peersOutMax, `${await count()} peers`)
  await node.stop()
  await node.start({ peers })
  await node.until('all peers', async () => (await count()) === peers.length)
})
