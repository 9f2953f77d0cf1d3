import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../lib/base/bytes.ts'
import { MINUTE } from '../../lib/base/units.ts'
import type { Peer } from '../../lib/gossip/peer.ts'
import type { Hub } from '../../lib/gossip/ports.ts'
import type { Spread } from '../../lib/gossip/spread.ts'
import { Walk } from '../../lib/gossip/walk/walk.ts'
import { FRAME } from '../../lib/records/frames/index.ts'
import type { SetRef } from '../../lib/records/frames/set-ref.ts'
import { decodeIds } from '../../lib/records/frames/walk.ts'
import { SimDice } from '../../lib/sim/dice.ts'
import { hash } from '../../lib/trust/hash.ts'
import { DrivenClock } from '../net/clocks.ts'

/** A set of thousands, as the memberships of a large fleet are, and a peer that has none of it. */
const ref: SetRef = { type: 0, subject: alloc(8), a: 0, b: 0, c: 0 }
const members = Array.from({ length: 4_096 }, (_, number) => {
  const id = hash([Uint8Array.of(number & 255, number >> 8)])
  return { id, wire: id }
})
const view = { ref, count: members.length, kthRank: alloc(8), members }
const sids = new Map(members.map(({ id }) => [toHex(id.subarray(0, 8)), id]))

test('who joins a large fleet hears of all its members, as fast as it takes them in', async (t) => {
  const clock = new DrivenClock()
  const lists: Bytes[] = []
  const send = (number: number, bytes: Bytes): void => {
    if (number === FRAME.ids) lists.push(bytes)
  }
  // Casts: a peer, a hub and a spread as far as a walk uses them.
  const peer = { label: 'new', member: null, sids: () => sids, send } as unknown as Peer
  const pool = { sets: () => [view] }
  const hub = { clock, dice: new SimDice(1), pool, scaled: (ms: number) => ms } as unknown as Hub
  const given = new Set<string>()
  const spread = {
    advertise: (_: Peer, sid: string) => given.add(sid),
    expect: () => undefined
  } as unknown as Spread
  const walk = new Walk(hub, spread)
  t.teardown(() => walk.close())
  walk.joined(peer)
  walk.buckets(peer, { set: ref, fingerprints: Array.from({ length: 64 }, () => alloc(8)) })
  t.is(lists.length, 1)
  await clock.drive(MINUTE)
  const told = lists.map(decodeIds)
  t.ok(told.every((list) => list.sids.length > 0 && list.sids.length <= 1_024))
  t.is(new Set(told.flatMap((list) => list.sids.map(toHex))).size, members.length)
  t.is(given.size, members.length, 'and may ask for each of them')
  const marks = alloc(8)
  for (const { mask } of told) {
    mask.forEach((bits, at) => {
      if ((bits & marks[at]!) !== 0) t.fail('a bucket was listed twice')
      marks[at] = marks[at]! | bits
    })
  }
  t.alike(marks, alloc(8).fill(255))
})
