// A fleet with more slots than a node can hold: everybody knows the same part of them, and whoever
// speaks brings the proof of his own along.
import test from 'brittle'
import { toHex, type Bytes } from '../../lib/base/bytes.ts'
import { HOUR } from '../../lib/base/units.ts'
import { Pool } from '../../lib/crowd/pool.ts'
import { censusInterval } from '../../lib/crowd/sets/census.ts'
import type { PoolSeat } from '../../lib/crowd/sets/seats.ts'
import { believeNothing } from '../../lib/trust/belief/settle.ts'
import { admit } from '../../lib/trust/intake/admit.ts'
import { signEvidence } from '../../lib/trust/sign.ts'
import { foundNetwork, makeMembership, nodePair, testNowMs } from '../tools/people.ts'

const network = foundNetwork()
const nowMs = testNowMs + HOUR
const first = admit(believeNothing(network.id), network.first, nowMs)
const believed = first.tag === 'admitted' ? first.believed : believeNothing(network.id)
const places = { common: 5, others: 12 }
const numbers = Array.from({ length: 40 }, (_, n) => n)
const slots = numbers.map((n) => makeMembership({ network: network.id, slot: n, node: n }).wire)
const keyOf = (n: number): Bytes => nodePair(n).key

const commonOf = (pool: Pool): readonly string[] =>
  (pool.sets().find(({ ref }) => ref.type === 0)?.members ?? [])
    .map(({ id }) => toHex(id))
    .toSorted()

/** What a node says of itself in the census of this hour. */
function census(n: number): Bytes {
  const said = { running: new Uint8Array(8), protoLow: 1, protoHigh: 2, eraBits: 0 }
  const draft = {
    subject: network.id.slice(0, 16),
    stage: 0,
    interval: censusInterval(nowMs),
    seq: 0,
    ttlS: 10_800,
    body: { tag: 'census', census: { ...said, migratable: true, platform: 1, flags: 0 } } as const
  }
  return signEvidence(network.id, nodePair(n), draft, Math.floor(nowMs / 1_000)).wire
}

test('a small fleet is known whole, and nobody needs a proof beside what is said', (t) => {
  const pool = new Pool(believed, { places })
  const answers = slots.slice(0, 5).map((slot) => pool.offer(slot, nowMs))
  t.ok(answers.every(({ answer, spread }) => answer === 'accepted' && spread === 'eager'))
  t.is(commonOf(pool).length, 5)
  t.is(pool.vouch(census(3)), null)
})

test('of a large one all nodes know the same slots, in whatever order they heard of them', (t) => {
  const [one, two] = [new Pool(believed, { places }), new Pool(believed, { places })]
  for (const slot of slots) one.offer(slot, nowMs)
  for (const slot of slots.toReversed()) two.offer(slot, nowMs)
  t.is(commonOf(one).length, 5)
  t.alike(commonOf(one), commonOf(two))
  const again = new Pool(believed, { places })
  const news = slots.map((slot) => again.offer(slot, nowMs).spread)
  t.ok(news.filter((spread) => spread === 'none').length > 20, 'most are passed on by nobody')
})

test('who speaks brings the proof of its slot, and keeps its seat while others pass', (t) => {
  const author = new Pool(believed, { places, own: keyOf(0) })
  const reader = new Pool(believed, { places, own: keyOf(39) })
  reader.offer(slots[39]!, nowMs)
  const speakers = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const n of numbers.slice(9, 20)) author.offer(slots[n]!, nowMs)
  for (const n of speakers) {
    author.offer(slots[n]!, nowMs)
    const slot = author.vouch(census(n))
    // One that everybody knows came by itself.
    reader.offer(slot ?? slots[n]!, nowMs)
    t.is(reader.offer(census(n), nowMs).answer, 'accepted')
  }
  for (const n of numbers.slice(9, 39)) reader.offer(slots[n]!, nowMs)
  const seats = (some: readonly number[]): readonly (PoolSeat | null)[] =>
    some.map((n) => reader.seatOf(keyOf(n)))
  t.ok(
    seats(speakers).every((seat) => seat !== null),
    'what they said stays readable'
  )
  t.ok(reader.seatOf(keyOf(39)) !== null, 'and so does what this node says')
  t.ok(seats(numbers).includes(null), 'of the others some had to go')
  t.is(reader.members(nowMs).length, speakers.length)
})
