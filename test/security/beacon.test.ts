/** Beacons: freshness, replay protection and detection of withheld statements. */
import test from 'brittle'
import { toHex } from '../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../lib/core/base/units.ts'
import { Pool } from '../../lib/core/evidence/pool.ts'
import type { Evidence } from '../../lib/core/records/evidence/types.ts'
import { authorityDigest } from '../../lib/core/trust/queries/state-digest.ts'
import { beacon, trustStateWith, forged, applyStatement } from '../support/core/role-evidence.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'

// Signers 21 to 23 have the beacon role.
const beacons = { members: [21, 22, 23] }
const network = foundNetwork({ roles: { beacon: beacons } })
const single = foundNetwork({ name: 'single', roles: { beacon: { members: [21] } } })
const released = signRelease(network.id, makeRelease(network.id))
const older = trustStateWith(network)
const trustState = applyStatement(older, released)
const singleState = trustStateWith(single)
const nowMs = testNowMs + HOUR

const beaconBy = (n: number, overrides: Partial<Parameters<typeof beacon>[0]> = {}): Evidence =>
  beacon({
    network: network.id,
    trustState,
    by: n,
    atMs: nowMs,
    ttlMs: DAY,
    ...overrides
  })
const soleBeacon = (overrides: Partial<Parameters<typeof beacon>[0]> = {}): Evidence =>
  beaconBy(21, { network: single.id, trustState: singleState, ...overrides })

/** States at these ages of the newest beacon. */
function states(pool: Pool, ...agesMs: readonly number[]): readonly string[] {
  return agesMs.map((ageMs) => pool.freshness(nowMs + ageMs).state)
}

function ageOf(pool: Pool, atMs: number): number | null {
  const freshness = pool.freshness(atMs)
  return freshness.state === 'none' ? null : freshness.ageMs
}

test('S37 the state is stale after an hour without a beacon and frozen after a day', (t) => {
  const pool = new Pool(singleState)
  t.is(pool.offer(soleBeacon().wire, nowMs).answer, 'accepted')
  const ages = [0, HOUR - 1, HOUR, DAY - 1, DAY, 400 * DAY]
  t.alike(states(pool, ...ages), ['fresh', 'fresh', 'stale', 'stale', 'frozen', 'frozen'])
  t.alike(pool.freshness(nowMs + HOUR), { state: 'stale', ageMs: HOUR, sinceMs: nowMs })
  const later = nowMs + 2 * DAY
  pool.offer(soleBeacon({ seq: 2, atMs: later }).wire, later)
  t.is(pool.freshness(later).state, 'fresh')
})

test('S37 without a beacon role, freshness is not tracked', (t) => {
  const plain = foundNetwork()
  const pool = new Pool(trustStateWith(plain))
  const record = beaconBy(21, { network: plain.id })
  t.is(pool.offer(record.wire, nowMs).answer, 'ignored')
  t.alike(pool.freshness(nowMs + 9 * DAY), { state: 'none' })
  t.is(pool.claim(nowMs), null)
})

test('S37 a node with no beacon starts stale and freezes after a day', (t) => {
  const pool = new Pool(singleState)
  t.alike(pool.freshness(nowMs), { state: 'stale', ageMs: null, sinceMs: nowMs })
  t.alike(states(pool, DAY - 1, DAY), ['stale', 'frozen'])
  const restarted = new Pool(singleState)
  restarted.restore(pool.kept(), nowMs + 23 * HOUR)
  t.is(
    restarted.freshness(nowMs + DAY).state,
    'frozen',
    'a restart does not reset the one-day timer'
  )
})

test('S37 the wait for beacons starts when a trust adds the role', (t) => {
  const plain = foundNetwork()
  const before = trustStateWith(plain)
  const pool = new Pool(before)
  t.is(pool.freshness(nowMs).state, 'none')
  const roles = { beacon: beacons }
  const second = signTrust(plain.id, makeTrust({ version: 2, roles }), [1, 2])
  pool.setContext({ trustState: applyStatement(before, second) })
  t.is(pool.freshness(nowMs + 5 * DAY).state, 'stale')
  pool.setContext({ trustState: before })
  t.is(pool.freshness(nowMs + 9 * DAY).state, 'none')
})

test('S37 the wait restarts when beacon keys rotate', (t) => {
  const pool = new Pool(singleState)
  pool.offer(soleBeacon().wire, nowMs)
  const roles = { beacon: { members: [29] } }
  const second = signTrust(single.id, makeTrust({ name: 'single', version: 2, roles }), [1, 2])
  const rotated = applyStatement(singleState, second)
  pool.setContext({ trustState: rotated })
  const laterMs = nowMs + 60 * DAY
  t.alike(pool.freshness(laterMs), { state: 'stale', ageMs: null, sinceMs: laterMs })
  t.is(pool.freshness(laterMs + DAY).state, 'frozen')
  const record = soleBeacon({ by: 29, trustState: rotated, atMs: laterMs + DAY })
  t.is(pool.offer(record.wire, laterMs + DAY).answer, 'accepted')
  t.is(pool.freshness(laterMs + DAY).state, 'fresh')
})

test('S37 with a threshold of two, the second newest beacon sets the age', (t) => {
  const two = foundNetwork({ roles: { beacon: { ...beacons, threshold: 2 } } })
  const own = trustStateWith(two)
  const pool = new Pool(own)
  const offer = (n: number, atMs: number) =>
    pool.offer(beaconBy(n, { network: two.id, trustState: own, atMs }).wire, nowMs)
  offer(21, nowMs)
  t.is(ageOf(pool, nowMs), null, 'one is not enough')
  t.is(pool.freshness(nowMs).state, 'stale')
  offer(22, nowMs - 30 * MINUTE)
  t.alike(pool.freshness(nowMs), {
    state: 'fresh',
    ageMs: 30 * MINUTE,
    sinceMs: nowMs - 30 * MINUTE
  })
  offer(23, nowMs - 10 * MINUTE)
  t.is(ageOf(pool, nowMs), 10 * MINUTE)
})

test('S38 a replayed beacon does not reset the age', (t) => {
  const pool = new Pool(singleState)
  const old = soleBeacon({ seq: 4, atMs: nowMs - HOUR })
  const newest = soleBeacon({ seq: 5, atMs: nowMs - 30 * MINUTE })
  t.is(pool.offer(newest.wire, nowMs).answer, 'accepted')
  t.is(pool.offer(old.wire, nowMs).answer, 'ignored')
  t.is(pool.offer(newest.wire, nowMs).answer, 'duplicate')
  const redated = soleBeacon({ seq: 3, atMs: nowMs })
  t.is(pool.offer(redated.wire, nowMs).answer, 'ignored', 'a lower number with a newer date')
  t.is(ageOf(pool, nowMs), 30 * MINUTE)
  t.is(pool.sets().length, 1)
  t.is(pool.sets()[0]!.count, 1, 'only the newest is advertised')
})

test('S38 sequence numbers never decrease across a restart', (t) => {
  const pool = new Pool(singleState)
  pool.offer(soleBeacon({ seq: 7 }).wire, nowMs)
  const restarted = new Pool(singleState)
  restarted.restore(pool.kept(), nowMs + 40 * HOUR)
  t.is(
    restarted.freshness(nowMs + 40 * HOUR).state,
    'frozen',
    'the old beacon and its age are restored'
  )
  const replayed = soleBeacon({ seq: 6, atMs: nowMs + 39 * HOUR })
  t.is(restarted.offer(replayed.wire, nowMs + 40 * HOUR).answer, 'ignored')
  t.is(ageOf(restarted, nowMs + 40 * HOUR), 40 * HOUR)
  t.is(restarted.sets().length, 0, 'too old to advertise')
})

test('S38 a beacon that is valid for more than a day or has expired is ignored', (t) => {
  const pool = new Pool(singleState)
  t.is(pool.offer(soleBeacon({ ttlMs: 2 * DAY }).wire, nowMs).answer, 'ignored')
  t.is(pool.offer(soleBeacon({ atMs: nowMs - 2 * DAY }).wire, nowMs).answer, 'ignored')
  t.is(
    pool.offer(soleBeacon({ ttlMs: HOUR, atMs: nowMs - 2 * HOUR }).wire, nowMs).answer,
    'ignored'
  )
  t.is(ageOf(pool, nowMs), null)
})

test('S48 a future-dated beacon is ignored and reported once', (t) => {
  const pool = new Pool(singleState)
  const ahead = soleBeacon({ seq: 900, atMs: nowMs + 3_650 * DAY })
  t.is(
    pool.offer(forged(ahead), nowMs).answer,
    'rejected',
    'only a validly signed beacon is logged'
  )
  const answer = pool.offer(ahead.wire, nowMs)
  t.alike([answer.answer, answer.spread, answer.code], ['ignored', 'none', 'CLOCK_SKEW'])
  t.is(pool.offer(ahead.wire, nowMs).code, undefined)
  t.is(ageOf(pool, nowMs), null)
  t.is(pool.claim(nowMs), null)
  t.is(
    pool.offer(soleBeacon({ seq: 1 }).wire, nowMs).answer,
    'accepted',
    'its sequence number is not recorded'
  )
  t.is(pool.offer(soleBeacon({ seq: 2, atMs: nowMs + 4 * MINUTE }).wire, nowMs).answer, 'accepted')
  t.is(ageOf(pool, nowMs), 0, 'a timestamp within five minutes counts as current')
  const stranger = soleBeacon({ by: 66, atMs: nowMs + DAY })
  t.is(pool.offer(stranger.wire, nowMs).code, undefined)
})

test('S48 removing a key drops its beacons', (t) => {
  const pool = new Pool(trustState)
  pool.offer(beaconBy(21, { digest: idOf(1) }).wire, nowMs)
  t.is(pool.claim(nowMs)?.by[0], 'p21')
  const roles = { beacon: { members: [22] } }
  const second = signTrust(network.id, makeTrust({ version: 2, roles }), [1, 2])
  pool.setContext({ trustState: applyStatement(trustState, second) })
  t.is(pool.claim(nowMs), null)
  t.is(ageOf(pool, nowMs), null)
  t.is(pool.offer(beaconBy(21, { seq: 2 }).wire, nowMs).answer, 'ignored')
  t.alike(
    pool.kept().filter(({ wire }) => wire.byteLength > 1),
    []
  )
})

test('S38 conflicting beacons are ignored but kept as proof', (t) => {
  const good = soleBeacon({ seq: 5, atMs: nowMs - 20 * MINUTE })
  const one = soleBeacon({ seq: 6, atMs: nowMs - 10 * MINUTE })
  const two = soleBeacon({ seq: 6, atMs: nowMs })
  for (const order of [
    [good, one, two],
    [two, one, good],
    [one, good, two]
  ]) {
    const pool = new Pool(singleState)
    for (const record of order) pool.offer(record.wire, nowMs)
    t.is(ageOf(pool, nowMs), 20 * MINUTE, 'the previous beacon applies')
    t.is(pool.sets()[0]!.count, 2)
    pool.offer(soleBeacon({ seq: 7 }).wire, nowMs)
    t.is(ageOf(pool, nowMs), 0, 'cleared by a higher sequence number')
  }
})

test('S39 a withheld trust claim records whether a majority makes it', (t) => {
  const pool = new Pool(trustState)
  const missing = { trustVersion: 2, trustId: idOf(2), digest: idOf(3) }
  pool.offer(beaconBy(21, missing).wire, nowMs)
  const minority = pool.claim(nowMs)
  t.is(minority?.code, 'TRUST_WITHHELD')
  t.alike([minority?.by, minority?.majority, minority?.alarm], [['p21'], false, false])
  t.is(toHex(minority!.trustId), toHex(idOf(2)))
  t.is(minority!.trustVersion, 2)
  pool.offer(beaconBy(22, missing).wire, nowMs)
  t.ok(pool.claim(nowMs)?.majority, 'two of three')
  t.is(pool.claim(nowMs + HOUR), null, 'stale beacons make no claim')
  const second = signTrust(
    network.id,
    makeTrust({ version: 2, roles: { beacon: beacons } }),
    [1, 2]
  )
  const next = applyStatement(trustState, second)
  const named = { trustId: idOfStatement(second), digest: authorityDigest(next) }
  pool.offer(beaconBy(21, { seq: 2, trustVersion: 2, ...named }).wire, nowMs)
  pool.offer(beaconBy(22, { seq: 2, trustVersion: 2, ...named }).wire, nowMs)
  t.ok(pool.claim(nowMs)?.majority)
  pool.setContext({ trustState: next })
  t.is(pool.claim(nowMs), null, 'the statement has arrived')
})

test('S39 a single listed key is a majority, and two mismatches in a row raise an alarm', (t) => {
  const pool = new Pool(singleState)
  pool.offer(soleBeacon({ seq: 1, digest: idOf(3) }).wire, nowMs)
  t.alike([pool.claim(nowMs)?.majority, pool.claim(nowMs)?.alarm], [true, false])
  pool.offer(soleBeacon({ seq: 2, digest: idOf(4) }).wire, nowMs)
  t.ok(pool.claim(nowMs)?.alarm)
  pool.offer(soleBeacon({ seq: 3 }).wire, nowMs)
  t.is(pool.claim(nowMs), null, 'the newest beacon counts')
})

test('S39 a skipped older trust is not reported as missing', (t) => {
  const third = signTrust(network.id, makeTrust({ version: 3, roles: { beacon: beacons } }), [1, 2])
  const pool = new Pool(applyStatement(trustState, third))
  pool.setContext({ trustState: applyStatement(trustState, third), hadDigest: () => true })
  pool.offer(beaconBy(21, { trustVersion: 2, trustId: idOf(2) }).wire, nowMs)
  t.is(pool.claim(nowMs), null, 'the beacon is behind')
  pool.offer(beaconBy(21, { seq: 2, trustVersion: 3, trustId: idOf(2) }).wire, nowMs)
  t.is(
    pool.claim(nowMs)?.code,
    'TRUST_WITHHELD',
    'a different trust with the same version indicates a fork'
  )
})

test('S40 S44 an unknown digest means withholding; a past digest does not', (t) => {
  const pool = new Pool(older)
  pool.setContext({ trustState })
  pool.offer(beaconBy(21, { trustState: older }).wire, nowMs)
  t.is(pool.claim(nowMs), null, 'this node had that state earlier')
  const id = idOfStatement(released)
  const ahead = applyStatement(trustState, signControl(network.id, makeControl(network.id, id)))
  pool.offer(beaconBy(21, { seq: 2, trustState: ahead }).wire, nowMs)
  pool.offer(beaconBy(22, { seq: 2, trustState: ahead }).wire, nowMs)
  const claim = pool.claim(nowMs)
  t.is(claim?.code, 'WITHHELD', 'a withheld pause is detected')
  t.ok(claim?.majority)
  t.is(toHex(claim!.digest), toHex(authorityDigest(ahead)))
  pool.setContext({ trustState: ahead })
  t.is(pool.claim(nowMs), null)
})

test('S40 digests from before a restart are looked up with hadDigest', (t) => {
  const pool = new Pool(trustState)
  const had = toHex(authorityDigest(older))
  pool.offer(beaconBy(21, { trustState: older }).wire, nowMs)
  t.is(pool.claim(nowMs)?.code, 'WITHHELD')
  pool.setContext({ trustState, hadDigest: (digest) => toHex(digest) === had })
  t.is(pool.claim(nowMs), null)
  pool.setContext({ trustState: applyStatement(trustState, released) })
  t.is(pool.claim(nowMs), null, 'the details needed to request it are kept')
})

test('S40 the claim made by the most beacons is reported', (t) => {
  const pool = new Pool(trustState)
  pool.offer(beaconBy(21, { trustVersion: 9, trustId: idOf(2), digest: idOf(3) }).wire, nowMs)
  pool.offer(beaconBy(22, { digest: idOf(4) }).wire, nowMs)
  pool.offer(beaconBy(23, { digest: idOf(4) }).wire, nowMs)
  const claim = pool.claim(nowMs)
  t.is(claim?.code, 'WITHHELD', 'one stolen key does not decide the claim')
  t.alike(claim?.by, ['p21', 'p22', 'p23'])
})
