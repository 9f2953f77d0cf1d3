/** Admission and aggregation of rollout reports. */
import test from 'brittle'
import * as fc from 'fast-check'
import { alloc, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../lib/core/base/units.ts'
import { armOf } from '../../../../lib/core/evidence/stage-plan.ts'
import { drawPosition } from '../../../../lib/core/evidence/draws.ts'
import { Pool } from '../../../../lib/core/evidence/pool.ts'
import { rolloutsOf } from '../../../../lib/core/evidence/rollouts.ts'
import type { PoolMember } from '../../../../lib/core/evidence/membership/pool-member.ts'
import type { Policy } from '../../../../lib/core/records/authority/policy.ts'
import { encodeEvidence, sealEvidence } from '../../../../lib/core/records/evidence/envelope.ts'
import type { Evidence } from '../../../../lib/core/records/evidence/types.ts'
import { evaluateGate } from '../../../../lib/core/rollout/gate/evaluate.ts'
import { compilePlan } from '../../../../lib/core/rollout/plan/presets.ts'
import type { TrustState } from '../../../../lib/core/trust/state/trust-state.ts'
import { emptyTrustState } from '../../../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../../../lib/core/trust/hash.ts'
import { admit } from '../../../../lib/core/trust/intake/admit.ts'
import { signEvidence } from '../../../../lib/core/trust/sign.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeMembership,
  makeRelease,
  makeRevoke,
  nodePair,
  signRelease,
  signRevoke,
  testNowMs
} from '../../../support/core/statements.ts'

const network = foundNetwork()
const nowMs = testNowMs + HOUR

/** A trust state with one release that uses `policy`. */
function believing(policy: Policy): { trustState: TrustState; release: Bytes } {
  const head = headUnder(1, network.id, testNowMs)
  const statement = signRelease(network.id, makeRelease(network.id, { head, policy }))
  let state = emptyTrustState(network.id)
  for (const item of [network.first, statement]) {
    const verdict = admit(state, item, nowMs)
    if (verdict.tag === 'admitted') state = verdict.trustState
  }
  return { trustState: state, release: idOfStatement(statement) }
}

const { trustState, release } = believing(compilePlan('standard', { nodes: 3_000 }))
const hex = toHex(release)
const rollout = rolloutsOf(trustState).get(hex)!
const keys = Array.from({ length: 400 }, (_, i) => hash([Uint8Array.of(9, i & 255, i >> 8)]))
const armIn = (key: Bytes, stage: number) =>
  armOf(rollout.stagePlan, stage, {
    u: drawPosition(rollout.draw.seed, key),
    population: 0,
    lag: 0
  })

interface ReportSpec {
  readonly key: Bytes
  readonly stage: number
  /** −1 enrols, else the checkpoint. */
  readonly checkpoint: number
  readonly fails?: boolean
  readonly mask?: number
  readonly stratum?: number
  readonly tsS?: number
  readonly arm?: 'canary' | 'baseline'
}

function makeReport(spec: ReportSpec): Evidence {
  const arm = spec.arm ?? armIn(spec.key, spec.stage) ?? 'baseline'
  const base = { arm, stratum: spec.stratum ?? 1, dataMask: spec.mask ?? 0 }
  const seq = spec.checkpoint + 1
  const outcome = {
    ...base,
    result: spec.fails ? ('fail' as const) : ('ok' as const),
    cause: spec.fails ? ('health' as const) : ('none' as const),
    tries: spec.fails ? 1 : 0,
    metrics: []
  }
  const body =
    seq === 0 ? { tag: 'enrol' as const, enrol: base } : { tag: 'outcome' as const, outcome }
  const draft = {
    subject: release.slice(0, 16),
    stage: spec.stage,
    interval: 0,
    seq,
    ttlS: 0,
    body
  }
  const bare = encodeEvidence(network.id, spec.key, spec.tsS ?? Math.floor(nowMs / 1_000), draft)
  return sealEvidence(bare, alloc(64))
}

const member: PoolMember = { issuedMs: 0, operator: 'one', lag: 0 }
const open = () => new Pool(trustState, { verify: () => true, memberOf: () => member })

/** Serializes the aggregate and its gate statistic. */
function summarize(pool: Pool): string {
  const aggregate = pool.aggregate(hex)
  const { blocks, x, n, failed, done, baselineEnrolled, stages } = aggregate
  const { crashLg } = evaluateGate(aggregate, rollout)
  return JSON.stringify({
    blocks,
    x,
    n,
    failed,
    done,
    baselineEnrolled,
    stages,
    lg: String(crashLg)
  })
}

/** Ids held, as the sets are advertised. */
function idsOf(pool: Pool): string {
  const ids = pool.sets().flatMap(({ members }) => members.map(({ id }) => toHex(id)))
  return ids.toSorted().join()
}

/** Reports of a fleet: honest ones, and some that contradict themselves. */
const reports = fc.array(
  fc.record({
    node: fc.integer({ min: 0, max: keys.length - 1 }),
    stage: fc.integer({ min: 1, max: 3 }),
    checkpoint: fc.integer({ min: -1, max: 4 }),
    fails: fc.boolean(),
    mask: fc.constantFrom(0, 0, 0, 0, 1),
    late: fc.constantFrom(0, 0, 0, 7)
  }),
  { minLength: 1, maxLength: 120 }
)

test('the aggregate is independent of order, repetition and merging', async (t) => {
  await fc.assert(
    fc.property(reports, fc.integer(), (list, seed) => {
      const all = list
        .filter(({ node, stage }) => armIn(keys[node]!, stage) !== null)
        .map(({ node, late, ...setup }) =>
          makeReport({ key: keys[node]!, ...setup, tsS: Math.floor(nowMs / 1_000) - late })
        )
      const straight = open()
      for (const item of all) straight.add(item, nowMs)
      const shuffled = open()
      for (const item of [...shuffle(all, seed), ...all.slice(0, 5)]) shuffled.add(item, nowMs)
      const left = open()
      const right = open()
      all.forEach((item, i) => (i % 2 === 0 ? left : right).add(item, nowMs))
      const ids = new Map(all.map((item) => [toHex(item.wire), item]))
      for (const view of right.sets()) {
        for (const { wire } of view.members) left.add(ids.get(toHex(wire))!, nowMs)
      }
      return (
        summarize(straight) === summarize(shuffled) &&
        idsOf(straight) === idsOf(shuffled) &&
        summarize(left) === summarize(straight)
      )
    }),
    { numRuns: 150 }
  )
  t.pass('150 fleets')
})

test('an equivocating node is excluded, and the proof is forwarded', (t) => {
  const pool = open()
  const canaries = keys.filter((key) => armIn(key, 1) === 'canary')
  for (const key of canaries)
    pool.add(makeReport({ key, stage: 1, checkpoint: 0, fails: true }), nowMs)
  const before = pool.aggregate(hex)
  t.alike([before.failed, before.n], [canaries.length, canaries.length])
  const [liar] = canaries
  const other = makeReport({ key: liar!, stage: 1, checkpoint: 0, fails: true, mask: 1 })
  t.is(pool.add(other, nowMs).answer, 'accepted', 'the conflict is accepted as proof')
  const after = pool.aggregate(hex)
  t.alike([after.failed, after.n], [canaries.length - 1, canaries.length - 1])
  const stored = pool.sets().flatMap(({ members }) => members)
  t.is(stored.length, canaries.length + 1, 'both reports are advertised')
  t.is(pool.add(other, nowMs).answer, 'duplicate')
})

test('an ok after a failure is a contradiction, in either order of arrival', (t) => {
  const key = keys.find((item) => armIn(item, 1) === 'canary')!
  const fail = makeReport({ key, stage: 1, checkpoint: 0, fails: true })
  const ok = makeReport({ key, stage: 1, checkpoint: 2 })
  for (const order of [
    [fail, ok],
    [ok, fail]
  ]) {
    const pool = open()
    for (const item of order) pool.add(item, nowMs)
    t.is(pool.aggregate(hex).n, 0)
    t.is(pool.sets().flatMap(({ members }) => members).length, 2)
  }
})

test('equivocation in one stage excludes the node from other stages', (t) => {
  const pool = open()
  const key = keys.find((item) => armIn(item, 1) === 'baseline' && armIn(item, 2) === 'canary')!
  pool.add(makeReport({ key, stage: 2, checkpoint: 0, fails: true }), nowMs)
  t.is(pool.aggregate(hex).n, 1)
  pool.add(makeReport({ key, stage: 1, checkpoint: -1 }), nowMs)
  pool.add(makeReport({ key, stage: 1, checkpoint: -1, mask: 1 }), nowMs)
  t.is(pool.aggregate(hex).n, 0)
})

test('a set keeps the k smallest ranks and ignores the rest before verifying', (t) => {
  const tight = compilePlan('standard', { nodes: 3_000 })
  const stages = tight.plan.stages.map((stage) => ({ ...stage, maxBaseline: 25, minBaseline: 5 }))
  const setup = believing({ ...tight, plan: { ...tight.plan, stages } })
  let verified = 0
  const pool = new Pool(setup.trustState, { verify: () => ++verified > 0, memberOf: () => member })
  const controls = keys.filter((key) => armIn(key, 1) === 'baseline')
  const records = controls.map((key) => {
    const draft = makeReport({ key, stage: 1, checkpoint: -1 })
    const bare = encodeEvidence(network.id, key, draft.tsS, {
      ...draft,
      subject: setup.release.slice(0, 16)
    })
    return sealEvidence(bare, alloc(64))
  })
  const answers = records.map((item) => pool.add(item, nowMs).answer)
  t.ok(answers.includes('ignored'))
  const aggregate = pool.aggregate(toHex(setup.release))
  t.ok(aggregate.baselineEnrolled <= 50, 'the signed k plus an equal number of reserves')
  t.is(verified, answers.filter((answer) => answer === 'accepted').length)
  const [view] = pool.sets()
  t.unlike(toHex(view!.kthRank), 'ffffffffffffffff', 'a full set advertises its last rank')
})

test('rejects malformed or unsigned reports and ignores unknown releases', (t) => {
  const pool = new Pool(trustState, { memberOf: () => member })
  const key = keys.find((item) => armIn(item, 1) === 'canary')!
  const unsigned = makeReport({ key, stage: 1, checkpoint: -1 })
  t.is(pool.offer(unsigned.wire, nowMs).answer, 'rejected', 'a signature of zeros')
  t.is(pool.offer(unsigned.wire.slice(0, 50), nowMs).answer, 'rejected', 'cut off')
  const ahead = makeReport({ key, stage: 1, checkpoint: -1, tsS: Math.floor(nowMs / 1_000) + 400 })
  t.is(pool.offer(ahead.wire, nowMs).answer, 'ignored', 'dated in the future')
  const bare = encodeEvidence(network.id, key, unsigned.tsS, {
    ...unsigned,
    subject: alloc(16).fill(5)
  })
  t.is(pool.offer(sealEvidence(bare, alloc(64)).wire, nowMs).answer, 'ignored')
  const resumed = encodeEvidence(network.id, key, unsigned.tsS, { ...unsigned, interval: 1 })
  t.is(pool.offer(sealEvidence(resumed, alloc(64)).wire, nowMs).answer, 'ignored', 'no such resume')
})

test('S60 only keys with a slot may report; a report is deferred until its membership arrives', (t) => {
  const policy = compilePlan('small', { nodes: 20 })
  const setup = believing(policy)
  const pool = new Pool(setup.trustState)
  const pair = nodePair(1)
  const report = signEvidence(
    network.id,
    pair,
    {
      subject: setup.release.slice(0, 16),
      stage: 1,
      interval: 0,
      seq: 0,
      ttlS: 0,
      body: { tag: 'enrol', enrol: { arm: 'canary', stratum: 1, dataMask: 0 } }
    },
    Math.floor(nowMs / 1_000)
  )
  t.is(pool.offer(report.wire, nowMs).answer, 'ignored', 'ten thousand such keys change nothing')
  t.is(pool.aggregate(toHex(setup.release)).n, 0)
  const membership = makeMembership({ network: network.id, slot: 3, node: 1 })
  t.is(pool.offer(membership.wire, nowMs).answer, 'accepted')
  t.is(pool.aggregate(toHex(setup.release)).n, 1)
  const twin = makeMembership({ network: network.id, slot: 3, node: 2 })
  t.is(pool.offer(twin.wire, nowMs).answer, 'accepted', 'the clash is accepted as proof')
  t.is(pool.aggregate(toHex(setup.release)).n, 0, 'two keys in one slot are absent')
  t.is(pool.doubledSlots(), 1)
  const contested = () => [1, 2, 3].filter((node) => pool.isContested(nodePair(node).key))
  t.alike(contested(), [1, 2], 'but they are no strangers')
  const revoke = signRevoke(network.id, makeRevoke(network.id, membership.invite.invite))
  const verdict = admit(setup.trustState, revoke, nowMs)
  if (verdict.tag === 'admitted') pool.setContext({ trustState: verdict.trustState })
  t.alike(contested(), [], 'until they are revoked')
})

test('a revoked slot is removed from the pool', (t) => {
  const setup = believing(compilePlan('small', { nodes: 20 }))
  const pool = new Pool(setup.trustState)
  const pair = nodePair(1)
  const membership = makeMembership({ network: network.id, slot: 3, node: 1 })
  pool.offer(membership.wire, nowMs)
  t.not(pool.memberOf(pair.key), null)
  const revoke = signRevoke(network.id, makeRevoke(network.id, membership.invite.invite))
  const verdict = admit(setup.trustState, revoke, nowMs)
  if (verdict.tag === 'admitted') pool.setContext({ trustState: verdict.trustState })
  t.is(pool.memberOf(pair.key), null)
})

test('new keys may report under every plan', (t) => {
  t.is(answer(compilePlan('standard', { nodes: 3_000 }), testNowMs), 'accepted')
  t.is(answer(compilePlan('small', { nodes: 20 }), testNowMs), 'accepted')
})

test('hiding failed controls changes the statistic and lowers coverage', (t) => {
  const both = open()
  const planted = open()
  for (const key of keys) {
    for (const stage of [1, 2, 3]) {
      const arm = armIn(key, stage)
      if (arm === null) continue
      const fails = bad(key)
      const report = makeReport({ key, stage, checkpoint: 0, fails })
      both.add(report, nowMs)
      // Hiding failed controls makes the canary arm look worse.
      if (!(arm === 'baseline' && fails)) planted.add(report, nowMs)
    }
  }
  const honest = evaluateGate(both.aggregate(hex), rollout).crashLg
  const hidden = evaluateGate(planted.aggregate(hex), rollout).crashLg
  t.ok(hidden > honest, 'the exclusion shows in the bits')
  t.ok(honest < 0n, 'the full set shows no regression')
  t.ok(
    planted.aggregate(hex).baselineEnrolled < both.aggregate(hex).baselineEnrolled,
    'coverage shows it too'
  )
})

/** Returns the result of a stage 1 enrolment with a certificate of this date. */
const answer = (policy: Policy, issuedMs: number) => {
  const setup = believing(policy)
  const pool = new Pool(setup.trustState, {
    verify: () => true,
    memberOf: () => ({ ...member, issuedMs })
  })
  const small = policy.plan.small
  const key = keys.find((item) => small || armIn(item, 1) === 'canary')!
  const enrol = { arm: 'canary' as const, stratum: 1, dataMask: 0 }
  const draft = {
    subject: setup.release.slice(0, 16),
    stage: 1,
    interval: 0,
    seq: 0,
    ttlS: 0,
    body: { tag: 'enrol' as const, enrol }
  }
  const bare = encodeEvidence(network.id, key, Math.floor(nowMs / 1_000), draft)
  const arm = armOf(rolloutsOf(setup.trustState).get(toHex(setup.release))!.stagePlan, 1, {
    u: drawPosition(rolloutsOf(setup.trustState).get(toHex(setup.release))!.draw.seed, key),
    population: 0,
    lag: 0
  })
  return arm === 'canary' ? pool.add(sealEvidence(bare, alloc(64)), nowMs).answer : 'other arm'
}

/** 3 % of nodes are bad whatever they run: both arms see them, so nothing is worse. */
const bad = (key: Bytes) => (key[0] ?? 0) < 8

function shuffle<T>(list: readonly T[], seed: number): readonly T[] {
  return list
    .map((value, i) => ({
      value,
      at: toHex(hash([Uint8Array.of(seed & 255, (seed >> 8) & 255, i)]))
    }))
    .toSorted((a, b) => (a.at < b.at ? -1 : 1))
    .map(({ value }) => value)
}

test('S91 evidence is kept while a release awaits signatures under a new trust', (t) => {
  const pool = open()
  const key = keys.find((item) => armIn(item, 1) === 'canary')!
  t.is(pool.add(makeReport({ key, stage: 1, checkpoint: -1 }), nowMs).answer, 'accepted')
  const before = pool.aggregate(hex)
  // After a rotation the release is stored but not admitted.
  pool.setContext({ trustState: { ...trustState, releases: [] } })
  pool.setContext({ trustState: { ...trustState } })
  t.alike(pool.aggregate(hex), before)
  pool.setContext({ trustState: { ...trustState, releases: [], held: new Map() } })
  t.is(pool.rollout(hex), null, 'evidence is dropped with its release')
})
