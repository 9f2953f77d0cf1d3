/** Brakes: authorization, expiry, replay and rate limits. */
import test from 'brittle'
import { toHex } from '../../lib/core/base/bytes.ts'
import { DAY, HOUR, MINUTE } from '../../lib/core/base/units.ts'
import { Pool } from '../../lib/core/evidence/pool.ts'
import { inServiceExtension } from '../../lib/core/records/authority/release-extensions.ts'
import type { Statement } from '../../lib/core/records/authority/statement.ts'
import type { Evidence } from '../../lib/core/records/evidence/types.ts'
import { trustStateWith, brake, forged, applyStatement } from '../support/core/role-evidence.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  keyOf,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'

// Any one of signers 1 to 3 can brake.
const network = foundNetwork()
const releases = [1, 2, 3, 4].map((seq) =>
  signRelease(network.id, makeRelease(network.id, { seq, label: `1.0.${seq}` }))
)
const ids = releases.map(idOfStatement)
const release = ids[0]!
const hex = toHex(release)
const trustState = trustStateWith(network, ...releases)
const nowMs = testNowMs + HOUR

const brakeBy = (n: number, overrides: Partial<Parameters<typeof brake>[0]> = {}): Evidence =>
  brake({ network: network.id, release, by: n, atMs: nowMs, ...overrides })

test('S104 an authorized brake stops its release for a day from receipt', (t) => {
  const pool = new Pool(trustState)
  const answer = pool.offer(brakeBy(1, { reason: 'security', note: 'hole' }).wire, nowMs + HOUR)
  t.is(answer.answer, 'accepted')
  t.is(answer.spread, 'eager')
  t.alike(answer.ref, { type: 50, subject: release.slice(0, 8), a: 0, b: 0, c: 0 })
  const brakes = pool.brakes(hex, nowMs + 2 * HOUR)
  t.ok(brakes.acts)
  t.is(brakes.untilMs, nowMs + HOUR + DAY, 'a day from receipt, not from its date')
  t.is(brakes.lastEndMs, null)
  const [live] = brakes.live
  t.is(toHex(live!.key), toHex(keyOf(1)))
  t.is(`${live!.label} ${live!.reason} ${live!.note}`, 'p1 security hole')
  t.is(live!.receivedMs, nowMs + HOUR)
  t.is(
    pool.brakes(toHex(ids[1]!), nowMs + 2 * HOUR).live.length,
    0,
    'other releases are unaffected'
  )
  const after = pool.brakes(hex, nowMs + HOUR + DAY)
  t.absent(after.acts)
  t.is(after.lastEndMs, nowMs + HOUR + DAY, 'the bake restarts from that point')
})

test('S104 the duration of a brake is capped at one day', (t) => {
  const pool = new Pool(trustState)
  pool.offer(brakeBy(1, { ttlMs: HOUR }).wire, nowMs)
  t.is(pool.brakes(hex, nowMs).untilMs, nowMs + HOUR)
  const longer = new Pool(trustState)
  longer.offer(brakeBy(1, { ttlMs: 10 * DAY }).wire, nowMs)
  t.is(longer.brakes(hex, nowMs).untilMs, nowMs + DAY)
})

test('S104 brakes with the wrong key, release or network have no effect', (t) => {
  const pool = new Pool(trustState)
  t.is(pool.offer(brakeBy(4).wire, nowMs).answer, 'ignored', 'the enroller')
  t.is(pool.offer(brakeBy(77).wire, nowMs).answer, 'ignored', 'an unknown key')
  t.is(pool.offer(brakeBy(1, { release: idOf(3) }).wire, nowMs).answer, 'ignored')
  t.is(pool.offer(forged(brakeBy(1)), nowMs).answer, 'rejected', 'not signed by that key')
  t.is(pool.offer(brakeBy(1, { network: idOf(8) }).wire, nowMs).answer, 'rejected')
  t.is(pool.brakes(hex, nowMs).live.length, 0)
  t.is(pool.sets().length, 0)
  t.is(
    pool.offer(brakeBy(1).wire, nowMs).answer,
    'accepted',
    'a bad copy does not block the good one'
  )
})

test('S104 a future-dated or stale brake is ignored', (t) => {
  const pool = new Pool(trustState)
  t.is(pool.offer(brakeBy(1, { atMs: nowMs + 6 * MINUTE }).wire, nowMs).answer, 'ignored')
  t.is(pool.offer(brakeBy(1, { atMs: nowMs - DAY - 6 * MINUTE }).wire, nowMs).answer, 'ignored')
  t.absent(pool.brakes(hex, nowMs).acts)
  t.is(pool.offer(brakeBy(1, { atMs: nowMs + 4 * MINUTE }).wire, nowMs).answer, 'accepted')
})

test('S104 replaying an expired brake has no effect, even after a restart', (t) => {
  const pool = new Pool(trustState)
  const first = brakeBy(1, { ttlMs: HOUR })
  pool.offer(first.wire, nowMs)
  const lapsedMs = nowMs + HOUR + MINUTE
  t.is(pool.offer(first.wire, lapsedMs).answer, 'duplicate')
  t.absent(pool.brakes(hex, lapsedMs).acts)
  const restarted = new Pool(trustState)
  restarted.restore(pool.kept(), lapsedMs)
  t.is(restarted.offer(first.wire, lapsedMs).answer, 'duplicate')
  t.absent(restarted.brakes(hex, lapsedMs).acts)
  t.is(restarted.brakes(hex, lapsedMs).lastEndMs, nowMs + HOUR, 'its end time is retained')
})

test('S104 a restart neither extends nor clears a brake', (t) => {
  const pool = new Pool(trustState)
  pool.offer(brakeBy(1).wire, nowMs)
  const restarted = new Pool(trustState)
  restarted.restore(pool.kept(), nowMs + 5 * HOUR)
  t.alike(restarted.brakes(hex, nowMs + 5 * HOUR), pool.brakes(hex, nowMs + 5 * HOUR))
  const back = new Pool(trustState)
  back.restore(pool.kept(), nowMs - 5 * HOUR)
  t.is(
    back.brakes(hex, nowMs).untilMs,
    nowMs - 5 * HOUR + DAY,
    'setting the clock back has no effect'
  )
})

test('S104 a key brakes three times in an epoch, a fourth is ignored', (t) => {
  const pool = new Pool(trustState)
  for (const [index, id] of ids.entries()) {
    const answer = pool.offer(brakeBy(1, { release: id, seq: index + 1 }).wire, nowMs + index)
    t.is(answer.answer, index < 3 ? 'accepted' : 'ignored')
  }
  t.absent(pool.brakes(toHex(ids[3]!), nowMs + HOUR).acts)
  t.is(
    pool.offer(brakeBy(2, { release: ids[3]! }).wire, nowMs).answer,
    'accepted',
    'another key can still brake'
  )
})

/** Whether key 1 can brake the fourth release, once it has braked the others and these statements exist. */
function allowsFourthBrake(...statements: readonly Statement[]): boolean {
  const pool = new Pool(trustState)
  const brakes = ids.map((id, index) => brakeBy(1, { release: id, seq: index + 1 }).wire)
  for (const wire of brakes.slice(0, 3)) pool.offer(wire, nowMs)
  const later = statements.reduce(applyStatement, trustState)
  pool.setContext({ trustState: later })
  pool.offer(brakes[3]!, nowMs + 1)
  const restarted = new Pool(later)
  restarted.restore(pool.kept(), nowMs + 2)
  return restarted.brakes(toHex(ids[3]!), nowMs + HOUR).acts
}

const stop = (action: 'pause' | 'abort'): Statement =>
  signControl(network.id, makeControl(network.id, release, { action }))

test('S104 a brake that a pause, an abort or a halt has confirmed is not counted', (t) => {
  const ext = inServiceExtension({ completed: [], halted: [release] })
  const afterHalt = signRelease(network.id, makeRelease(network.id, { seq: 5, ext }))
  t.ok(allowsFourthBrake(stop('abort')))
  t.ok(allowsFourthBrake(stop('pause'), signResume([idOfStatement(stop('pause'))])))
  t.ok(allowsFourthBrake(afterHalt))
  t.absent(allowsFourthBrake(signResume([])), 'a resume overrules a brake')
})

test('S104 a pause that was lifted allows one more brake, and no endless series', (t) => {
  const resume = signResume([idOfStatement(stop('pause'))])
  const pool = new Pool([stop('pause'), resume].reduce(applyStatement, trustState))
  const days = [0, 1, 2, 3, 4, 5].map((day) => {
    const atMs = nowMs + day * DAY
    pool.offer(brakeBy(1, { seq: day + 1, atMs }).wire, atMs)
    return pool.brakes(hex, atMs + HOUR).acts
  })
  t.alike(days, [true, true, true, true, false, false])
})

test('S104 a brake renewed daily ends after three days', (t) => {
  const pool = new Pool(trustState)
  const days = [0, 1, 2, 3, 4].map((day) => {
    const atMs = nowMs + day * DAY
    pool.offer(brakeBy(1, { seq: day + 1, atMs }).wire, atMs)
    return pool.brakes(hex, atMs + HOUR).acts
  })
  t.alike(days, [true, true, true, false, false])
  t.is(pool.brakes(hex, nowMs + 10 * DAY).lastEndMs, nowMs + 3 * DAY)
})

test('S104 late brakes with lower sequence numbers do not evict stored ones', (t) => {
  const pool = new Pool(trustState)
  for (const seq of [10, 9, 8, 7, 6])
    pool.offer(brakeBy(1, { seq }).wire, nowMs + (10 - seq) * MINUTE)
  const [view] = pool.sets()
  t.is(view!.count, 3)
  t.is(
    pool.brakes(hex, nowMs + HOUR).untilMs,
    nowMs + DAY,
    'an older sequence number does not change the expiry'
  )
})

test('S104 a newer brake replaces the active brake of the same key', (t) => {
  const pool = new Pool(trustState)
  pool.offer(brakeBy(1, { seq: 1 }).wire, nowMs)
  pool.offer(brakeBy(1, { seq: 2, ttlMs: HOUR }).wire, nowMs + HOUR)
  const brakes = pool.brakes(hex, nowMs + 90 * MINUTE)
  t.is(brakes.live.length, 1)
  t.is(brakes.untilMs, nowMs + 2 * HOUR)
  t.is(pool.brakes(hex, nowMs + 3 * HOUR).lastEndMs, nowMs + 2 * HOUR)
})

test('S104 conflicting versions of a brake count once and are kept as proof', (t) => {
  const pool = new Pool(trustState)
  pool.offer(brakeBy(1, { note: 'one' }).wire, nowMs)
  t.is(pool.offer(brakeBy(1, { note: 'two' }).wire, nowMs + 20 * HOUR).answer, 'accepted')
  const brakes = pool.brakes(hex, nowMs + 21 * HOUR)
  t.is(brakes.live.length, 1)
  t.is(brakes.untilMs, nowMs + DAY, 'the duration counts from the first brake')
  t.is(pool.sets()[0]!.count, 2)
  for (const seq of [2, 3]) pool.offer(brakeBy(1, { seq }).wire, nowMs)
  t.is(
    pool.offer(brakeBy(1, { seq: 4 }).wire, nowMs).answer,
    'ignored',
    'it uses one of the three allowed brakes'
  )
})

test('S104 a quorum resume permanently lifts the brake it names by id', (t) => {
  const pool = new Pool(trustState)
  const first = brakeBy(1)
  pool.offer(first.wire, nowMs)
  pool.offer(brakeBy(2).wire, nowMs)
  const [own] = pool.brakes(hex, nowMs).live
  const resume = signResume([own!.id])
  const resumed = applyStatement(trustState, resume)
  pool.setContext({ trustState: resumed })
  const brakes = pool.brakes(hex, nowMs + HOUR)
  t.alike(
    brakes.live.map(({ label }) => label),
    ['p2'],
    'the other is not named'
  )
  t.is(pool.sets()[0]!.count, 1, 'a lifted brake is not advertised')
  t.is(pool.offer(first.wire, nowMs + HOUR).answer, 'duplicate')
  const late = new Pool(resumed)
  t.is(late.offer(first.wire, nowMs + HOUR).answer, 'ignored', 'received after its resume')
  t.is(late.offer(brakeBy(1, { note: 'other words' }).wire, nowMs + HOUR).answer, 'ignored')
  t.is(late.brakes(hex, nowMs + HOUR).live.length, 0)
})

test('S104 removing a key from the trust ends only the brake of that key', (t) => {
  const pool = new Pool(trustState)
  pool.offer(brakeBy(1).wire, nowMs)
  pool.offer(brakeBy(2).wire, nowMs)
  const roles = { brake: { members: [2, 3] } }
  const second = signTrust(network.id, makeTrust({ version: 2, roles }), [1, 2])
  pool.setContext({ trustState: applyStatement(trustState, second) })
  t.alike(
    pool.brakes(hex, nowMs).live.map(({ label }) => label),
    ['p2']
  )
  t.is(pool.offer(brakeBy(1).wire, nowMs).answer, 'ignored')
})

test('S104 a brake threshold of two requires two keys', (t) => {
  const two = foundNetwork({ roles: { brake: { members: [1, 2, 3], threshold: 2 } } })
  const statement = signRelease(two.id, makeRelease(two.id))
  const id = idOfStatement(statement)
  const pool = new Pool(trustStateWith(two, statement))
  const offer = (n: number, atMs: number) =>
    pool.offer(brake({ network: two.id, release: id, by: n, atMs: nowMs }).wire, atMs)
  offer(1, nowMs)
  t.is(pool.brakes(toHex(id), nowMs).live.length, 1, 'the brake is reported')
  t.absent(pool.brakes(toHex(id), nowMs).acts)
  offer(2, nowMs + 2 * HOUR)
  const brakes = pool.brakes(toHex(id), nowMs + 3 * HOUR)
  t.ok(brakes.acts)
  t.is(brakes.untilMs, nowMs + DAY, 'until the first of the two ends')
  const after = pool.brakes(toHex(id), nowMs + DAY + HOUR)
  t.is(after.live.length, 1)
  t.absent(after.acts)
  t.is(after.lastEndMs, nowMs + DAY)
})

function signResume(lifts: readonly Uint8Array[]): Statement {
  return signControl(
    network.id,
    makeControl(network.id, release, { action: 'resume', resume: 1, lifts })
  )
}
