// When a fleet has more slots than a node can store, all nodes keep the same subset and other
// reporters send their membership with their evidence.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { newestKept } from '../../../../lib/core/evidence/membership/membership-store.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { censusInterval } from '../../../../lib/core/evidence/census/census-set.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import {
  foundNetwork,
  makeMembership,
  nodePair,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const nowMs = testNowMs + HOUR
const first = admit(emptyTrustState(network.id), network.first, nowMs)
const trustState = first.tag === 'admitted' ? first.trustState : emptyTrustState(network.id)
const places = { common: 5, others: 12 }
const numbers = Array.from({ length: 40 }, (_, n) => n)
const slots = numbers.map((n) => makeMembership({ network: network.id, slot: n, node: n }).wire)
const keyOf = (n: number): Bytes => nodePair(n).key

const commonOf = (pool: Pool): readonly string[] =>
  (pool.sets().find(({ ref }) => ref.type === 0)?.members ?? [])
    .map(({ id }) => toHex(id))
    .toSorted()

/** The census record of node `n` for the current hour. */
function census(n: number): Bytes {
  const fields = { running: new Uint8Array(8), protoLow: 1, protoHigh: 2, eraBits: 0 }
  const draft = {
    subject: network.id.slice(0, 16),
    stage: 0,
    interval: censusInterval(nowMs),
    seq: 0,
    ttlS: 10_800,
    body: { tag: 'census', census: { ...fields, migratable: true, platform: 1, flags: 0 } } as const
  }
  return signEvidence(network.id, nodePair(n), draft, Math.floor(nowMs / 1_000)).wire
}

test('a small fleet needs no attached membership proofs', (t) => {
  const pool = new Pool(trustState, { places })
  const answers = slots.slice(0, 5).map((slot) => pool.offer(slot, nowMs))
  t.ok(answers.every(({ answer, spread }) => answer === 'accepted' && spread === 'eager'))
  t.is(commonOf(pool).length, 5)
  t.is(pool.membershipFor(census(3)), null)
})

test('nodes of a large fleet keep the same slots regardless of arrival order', (t) => {
  const [one, two] = [new Pool(trustState, { places }), new Pool(trustState, { places })]
  for (const slot of slots) one.offer(slot, nowMs)
  for (const slot of slots.toReversed()) two.offer(slot, nowMs)
  t.is(commonOf(one).length, 5)
  t.alike(commonOf(one), commonOf(two))
  const again = new Pool(trustState, { places })
  const results = slots.map((slot) => again.offer(slot, nowMs).spread)
  t.ok(results.filter((spread) => spread === 'none').length > 20, 'most are not forwarded')
})

test('memberships of reporters are attached and survive eviction', (t) => {
  const author = new Pool(trustState, { places, own: keyOf(0) })
  const reader = new Pool(trustState, { places, own: keyOf(39) })
  reader.offer(slots[39]!, nowMs)
  const reporters = [1, 2, 3, 4, 5, 6, 7, 8]
  for (const n of numbers.slice(9, 20)) author.offer(slots[n]!, nowMs)
  for (const n of reporters) {
    author.offer(slots[n]!, nowMs)
    const slot = author.membershipFor(census(n))
    // Common slots are gossiped separately.
    reader.offer(slot ?? slots[n]!, nowMs)
    t.is(reader.offer(census(n), nowMs).answer, 'accepted')
  }
  for (const n of numbers.slice(9, 39)) reader.offer(slots[n]!, nowMs)
  const members = (some: readonly number[]): readonly (PoolMember | null)[] =>
    some.map((n) => reader.memberOf(keyOf(n)))
  t.ok(
    members(reporters).every((member) => member !== null),
    'reporters are kept'
  )
  t.ok(reader.memberOf(keyOf(39)) !== null, 'the local node is kept')
  t.ok(members(numbers).includes(null), 'some of the others were evicted')
  t.is(reader.members(nowMs).length, reporters.length)
})

test('silent members are not passed on, count again when they report, and are forgotten', (t) => {
  const pool = new Pool(trustState)
  for (const n of numbers) {
    const certificateFields = { issuedMs: testNowMs + n }
    pool.offer(
      makeMembership({ network: network.id, slot: n, node: n, certificateFields }).wire,
      nowMs
    )
  }
  const active = (afterMs: number, ...withStatus: readonly number[]): number =>
    pool.activeMemberships(nowMs + afterMs, () => withStatus.map(keyOf)).count
  t.is(active(0), 40, 'a new member has time to report')
  pool.offer(census(0), nowMs)
  t.is(active(MINUTE, 1), newestKept + 2)
  t.is(pool.tiers()[0], newestKept + 2)
  t.is(commonOf(pool).length, 40, 'older peers compare them all')

  t.is(pool.membershipFor(census(0)), null)
  t.not(pool.membershipFor(census(2)), null, 'a peer may lack a silent one')
  t.is(pool.offer(census(2), nowMs + MINUTE).answer, 'accepted')
  t.is(active(2 * MINUTE, 1), newestKept + 3)

  const known = (): readonly number[] => numbers.filter((n) => pool.memberOf(keyOf(n)) !== null)
  active(29 * DAY, 3)
  t.alike(known(), numbers)
  active(31 * DAY)
  t.alike(known(), [0, 2, 3, ...numbers.slice(-newestKept)], 'signers of stored evidence stay')
  t.is(pool.offer(slots[5]!, nowMs + 31 * DAY).answer, 'accepted')
})

test('a clash is passed on with both claims while one of its nodes is seen', (t) => {
  const pool = new Pool(trustState)
  const newer = { issuedMs: testNowMs }
  for (const n of numbers.slice(1))
    pool.offer(
      makeMembership({ network: network.id, slot: n, node: n, certificateFields: newer }).wire,
      nowMs
    )
  for (const node of [0, 50])
    pool.offer(makeMembership({ network: network.id, slot: 0, node }).wire, nowMs)
  t.is(pool.activeMemberships(nowMs + 40 * DAY, () => [keyOf(50)]).count, newestKept + 2)
  t.is(pool.memberOf(keyOf(50)), null)
})
