/** False verdicts and outcome reports during a rollout. */
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../lib/core/base/bytes.ts'
import { HOUR } from '../../lib/core/base/units.ts'
import { armOf } from '../../lib/core/evidence/stage-plan.ts'
import { drawPosition, verdictCutoff, verdictRank } from '../../lib/core/evidence/draws.ts'
import { Pool } from '../../lib/core/evidence/pool.ts'
import { rolloutsOf } from '../../lib/core/evidence/rollouts.ts'
import type { PoolMember } from '../../lib/core/evidence/membership/pool-member.ts'
import { encodeEvidence, sealEvidence } from '../../lib/core/records/evidence/envelope.ts'
import type { EvidenceBody } from '../../lib/core/records/evidence/types.ts'
import { evaluateGate, thresholds } from '../../lib/core/rollout/gate/evaluate.ts'
import { compilePlan } from '../../lib/core/rollout/plan/presets.ts'
import { emptyTrustState } from '../../lib/core/trust/state/derive-state.ts'
import { hash } from '../../lib/core/trust/hash.ts'
import { admit } from '../../lib/core/trust/intake/admit.ts'
import {
  foundNetwork,
  headUnder,
  idOfStatement,
  makeRelease,
  signRelease,
  testNowMs
} from '../support/core/statements.ts'

// Evidence is added directly to a pool, without gossip.
const network = foundNetwork()
const nowMs = testNowMs + HOUR
const keyOf = (i: number): Bytes => hash([Uint8Array.of(11, i & 255, (i >> 8) & 255, i >> 16)])

/** Creates a pool for a fleet of `nodes` in which every key is a member. */
function fleet(
  nodes: number,
  operatorOf: (hex: string) => string = () => 'one',
  preset: 'small' | 'standard' | 'intermittent' = nodes <= 50 ? 'small' : 'standard'
) {
  const policy = compilePlan(preset, { nodes })
  const release = makeRelease(network.id, { head: headUnder(1, network.id, testNowMs), policy })
  const statement = signRelease(network.id, release)
  let trustState = emptyTrustState(network.id)
  for (const item of [network.first, statement]) {
    const verdict = admit(trustState, item, nowMs)
    if (verdict.tag === 'admitted') trustState = verdict.trustState
  }
  const id = idOfStatement(statement)
  const memberOf = (hex: string): PoolMember => ({ issuedMs: 0, operator: operatorOf(hex), lag: 0 })
  const pool = new Pool(trustState, { verify: () => true, memberOf })
  const rollout = rolloutsOf(trustState).get(toHex(id))!
  const submit = (key: Bytes, body: EvidenceBody, place: { stage: number; seq: number }) => {
    const draft = { subject: id.slice(0, 16), interval: 0, ttlS: 0, body, ...place }
    const bare = encodeEvidence(network.id, key, Math.floor(nowMs / 1_000), draft)
    return pool.add(sealEvidence(bare, alloc(64)), nowMs).answer
  }
  return { pool, rollout, hex: toHex(id), say: submit }
}

type Fleet = ReturnType<typeof fleet>

function vote(ctx: Fleet, key: Bytes, word: 'widen-to' | 'halted' | 'completed', stage = 1) {
  return ctx.say(key, { tag: 'verdict', verdict: { word } }, { stage, seq: stage })
}

/** Returns `count` keys that are eligible to sign verdicts. */
function voters(ctx: Fleet, count: number): readonly Bytes[] {
  const { draw, stagePlan } = ctx.rollout
  const line = verdictCutoff(stagePlan.nodes)
  const out: Bytes[] = []
  for (let i = 0; out.length < count; i++) {
    if (verdictRank(draw, keyOf(i)) < line) out.push(keyOf(i))
  }
  return out
}

test('S105 a fleet verdict needs at least sixteen voters', (t) => {
  const ctx = fleet(5_000)
  const drawn = voters(ctx, 17)
  drawn.slice(0, 15).forEach((key) => vote(ctx, key, 'halted'))
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'none', voters: 15 }, 'the node begins at stage 1')
  vote(ctx, drawn[15]!, 'completed', 18)
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'halted', stage: 1, voters: 16 })
})

test('S105 a minority that signs "completed" for a halted release changes nothing', (t) => {
  const ctx = fleet(5_000)
  const drawn = voters(ctx, 30)
  drawn.slice(0, 14).forEach((key) => vote(ctx, key, 'completed', 18))
  drawn.slice(14).forEach((key) => vote(ctx, key, 'halted', 2))
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'halted', stage: 2, voters: 30 })
})

test('S105 two verdicts from one slot invalidate the slot, if the plan has no late halt', (t) => {
  const ctx = fleet(5_000, undefined, 'intermittent')
  const drawn = voters(ctx, 16)
  drawn.forEach((key) => vote(ctx, key, 'completed', 18))
  t.is(ctx.pool.verdicts(ctx.hex).tag, 'completed')
  t.is(vote(ctx, drawn[0]!, 'halted'), 'accepted', 'the conflict is forwarded')
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'none', voters: 15 })
})

test('S105 under a plan that watches, a late halt replaces the completion of its slot', (t) => {
  const ctx = fleet(5_000)
  const drawn = voters(ctx, 16)
  drawn.forEach((key) => vote(ctx, key, 'completed', 18))
  drawn.slice(0, 7).forEach((key) => vote(ctx, key, 'halted', 2))
  t.alike(
    ctx.pool.verdicts(ctx.hex),
    { tag: 'completed', voters: 16 },
    'a minority changes nothing'
  )
  drawn.slice(7, 9).forEach((key) => vote(ctx, key, 'halted', 2))
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'halted', stage: 2, voters: 16 })
})

test('S105 the verdict is the highest stage that a majority has reached', (t) => {
  const ctx = fleet(5_000)
  const drawn = voters(ctx, 20)
  drawn.forEach((key, i) => vote(ctx, key, 'widen-to', i < 9 ? 7 : i < 15 ? 5 : 3))
  t.alike(ctx.pool.verdicts(ctx.hex), { tag: 'stage', stage: 5, voters: 20 })
  drawn.slice(9, 11).forEach((key) => vote(ctx, key, 'widen-to', 8))
  t.alike(
    ctx.pool.verdicts(ctx.hex),
    { tag: 'stage', stage: 7, voters: 20 },
    'a later stage replaces the earlier one'
  )
})

test('S105 below sixteen nodes, absent slots count against the majority', (t) => {
  const ctx = fleet(10)
  const keys = Array.from({ length: 6 }, (_, i) => keyOf(i))
  keys.slice(0, 5).forEach((key) => vote(ctx, key, 'completed'))
  t.is(ctx.pool.verdicts(ctx.hex).tag, 'none', 'five of ten are not more than half')
  vote(ctx, keys[5]!, 'completed')
  t.is(ctx.pool.verdicts(ctx.hex).tag, 'completed')
})

test('S105 ignores votes from nodes that were not drawn', (t) => {
  const ctx = fleet(100_000)
  const { draw, stagePlan } = ctx.rollout
  const ineligible = Array.from({ length: 50 }, (_, i) => keyOf(i)).find(
    (key) => verdictRank(draw, key) >= verdictCutoff(stagePlan.nodes)
  )!
  t.is(vote(ctx, ineligible, 'completed', 18), 'ignored')
})

/** Adds stage 1 reports. Only canaries selected by `fails` report a failure. */
function reportStage(ctx: Fleet, fails: (hex: string) => boolean): void {
  const { draw, stagePlan } = ctx.rollout
  for (let i = 0; i < 1_500; i++) {
    const key = keyOf(i)
    const arm = armOf(stagePlan, 1, { u: drawPosition(draw.seed, key), population: 0, lag: 0 })
    if (arm === null) continue
    const failed = arm === 'canary' && fails(toHex(key))
    ctx.say(
      key,
      {
        tag: 'outcome',
        outcome: {
          arm,
          stratum: 1,
          dataMask: 0,
          result: failed ? 'fail' : 'ok',
          cause: failed ? 'health' : 'none',
          tries: failed ? 1 : 0,
          metrics: []
        }
      },
      { stage: 1, seq: 1 }
    )
  }
}

const tenth = (hex: string) => `operator-${Number.parseInt(hex.slice(0, 2), 16) % 10}`

test('S102 false failure reports from one operator do not halt a release', (t) => {
  const ctx = fleet(5_000, tenth)
  reportStage(ctx, (hex) => tenth(hex) === 'operator-3')
  const aggregate = ctx.pool.aggregate(ctx.hex)
  t.ok(aggregate.failed > 3, `${aggregate.failed} of ${aggregate.n} canaries report failure`)
  t.is(aggregate.x, 1, 'one per cent of the arm counts, and at least one node')
  t.ok(evaluateGate(aggregate, ctx.rollout).haltLg < thresholds(ctx.rollout).halt)
  const unlabelled = fleet(5_000)
  reportStage(unlabelled, (hex) => tenth(hex) === 'operator-3')
  t.ok(
    evaluateGate(unlabelled.pool.aggregate(unlabelled.hex), unlabelled.rollout).haltLg >=
      thresholds(unlabelled.rollout).halt,
    'without labels the same reports would have halted it'
  )
})

test('S102 a crash reported by every operator halts the release', (t) => {
  const ctx = fleet(5_000, tenth)
  reportStage(ctx, () => true)
  const aggregate = ctx.pool.aggregate(ctx.hex)
  t.is(aggregate.x, aggregate.failed, 'failures seen by the typical operator are not capped')
  t.ok(evaluateGate(aggregate, ctx.rollout).haltLg >= thresholds(ctx.rollout).halt)
})
