/** Counting build attestations and resolving disputes. */
import test from 'brittle'
import { toHex } from '../../lib/core/base/bytes.ts'
import { DAY, HOUR } from '../../lib/core/base/units.ts'
import { Pool } from '../../lib/core/evidence/pool.ts'
import type { Evidence } from '../../lib/core/records/evidence/types.ts'
import { attest, trustStateWith, forged, applyStatement } from '../support/core/role-evidence.ts'
import {
  foundNetwork,
  idOf,
  idOfStatement,
  makeArtifact,
  makeControl,
  makeRelease,
  makeTrust,
  signControl,
  signRelease,
  signTrust,
  testNowMs
} from '../support/core/statements.ts'

// Builders 11 to 15 share an organisation; 16 and 17 each have their own.
const organisations = { 11: 'acme', 12: 'acme', 13: 'acme', 14: 'acme', 15: 'acme', 16: 'bolt' }
const build = { members: [11, 12, 13, 14, 15, 16, 17], threshold: 2, organisations }
const network = foundNetwork({ roles: { build } })
const artifacts = [makeArtifact(1), makeArtifact(2, 'linux-arm64')]
const released = signRelease(network.id, makeRelease(network.id, { artifacts }))
const release = idOfStatement(released)
const hex = toHex(release)
const trustState = trustStateWith(network, released)
const nowMs = testNowMs + HOUR
const { treeDigest } = artifacts[0]!

const attestBy = (n: number, overrides: Partial<Parameters<typeof attest>[0]> = {}): Evidence =>
  attest({ network: network.id, release, treeDigest, by: n, atMs: nowMs, ...overrides })
const disputeBy = (n: number, overrides: Partial<Parameters<typeof attest>[0]> = {}): Evidence =>
  attestBy(n, { treeDigest: idOf(5), ...overrides })
const read = (pool: Pool, index = 0, atMs = nowMs) => pool.attestations(hex, index, atMs)

test('S54 five keys of one organisation count once, two organisations count two', (t) => {
  const pool = new Pool(trustState)
  t.alike(read(pool), { organisations: [], builders: [], conflicts: [] })
  for (const n of [11, 12, 13, 14, 15]) {
    const answer = pool.offer(attestBy(n).wire, nowMs)
    t.alike([answer.answer, answer.spread], ['accepted', 'eager'])
    t.alike(answer.ref, { type: 48, subject: release.slice(0, 8), a: 0, b: 0, c: 0 })
  }
  t.alike(read(pool).organisations, ['acme'])
  t.alike(read(pool).builders, ['p11', 'p12', 'p13', 'p14', 'p15'])
  pool.offer(attestBy(16).wire, nowMs)
  t.alike(read(pool).organisations, ['acme', 'bolt'])
  t.is(pool.sets()[0]!.count, 6)
})

test('S55 a different tree is a conflict even when the threshold is met', (t) => {
  const pool = new Pool(trustState)
  for (const n of [11, 16]) pool.offer(attestBy(n).wire, nowMs)
  t.is(pool.offer(disputeBy(17).wire, nowMs).answer, 'accepted')
  const { organisations: agree, conflicts } = read(pool)
  t.alike(agree, ['acme', 'bolt'])
  t.is(conflicts.length, 1)
  const [dispute] = conflicts
  t.alike([dispute!.label, dispute!.organisation], ['p17', 'org-17'])
  t.is(toHex(dispute!.treeDigest), toHex(idOf(5)))
  t.is(read(pool, 1).conflicts.length, 0, 'applies only to this artifact')
})

test('S55 only a resume that names a dispute ends it', (t) => {
  const pool = new Pool(trustState)
  const dispute = disputeBy(17)
  for (const record of [dispute, attestBy(17, { seq: 2 })]) pool.offer(record.wire, nowMs)
  t.is(read(pool).conflicts.length, 1)
  t.alike(read(pool).builders, [], 'a disputing builder is not counted')
  const { id } = read(pool).conflicts[0]!
  pool.setContext({ trustState: applyStatement(trustState, resuming([idOf(77)])) })
  t.is(read(pool).conflicts.length, 1, 'a resume for a different id')
  pool.setContext({ trustState: applyStatement(trustState, resuming([id])) })
  t.alike(read(pool).conflicts, [])
  t.alike(read(pool).builders, ['p17'], 'its newer attestation counts again')
  t.is(pool.offer(dispute.wire, nowMs).answer, 'duplicate')
  pool.offer(disputeBy(17, { seq: 3 }).wire, nowMs)
  t.is(read(pool).conflicts.length, 1, 'a new dispute is treated separately')
})

test('S55 a late dispute counts, but a replay of a lifted one does not', (t) => {
  const pool = new Pool(trustState)
  const first = disputeBy(17, { seq: 1 })
  const second = disputeBy(17, { seq: 2 })
  pool.offer(attestBy(17, { seq: 9 }).wire, nowMs)
  pool.offer(second.wire, nowMs)
  t.is(read(pool).conflicts.length, 1, 'even though a later attestation agrees')
  const { id } = read(pool).conflicts[0]!
  pool.setContext({ trustState: applyStatement(trustState, resuming([id])) })
  t.is(
    pool.offer(first.wire, nowMs).answer,
    'ignored',
    'an older attestation from the same builder'
  )
  t.alike(read(pool).conflicts, [])
})

test('S55 a short dispute does not end a lasting one', (t) => {
  const pool = new Pool(trustState)
  pool.offer(disputeBy(17, { seq: 1 }).wire, nowMs)
  pool.offer(disputeBy(17, { seq: 2, ttlMs: HOUR }).wire, nowMs)
  t.is(read(pool).conflicts.length, 2)
  t.is(read(pool, 0, nowMs + 2 * HOUR).conflicts.length, 1)
})

test('S55 attesting two trees under one sequence number is a conflict in either order', (t) => {
  for (const order of [
    [attestBy(17), disputeBy(17)],
    [disputeBy(17), attestBy(17)]
  ]) {
    const pool = new Pool(trustState)
    for (const record of order) pool.offer(record.wire, nowMs)
    t.is(read(pool).conflicts.length, 1)
    t.alike(read(pool).builders, [])
    t.is(pool.sets()[0]!.count, 2, 'both are kept as proof')
    pool.setContext({
      trustState: applyStatement(trustState, resuming([read(pool).conflicts[0]!.id]))
    })
    t.alike(read(pool).builders, [], 'the builder remains excluded')
  }
})

test('S56 unknown builders, other releases, places and networks are ignored', (t) => {
  const pool = new Pool(trustState)
  t.is(pool.offer(attestBy(18).wire, nowMs).answer, 'ignored', 'not listed')
  t.is(pool.offer(attestBy(1).wire, nowMs).answer, 'ignored', 'a signer is not a builder')
  t.is(pool.offer(attestBy(11, { release: idOf(4) }).wire, nowMs).answer, 'ignored')
  t.is(pool.offer(attestBy(11, { index: 2 }).wire, nowMs).answer, 'ignored', 'no such artifact')
  t.is(pool.offer(forged(attestBy(11)), nowMs).answer, 'rejected')
  t.is(pool.offer(attestBy(11, { network: idOf(8) }).wire, nowMs).answer, 'rejected')
  t.is(pool.kept().length, 0)
  t.is(pool.sets().length, 0)
})

test('S56 an attestation counts only for its own platform', (t) => {
  const pool = new Pool(trustState)
  pool.offer(attestBy(11, { index: 1, treeDigest: artifacts[1]!.treeDigest }).wire, nowMs)
  t.alike(read(pool, 0).organisations, [])
  t.alike(read(pool, 1).organisations, ['acme'])
})

test('S56 expired and post-dated attestations are ignored', (t) => {
  const pool = new Pool(trustState)
  t.is(
    pool.offer(attestBy(11, { ttlMs: DAY, atMs: nowMs - 2 * DAY }).wire, nowMs).answer,
    'ignored'
  )
  t.is(pool.offer(attestBy(11, { atMs: nowMs + HOUR }).wire, nowMs).answer, 'ignored')
  t.is(
    pool.offer(attestBy(11, { ttlMs: 91 * DAY }).wire, nowMs).answer,
    'ignored',
    'the validity period is too long'
  )
  pool.offer(attestBy(11, { ttlMs: DAY }).wire, nowMs)
  pool.offer(attestBy(16).wire, nowMs)
  t.alike(read(pool).organisations, ['acme', 'bolt'])
  t.alike(read(pool, 0, nowMs + DAY).organisations, ['bolt'], 'the attestation expires')
  read(pool, 0, nowMs + DAY + HOUR)
  t.is(pool.sets()[0]!.count, 1, 'and is no longer advertised')
})

test('S56 removing a builder drops its attestations and disputes', (t) => {
  const pool = new Pool(trustState)
  pool.offer(attestBy(11).wire, nowMs)
  pool.offer(disputeBy(17).wire, nowMs)
  const roles = { build: { ...build, members: [11, 16] } }
  const second = signTrust(network.id, makeTrust({ version: 2, roles }), [1, 2])
  pool.setContext({ trustState: applyStatement(trustState, second) })
  t.alike(read(pool).organisations, ['acme'])
  t.alike(read(pool).conflicts, [])
  t.is(pool.offer(disputeBy(17).wire, nowMs).answer, 'ignored')
})

test('S55 attestations survive a restart and are removed with their release', (t) => {
  const pool = new Pool(trustState)
  pool.offer(attestBy(11).wire, nowMs)
  pool.offer(disputeBy(17).wire, nowMs)
  const restarted = new Pool(trustState)
  restarted.restore(pool.kept(), nowMs + DAY)
  t.alike(read(restarted), read(pool))
  restarted.setContext({ trustState: { ...trustState, releases: [], held: new Map() } })
  t.alike(read(restarted), { organisations: [], builders: [], conflicts: [] })
  t.is(restarted.kept().length, 0)
})

function resuming(lifts: readonly Uint8Array[]) {
  return signControl(
    network.id,
    makeControl(network.id, release, { action: 'resume', resume: 1, lifts })
  )
}
