/** What a node does at rest must not grow with its peers, or with a short plan. */
import test from 'brittle'
import { alloc, fromHex, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import { scaleInterval, type GossipContext } from '../../../../lib/net/gossip/context.ts'
import { KeepAlive } from '../../../../lib/net/gossip/discovery/dht-node.ts'
import { Broadcast } from '../../../../lib/net/gossip/evidence/broadcast.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import { TimerGroup } from '../../../../lib/net/gossip/timer-group.ts'
import { VersionExchange } from '../../../../lib/net/gossip/versions/version-exchange.ts'
import { decodeHave } from '../../../../lib/core/records/frames/evidence.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { DrivenClock } from '../../../support/clocks.ts'

const scaled = (ms: number): number => scaleInterval(ms, SECOND)

test('one end of an idle connection sends a keep-alive every 20 seconds', async (t) => {
  for (let offsetMs = 100; offsetMs < 30 * SECOND; offsetMs += 3_700) {
    const clock = new DrivenClock()
    const sent: { end: number; atMs: number }[] = []
    const ends = [0, 1].map((end) => ({
      rawBytesRead: 0,
      sendKeepAlive() {
        sent.push({ end, atMs: clock.steadyMs() })
        ends[1 - end]!.rawBytesRead += 20
      }
    }))
    const timers = ends.map((end) => new KeepAlive(clock, () => [end]))
    timers[0]!.start()
    await clock.drive(offsetMs)
    timers[1]!.start()
    await clock.drive(5 * MINUTE)
    const gaps = () => sent.slice(1).map(({ atMs }, i) => atMs - sent[i]!.atMs)
    t.alike([...new Set(gaps())], [20 * SECOND])
    const { end: sender } = sent.at(-1)!
    timers[sender]!.close()
    await clock.drive(MINUTE)
    timers[1 - sender]!.close()
    t.is(sent.at(-1)!.end, 1 - sender, 'the other end takes over')
    t.ok(Math.max(...gaps()) <= 25 * SECOND)
  }
})

test('under a short plan, the running release is polled often only after a change', async (t) => {
  const clock = new DrivenClock()
  let [polls, onChange] = [0, noop]
  const authority = {
    protoLow: () => 0,
    onChange(listener: () => void) {
      onChange = listener
      return noop
    }
  }
  const running = (): null => {
    polls += 1
    return null
  }
  // Cast: without peers, polling uses only these members.
  const context = { clock, scaled, authority } as unknown as GossipContext
  const exchange = new VersionExchange(context, { running, newest: () => null })
  const pollsIn = async (ms: number): Promise<number> => {
    polls = 0
    await clock.drive(ms)
    return polls
  }
  await pollsIn(2 * MINUTE)
  t.is(await pollsIn(MINUTE), 6, 'the default interval at rest')
  onChange()
  t.is(await pollsIn(2 * SECOND), 4, 'a new statement')
  exchange.close()
  t.is(await pollsIn(MINUTE), 0)
})

/** Cast: announcements use only these members. */
function announcedTo(send: (frame: number, bytes: Bytes) => unknown): Peer {
  const channel = { batch: (write: () => void) => write() }
  return { member: null, sid: toHex, send, channel } as unknown as Peer
}

test('throttled calls run at once, and then once per interval', async (t) => {
  const clock = new DrivenClock()
  const timers = new TimerGroup(clock)
  let calls = 0
  const call = () => timers.throttle('name', SECOND, () => void calls++)
  for (let count = 0; count < 5; count++) call()
  t.is(calls, 1)
  await clock.drive(5 * SECOND)
  t.is(calls, 2, 'the last call is not lost')
  call()
  t.is(calls, 3)
  timers.close()
})

test('an item is not announced to peers that have announced it', async (t) => {
  const clock = new DrivenClock()
  const [id, set] = [alloc(8).fill(1), { type: 32, subject: alloc(8), a: 0, b: 0, c: 0 }]
  const pool = {
    sets: () => [],
    offer: () => ({ answer: 'accepted', id, ref: set, spread: 'lazy' })
  }
  // Casts: announcements use only these members.
  const context = { clock, scaled, pool, random: new SeededRandom(1), accepted: noop }
  const broadcast = new Broadcast(context as unknown as GossipContext, noop)
  const told: string[] = []
  const join = (name: string): Peer => {
    const send = (frame: number): unknown => frame === FRAME.have && told.push(name)
    const peer = announcedTo(send)
    broadcast.joined(peer)
    return peer
  }
  const [before, after] = [join('before'), join('after'), join('silent')]
  broadcast.handleHave(before, { set, sids: [id] })
  broadcast.ingest(fromHex('00'))
  broadcast.handleHave(after, { set, sids: [id] })
  await clock.drive(SECOND)
  broadcast.close()
  t.alike(told, ['silent'])
})

test('copies of an item are not decoded again, until the pool may have dropped it', async (t) => {
  const clock = new DrivenClock()
  let offers = 0
  const pool = { offer: (id: Bytes) => (offers++, { answer: 'accepted', id, ref: null }) }
  const context = { clock, scaled, pool, random: new SeededRandom(1), accepted: noop }
  const broadcast = new Broadcast(context as unknown as GossipContext, noop)
  const offersAfter = (...items: number[]): number => {
    for (const item of items) broadcast.ingest(alloc(8).fill(item))
    return offers
  }
  t.is(offersAfter(1, 1, 2, 1), 2)
  broadcast.retryIgnored()
  t.is(offersAfter(1, 1), 3, 'after a change of the trust')
  await clock.drive(MINUTE)
  t.is(offersAfter(1), 4)
  broadcast.close()
})

test('the items of one batch are announced in one frame to each of eight peers', async (t) => {
  const clock = new DrivenClock()
  const ref = { type: 32, subject: alloc(8), a: 0, b: 0, c: 0 }
  const pool = { offer: (id: Bytes) => ({ answer: 'accepted', id, ref, spread: 'lazy' }) }
  // Casts: announcements use only these members.
  const context = { clock, scaled, pool, random: new SeededRandom(1), accepted: noop }
  const broadcast = new Broadcast(context as unknown as GossipContext, noop)
  const frames: { peer: number; ids: number }[] = []
  for (let peer = 0; peer < 24; peer++) {
    const send = (_: number, bytes: Bytes): unknown =>
      frames.push({ peer, ids: decodeHave(bytes).sids.length })
    broadcast.joined(announcedTo(send))
  }
  for (let batch = 0; batch < 20; batch++) {
    for (let item = 0; item < 5; item++) broadcast.ingest(alloc(8).fill(5 * batch + item))
    await clock.drive(SECOND)
  }
  broadcast.close()
  t.is(frames.length, 20 * 8)
  t.ok(frames.every(({ ids }) => ids === 5))
  t.is(new Set(frames.map(({ peer }) => peer)).size, 24, 'each batch draws its peers anew')
})
