/** Tests the persistent cache of peer addresses. */
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Clock } from '../../../../lib/core/base/ports.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { formatPeer } from '../../../../lib/net/gossip/discovery/peer-address.ts'
import { PeerCache } from '../../../../lib/net/gossip/discovery/peer-cache.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import { HELLO_ROLE } from '../../../../lib/core/records/frames/hello.ts'

/** A manual clock that fires due timers when advanced. */
class ManualClock implements Clock {
  #nowMs = 0
  #timers: { readonly atMs: number; readonly fn: () => void }[] = []
  get pending(): number {
    return this.#timers.length
  }
  wallMs(): number {
    return this.#nowMs
  }
  steadyMs(): number {
    return this.#nowMs
  }
  after(delayMs: number, fn: () => void): () => void {
    const timer = { atMs: this.#nowMs + delayMs, fn }
    this.#timers.push(timer)
    return () => (this.#timers = this.#timers.filter((other) => other !== timer))
  }
  move(ms: number): void {
    this.#nowMs += ms
    const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs)
    this.#timers = this.#timers.filter((timer) => !due.includes(timer))
    for (const { fn } of due) fn()
  }
}

const keyOf = (number: number): Bytes => Uint8Array.of(...alloc(30), number >> 8, number & 0xff)
const addressOf = (number: number): string =>
  formatPeer({ host: '10.0.0.1', port: 1_000 + number, key: keyOf(number) })

function makePeer(number: number, overrides: object = {}): Peer {
  const hello = { roles: HELLO_ROLE.keepsKey }
  const facts = { key: keyOf(number), host: '10.0.0.1', port: 1_000 + number, hello, ready: true }
  // Cast: only these fields are used.
  return { ...facts, ...overrides } as unknown as Peer
}

function createCache(cached: readonly string[] = []) {
  const clock = new ManualClock()
  let saved: readonly string[] = cached
  const dialled: string[] = []
  const forgotten: string[] = []
  const passive = new PeerCache(
    { clock, random: { next: () => 0.5, fill: (bytes) => bytes } },
    { saved: cached, keep: (list) => (saved = list) },
    {
      dialAddress: (peer) => dialled.push(formatPeer(peer)),
      forget: (key) => forgotten.push(toHex(key))
    }
  )
  return { clock, passive, dialled, forgotten, saved: () => saved }
}

test('S37 a peer with a stable key is cached after ten minutes connected', (t) => {
  const { clock, passive, saved } = createCache()
  const gone = makePeer(2)
  passive.joined(makePeer(1))
  passive.joined(gone)
  passive.joined(makePeer(3, { hello: { roles: 0 } }))
  passive.joined(makePeer(4, { hello: null }))
  passive.joined(makePeer(5, { host: '' }))
  passive.joined(makePeer(6, { port: 0 }))
  clock.move(10 * MINUTE - 1)
  t.alike(saved(), [], 'not cached before then')
  Object.assign(gone, { ready: false })
  clock.move(1)
  t.alike(saved(), [addressOf(1)])
})

test('S37 startup dials some cached peers and evicts unreachable ones', (t) => {
  const cached = [1, 2, 3, 4, 5, 6].map(addressOf)
  const { clock, passive, dialled, forgotten, saved } = createCache(cached)
  passive.dial(4)
  t.is(new Set(dialled).size, 4)
  const [first] = dialled
  const answers = [1, 2, 3, 4, 5, 6].find((number) => addressOf(number) === first)!
  passive.joined(makePeer(answers))
  clock.move(15 * SECOND)
  t.is(saved().length, 3, 'one answered, two were not asked')
  t.ok(saved().includes(first!))
  t.is(forgotten.length, 4, 'every dial is cancelled')
  passive.dial(8)
  t.is(dialled.length, 6, 'connected peers are not redialled')
})

test('a full cache replaces one random entry', (t) => {
  const cached = Array.from({ length: 300 }, (_, number) => addressOf(number))
  const { clock, passive, saved } = createCache(cached)
  t.is(passive.size, 256, 'an oversized list is truncated')
  passive.joined(makePeer(1_000))
  clock.move(10 * MINUTE)
  t.is(saved().length, 256)
  t.ok(saved().includes(addressOf(1_000)))
  passive.joined(makePeer(1_000))
  clock.move(10 * MINUTE)
  t.is(new Set(saved()).size, 256, 'no duplicate entries')
})

test('malformed entries are ignored', (t) => {
  const { passive, dialled } = createCache(['', 'h', '#', 'h:1#zz', 'h:99999#' + 'y'.repeat(52)])
  t.is(passive.size, 0)
  passive.dial(4)
  t.is(dialled.length, 0)
})

test('a peer that has left keeps no timer, and a newer connection to it is still cached', (t) => {
  const { clock, passive, saved } = createCache()
  const [older, newer] = [makePeer(1), makePeer(1)]
  passive.joined(older)
  passive.joined(newer)
  passive.left(older)
  t.is(clock.pending, 1)
  clock.move(10 * MINUTE)
  t.alike(saved(), [addressOf(1)])
})
