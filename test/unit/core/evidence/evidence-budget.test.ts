/** Eviction when the evidence pool reaches its memory limit. */
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR, MIB } from '../../../../lib/core/base/units.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import { encodeEvidence, sealEvidence } from '../../../../lib/core/records/evidence/envelope.ts'
import type { Evidence } from '../../../../lib/core/records/evidence/types.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const nowMs = testNowMs + HOUR
const member: PoolMember = { issuedMs: 0, operator: 'one', lag: 0 }
const policy = compilePlan('standard', { nodes: 300_000 })
const stages = policy.plan.stages.length

/** Releases 1 and 2 of `stable`, and one of `beta`, in this order. */
const releases = (['stable', 'stable', 'beta'] as const).map((channel, number) => {
  const head = headUnder(1, network.id, testNowMs + number)
  return signRelease(
    network.id,
    makeRelease(network.id, { head, policy, channel, seq: number + 1 })
  )
})
const [older, newer, otherChannel] = releases.map(idOfStatement) as [Bytes, Bytes, Bytes]

function trustState(): TrustState {
  let all = emptyTrustState(network.id)
  for (const statement of [network.first, ...releases]) {
    const verdict = admit(all, statement, nowMs)
    if (verdict.tag === 'admitted') all = verdict.trustState
  }
  return all
}

/** A control node's enrolment (seq 0) or outcome (seq 1). */
function report(release: Bytes, node: number, seq: 0 | 1): Evidence {
  const key = hash([Uint8Array.of(7, node & 255, node >> 8)])
  const enrol = { arm: 'baseline', stratum: 1, dataMask: 0 } as const
  const rest = { result: 'ok', cause: 'none', tries: 0, metrics: [] } as const
  const outcome = { ...enrol, ...rest }
  const body =
    seq === 0 ? ({ tag: 'enrol', enrol } as const) : ({ tag: 'outcome', outcome } as const)
  const subject = release.slice(0, 16)
  const draft = { subject, stage: 1 + (node % stages), interval: 0, seq, ttlS: 0, body }
  return sealEvidence(encodeEvidence(network.id, key, nowMs / 1_000, draft), alloc(64))
}

/** Adds `count` reports and returns the node numbers of those accepted. */
function flood(pool: Pool, release: Bytes, count: number, seq: 0 | 1 = 0): readonly number[] {
  const nodes = Array.from({ length: count }, (_, node) => node)
  return nodes.filter((node) => pool.add(report(release, node, seq), nowMs).answer === 'accepted')
}

const enrolled = (pool: Pool, release: Bytes): number =>
  pool.aggregate(toHex(release)).baselineEnrolled

/** Some two thousand reports fit. */
const options = { verify: () => true, memberOf: () => member, channel: 'stable', bytesMax: 2 * MIB }

test('S114 a full pool evicts finished rollouts and keeps the active one', (t) => {
  const pool = new Pool(trustState(), options)
  const [gone = 0] = flood(pool, older, 2_000)
  t.ok(flood(pool, otherChannel, 2_000).length > 800)
  const live = flood(pool, newer, 2_000).length
  t.is(enrolled(pool, newer), live, 'evidence for the active rollout is kept')
  t.is(enrolled(pool, older), 0, 'the previous rollout has ended')
  t.is(
    pool.add(report(older, gone, 0), nowMs).answer,
    'ignored',
    'evicted evidence is not accepted again'
  )
  flood(pool, newer, 9_000)
  t.is(enrolled(pool, otherChannel), 0, 'other channels are evicted next')
  const full = enrolled(pool, newer)
  t.ok(full >= live && full < 2_600, `${full} are stored, and no more are accepted`)
  t.is(flood(pool, newer, 9_000).length, 0)
})

test('a full pool evicts superseded reports first', (t) => {
  const pool = new Pool(trustState(), { ...options, bytesMax: 1.4 * MIB })
  const [node = 0, ...others] = flood(pool, newer, 2_500)
  flood(pool, newer, 2_500, 1)
  t.is(enrolled(pool, newer), others.length + 1, 'every reporter still counts')
  t.is(pool.add(report(newer, node, 0), nowMs).answer, 'ignored', 'the enrolment was evicted')
  t.is(pool.add(report(newer, node, 1), nowMs).answer, 'duplicate', 'the outcome is kept')
})
