// When a fleet has more slots than a node can store, all nodes keep the same subset and other
// reporters send their membership with their evidence.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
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
