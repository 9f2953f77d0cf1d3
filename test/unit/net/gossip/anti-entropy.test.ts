/** Tests anti-entropy between a node with a large evidence set and an empty peer. */
import test from 'brittle'
import { alloc, toHex, type Bytes, equal } from '../../../../lib/core/base/bytes.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { MINUTE, SECOND } from '../../../../lib/core/base/units.ts'
import type { Peer } from '../../../../lib/net/gossip/peer.ts'
import type { GossipContext } from '../../../../lib/net/gossip/context.ts'
import { Broadcast } from '../../../../lib/net/gossip/evidence/broadcast.ts'
import { AntiEntropy, summarizeSet } from '../../../../lib/net/gossip/evidence/anti-entropy.ts'
import { decodeIds, decodePush, decodeSums } from '../../../../lib/core/records/frames/evidence.ts'
import { FRAME } from '../../../../lib/core/records/frames/frame-numbers.ts'
import { setKey, type SetRef } from '../../../../lib/core/records/frames/set-ref.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { DrivenClock } from '../../../support/clocks.ts'
import { EVIDENCE } from '../../../../lib/core/records/evidence/types.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'

const ref: SetRef = { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 }
const members = Array.from({ length: 4_096 }, (_, number) => {
  const id = hash([Uint8Array.of(number & 255, number >> 8)])
  return { id, wire: id }
})
const view = { ref, count: members.length, kthRank: alloc(8), members }
const sids = new Map(members.map(({ id }) => [toHex(id.subarray(0, 8)), id]))

test('a new peer receives every id of a large set in paced batches', async (t) => {
  const clock = new DrivenClock()
  const lists: Bytes[] = []
  const send = (number: number, bytes: Bytes): void => {
    if (number === FRAME.ids) lists.push(bytes)
  }
  // Casts: anti-entropy uses only these members.
  const peer = { label: 'new', member: null, sids: () => sids, send } as unknown as Peer
  const pool = { sets: () => [view] }
  const hub = {
    clock,
    random: new SeededRandom(1),
    pool,
    scaled: (ms: number) => ms
  } as unknown as GossipContext
  const advertised = new Set<string>()
  const broadcast = {
    advertise: (_: Peer, sid: string) => advertised.add(sid),
    grantCredit: () => undefined
  } as unknown as Broadcast
  const antiEntropy = new AntiEntropy(hub, broadcast)
  t.teardown(() => antiEntropy.close())
  antiEntropy.joined(peer)
  antiEntropy.handleBuckets(peer, {
    set: ref,
    fingerprints: Array.from({ length: 64 }, () => alloc(8))
  })
  t.is(lists.length, 1)
  await clock.drive(MINUTE)
  const decoded = lists.map(decodeIds)
  t.ok(decoded.every((list) => list.sids.length > 0 && list.sids.length <= 1_024))
  t.is(new Set(decoded.flatMap((list) => list.sids.map(toHex))).size, members.length)
  t.is(advertised.size, members.length, 'every id can be requested')
  const marks = alloc(8)
  for (const { mask } of decoded) {
    mask.forEach((bits, at) => {
      if ((bits & marks[at]!) !== 0) t.fail('a bucket was listed twice')
      marks[at] = marks[at]! | bits
    })
  }
  t.alike(marks, alloc(8).fill(255))
})

/** A node with these records, and a peer that has none of them. */
function supplierOf(count: number) {
  const clock = new DrivenClock()
  const own = new Map([...sids].slice(0, count))
  const pushed: string[] = []
  const send = (number: number, bytes: Bytes): void => {
    if (number === FRAME.push) pushed.push(...decodePush(bytes).map(toHex))
  }
  // Casts: anti-entropy and pushes use only these members.
  const peer = { label: 'new', hello: null, member: null, sids: () => own, send } as unknown as Peer
  const pool = { sets: () => [view], get: (id: Bytes) => Uint8Array.of(0, 0, ...id) }
  const authority = { privacy: () => 'public' }
  const hub = { clock, random: new SeededRandom(1), pool, authority, scaled: (ms: number) => ms }
  const broadcast = new Broadcast(hub as unknown as GossipContext, noop)
  const antiEntropy = new AntiEntropy(hub as unknown as GossipContext, broadcast)
  broadcast.joined(peer)
  antiEntropy.joined(peer)
  for (const [sid, id] of own) broadcast.advertise(peer, sid, id)
  const wanted = [...own.values()].map((id) => id.subarray(0, 8))
  return {
    clock,
    pushed,
    list: () => antiEntropy.handleIds(peer, { set: ref, mask: alloc(8).fill(255), sids: [] }),
    want: () => broadcast.handleWant(peer, wanted),
    close: () => [antiEntropy, broadcast].forEach((part) => part.close())
  }
}

test('rounds that overlap send a record once, and a later one repairs its loss', async (t) => {
  const { clock, pushed, list, want, close } = supplierOf(16)
  t.teardown(close)
  for (const ask of [list, list, want, list]) {
    ask()
    await clock.drive(SECOND / 10)
  }
  t.alike([pushed.length, new Set(pushed).size], [16, 16])
  for (const ask of [want, list]) {
    await clock.drive(SECOND)
    pushed.length = 0
    ask()
    await clock.drive(SECOND / 10)
    t.is(pushed.length, 16)
  }
})

test('records for which the queue had no room are sent with the next round', async (t) => {
  const { clock, pushed, list, close } = supplierOf(1_500)
  t.teardown(close)
  for (const total of [1_024, 1_500]) {
    list()
    await clock.drive(SECOND / 10)
    t.alike([pushed.length, new Set(pushed).size], [total, total])
  }
})

async function countRounds(scalesRounds: boolean): Promise<number> {
  const clock = new DrivenClock()
  let rounds = 0
  const send = (number: number): void => {
    if (number === FRAME.sums) rounds++
  }
  const hub = {
    clock,
    random: new SeededRandom(1),
    pool: { sets: () => [] },
    scaled: (ms: number) => ms / 30
  } as unknown as GossipContext
  const antiEntropy = new AntiEntropy(hub, {} as Broadcast, scalesRounds)
  antiEntropy.joined({ label: 'node', member: null, send } as unknown as Peer)
  await clock.drive(MINUTE)
  antiEntropy.close()
  return rounds
}

test('a short settle time makes nodes start more rounds, but not publishers', async (t) => {
  t.ok((await countRounds(true)) >= 6)
  const rounds = await countRounds(false)
  t.ok(rounds >= 1 && rounds <= 3, `${rounds} rounds`)
})

test('a round with a new peer asks for the verdicts that the node lacks', async (t) => {
  const fleet = new SimulatedFleet({ nodes: 1 })
  fleet.installFirst(compilePlan('fast', { nodes: 1 }), 0)
  const release = fleet.release(2, compilePlan('fast', { nodes: 1 }))
  fleet.run(3 * MINUTE)
  const verdicts = fleet.pool
    .sets()
    .find(
      (set) => set.ref.type === EVIDENCE.verdict && equal(set.ref.subject, release.slice(0, 8))
    )!
  const clock = new DrivenClock()
  let asked: readonly string[] = []
  const send = (_: number, bytes: Bytes): void => {
    asked = decodeSums(bytes).map(({ set }) => setKey(set))
  }
  const peer = { hello: null, member: null, sids: () => new Map(), send } as unknown as Peer
  const pool = new Pool(fleet.trustState)
  const context = { clock, random: new SeededRandom(1), pool, scaled: (ms: number) => ms }
  const antiEntropy = new AntiEntropy(context as unknown as GossipContext, {} as Broadcast)
  t.teardown(() => antiEntropy.close())
  antiEntropy.joined(peer)
  antiEntropy.start(peer)
  t.ok(asked.includes(setKey(verdicts.ref)))
  await clock.drive(2 * MINUTE)
  antiEntropy.start(peer)
  t.alike(asked, [], 'later rounds do not pay for that')
})

test('a round asks for the reports that a peer had summarized before their release was known', (t) => {
  const policy = compilePlan('auto', { nodes: 3 })
  const fleet = new SimulatedFleet({ nodes: 3 })
  fleet.installFirst(policy, 2 * MINUTE)
  const before = new Pool(fleet.trustState)
  const release = fleet.release(2, policy)
  fleet.run(10 * MINUTE, () => fleet.running(release) > 0)
  const reports = fleet.pool.sets().find((set) => set.ref.type === EVIDENCE.enrol)!
  let asked: readonly string[] = []
  const send = (number: number, bytes: Bytes): void => {
    if (number === FRAME.sums) asked = decodeSums(bytes).map(({ set }) => setKey(set))
  }
  const peer = { hello: null, member: null, sids: () => new Map(), send } as unknown as Peer
  const context = {
    clock: new DrivenClock(),
    random: new SeededRandom(1),
    pool: before,
    scaled: (ms: number) => ms
  }
  const antiEntropy = new AntiEntropy(context as unknown as GossipContext, {} as Broadcast)
  t.teardown(() => antiEntropy.close())
  const timesAsked = (): number => {
    antiEntropy.start(peer)
    return asked.filter((key) => key === setKey(reports.ref)).length
  }
  antiEntropy.joined(peer)
  antiEntropy.handleSums(peer, [summarizeSet(peer, reports)])
  t.is(timesAsked(), 0, 'not while the release is unknown')
  context.pool = new Pool(fleet.trustState)
  t.is(timesAsked(), 1, 'the node would count as synced without knowing of the canary')
  context.pool = fleet.pool
  t.is(timesAsked(), 1, 'a set that the node holds is named once')
})
