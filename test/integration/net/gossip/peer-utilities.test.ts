/** Tests peer addresses, topics, rate limits, bans, beacon digests and peer exchange. */
import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { BanList } from '../../../../lib/net/gossip/admission/peer-choice.ts'
import { subnetOf } from '../../../../lib/net/gossip/admission/inbound-limits.ts'
import { TokenBucket } from '../../../../lib/core/base/token-bucket.ts'
import { BeaconDigestTracker } from '../../../../lib/net/gossip/search/statement-search.ts'
import { PeerExchange } from '../../../../lib/net/gossip/discovery/peer-exchange.ts'
import type { GossipContext } from '../../../../lib/net/gossip/context.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import {
  formatPeer,
  parseHostPort,
  parsePeer
} from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { discoveryTopic } from '../../../../lib/net/gossip/discovery/topic-shards.ts'
import { actNetwork, beaconBy } from '../../../support/net/signer-evidence.ts'
import type { AuthoritySource } from '../../../../lib/net/gossip/authority-source.ts'

/** A manually set clock without timers. */
class ManualClock implements Clock {
  atMs = 0
  wallMs(): number {
    return this.atMs
  }
  steadyMs(): number {
    return this.atMs
  }
  after(): () => void {
    return () => undefined
  }
}

test('addresses parse z-base-32 and hex keys and format as z-base-32', (t) => {
  const key = alloc(32).fill(9)
  const text = formatPeer({ host: '127.0.0.1', port: 4_000, key })
  t.alike(parsePeer(text), { host: '127.0.0.1', port: 4_000, key })
  t.alike(parsePeer(`seed.example.test:65535#${toHex(key)}`).host, 'seed.example.test')
  t.alike(parseHostPort('h:1'), { host: 'h', port: 1 })
})

test('malformed addresses are rejected', (t) => {
  const key = toHex(alloc(32).fill(9))
  const bad = [
    '',
    'h',
    'h:1',
    `h#${key}`,
    `h:0#${key}`,
    `h:65536#${key}`,
    `:1#${key}`,
    'h:1#',
    'h:1#zz'
  ]
  for (const text of [...bad, `h:1#${key}00`, `h:-1#${key}`, `h h:1#${key}`, `h:1x#${key}`]) {
    try {
      parsePeer(text)
      t.fail(text)
    } catch (error) {
      t.ok(isOtaError(error, 'USAGE'), text)
    }
  }
})

test('each network has its own fixed topic', (t) => {
  const golden = 'f6fa63160656eb4d1d48a907fe27cc71de0e95970eefd02b6fe74832abe6f3f5'
  t.is(toHex(discoveryTopic(alloc(32).fill(1))), golden)
  t.not(toHex(discoveryTopic(alloc(32).fill(2))), golden)
})

test('a token bucket allows a burst and then limits the rate', (t) => {
  const clock = new ManualClock()
  const bucket = new TokenBucket(clock, 10, 2)
  t.ok(bucket.take(10))
  t.absent(bucket.take())
  t.is(bucket.waitMs(4), 2_000)
  clock.atMs = 1_500
  t.is(bucket.takeSome(10), 3)
  clock.atMs = HOUR
  t.is(bucket.takeSome(100), 10, 'never more than the burst')
})

test('three rejects within ten minutes cause a one-hour ban; slower rejects do not', (t) => {
  const clock = new ManualClock()
  const bans = new BanList(clock)
  const [quick, slow] = [alloc(32).fill(1), alloc(32).fill(2)]
  t.alike(
    [1, 2, 3].map(() => bans.reject(quick)),
    [false, false, true]
  )
  t.ok(bans.has(quick))
  for (let time = 0; time < 10; time++) {
    clock.atMs += 5 * MINUTE + 1
    t.absent(bans.reject(slow))
  }
  t.absent(bans.has(slow))
  clock.atMs += HOUR
  t.absent(bans.has(quick), 'the ban has expired')
})

test('public addresses are grouped by subnet; private ones are not', (t) => {
  t.is(subnetOf('203.0.113.9'), subnetOf('203.0.113.200'))
  t.not(subnetOf('203.0.113.9'), subnetOf('198.51.100.9'))
  t.is(subnetOf('2001:db8:1:2::3'), subnetOf('2001:db8:1:ffff::1'))
  for (const host of ['127.0.0.1', '10.1.2.3', '192.168.0.9', '172.16.0.1', '100.64.0.1', '::1']) {
    t.is(subnetOf(host), null, host)
  }
  t.is(subnetOf('2001:db8::1'), subnetOf('2001:0DB8:0:5::1'), 'notation does not matter')
  t.is(subnetOf('::ffff:203.0.113.9'), subnetOf('203.0.113.9'))
  for (const host of ['::ffff:10.0.0.1', 'fd00::1', 'fe80::1%lo']) t.is(subnetOf(host), null, host)
  t.is(subnetOf(''), null, 'unknown')
})

test('S40 a beacon digest is new only once, and never if the node already had it', (t) => {
  const network = actNetwork()
  const [old, unknown, other] = [1, 2, 3].map((byte) => alloc(32).fill(byte))
  const authority = { hadDigest: (digest: Uint8Array) => digest[0] === 1 }
  // Cast: only `hadDigest` is used.
  const claims = new BeaconDigestTracker(network.id, authority as unknown as AuthoritySource)
  const named = (digest: Uint8Array, seq: number): Uint8Array =>
    beaconBy(network, 5, { trustVersion: 1, trustId: network.id, digest }, { seq })
  const ref = { type: 51, subject: alloc(8), a: 0, b: 0, c: 0 }
  t.absent(claims.isNew(named(old!, 1), ref), 'the beacon is behind')
  t.ok(claims.isNew(named(unknown!, 2), ref))
  t.absent(claims.isNew(named(unknown!, 3), ref), 'repeated digest')
  t.ok(claims.isNew(named(other!, 4), ref))
  t.absent(claims.isNew(named(alloc(32).fill(4), 5), { ...ref, type: 50 }), 'no beacon')
  t.absent(claims.isNew(Uint8Array.of(1, 2, 3), ref), 'malformed beacon')
  t.absent(claims.isNew(named(alloc(32).fill(5), 6), null))
})

test('S37 a search dials eight new peers regardless of the peer count', (t) => {
  const clock = new ManualClock()
  const dialled: string[] = []
  const asked: number[] = []
  const dials = { dial: (key: Uint8Array) => dialled.push(toHex(key)), forget: () => undefined }
  const peers = Array.from({ length: 16 }, (_, number) => ({
    key: alloc(32).fill(200 + number),
    outbound: true,
    ready: true,
    send: (frame: number) => asked.push(frame)
  }))
  // Casts: only these members are used.
  const hub = { clock, random: { next: () => 0.5 } } as unknown as GossipContext
  const list = peers as unknown as readonly Peer[]
  const exchange = new PeerExchange(hub, dials, { peers: () => list, dials: true })
  exchange.joined(list[0]!)
  const named = Array.from({ length: 16 }, (_, number) => alloc(32).fill(number))
  exchange.handleKeys(list[0]!, named)
  t.is(dialled.length, 0, 'sixteen peers are enough')
  exchange.findPeers(8)
  t.is(new Set(dialled).size, 8)
  t.is(asked.length, 16, 'and every peer is asked for more')
  exchange.findPeers(8)
  t.is(new Set(dialled).size, 16, 'each key is tried once')
  const alone = new PeerExchange(hub, dials, { peers: () => list, dials: false })
  alone.joined(list[0]!)
  alone.handleKeys(list[0]!, named)
  alone.findPeers(8)
  t.is(dialled.length, 16, 'keys are not dialled without a DHT')
})
