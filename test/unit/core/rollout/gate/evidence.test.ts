// Tests evidence aggregation: late failures, per-platform failures and reserve reporters.
import test from 'brittle'
import { alloc, toHex, type Bytes } from '../../../../../lib/core/base/bytes.ts'
import { HOUR } from '../../../../../lib/core/base/units.ts'
import { armOf, stageOf } from '../../../../../lib/core/evidence/stage-plan.ts'
import { drawPosition, reporterRank } from '../../../../../lib/core/evidence/draws.ts'
import { Pool } from '../../../../../lib/core/evidence/pool.ts'
import type { Rollout } from '../../../../../lib/core/evidence/rollouts.ts'
import type { Policy } from '../../../../../lib/core/records/authority/policy.ts'
import { encodeEvidence, sealEvidence } from '../../../../../lib/core/records/evidence/envelope.ts'
import type { EvidenceBody } from '../../../../../lib/core/records/evidence/types.ts'
import { compilePlan } from '../../../../../lib/core/rollout/plan/presets.ts'
import { liarBudget } from '../../../../../lib/core/rollout/gate/e-process.ts'
import { evaluateGate, thresholds } from '../../../../../lib/core/rollout/gate/evaluate.ts'
import { toE } from '../../../../../lib/core/evidence/fixed-point.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'
import { simEpochMs, createSimNetwork } from '../../../../../lib/publisher/sim/network.ts'
import { simNodeKey } from '../../../../../lib/publisher/sim/fleet.ts'

const nodes = 8_000

function setup(policy: Policy) {
  const network = createSimNetwork(new SeededRandom(3), policy)
  const member = { issuedMs: network.joinedMs, operator: 'one', lag: 0 } as const
  const pool = new Pool(network.trustState, { verify: () => true, memberOf: () => member })
  const hex = toHex(network.release)
  const rollout = pool.rollout(hex)!
  const salt = alloc(32).fill(7)
  const keys = Array.from({ length: nodes }, (_, i) => simNodeKey(salt, i))
  const addReport = (key: Bytes, { stage, seq, fails = false, stratum = 0 }: ReportOptions) => {
    const arm = armOn(rollout, stage, key)!
    const enrol = { arm, stratum, dataMask: 0 }
    const result = fails ? ('fail' as const) : ('ok' as const)
    const cause = fails ? ('crash-loop' as const) : ('none' as const)
    const body: EvidenceBody =
      seq === 0
        ? { tag: 'enrol', enrol }
        : { tag: 'outcome', outcome: { ...enrol, result, cause, tries: 0, metrics: [] } }
    const subject = network.release.slice(0, 16)
    const draft = { subject, stage, interval: 0, seq, ttlS: 0, body }
    const bare = encodeEvidence(network.id, key, Math.floor(simEpochMs / 1_000), draft)
    return pool.add(sealEvidence(bare, alloc(64)), simEpochMs + 9 * HOUR).answer
  }
  const drawn = (stage: number, arm: 'canary' | 'baseline', below?: bigint) =>
    keys.filter((key) => {
      const planned = rollout.stagePlan.list[stage - 1]!
      const line = below ?? (arm === 'canary' ? planned.canaryCutoff : planned.baselineCutoff)
      return armOn(rollout, stage, key) === arm && reporterRank(rollout.draw, stage, key) < line
    })
  return { pool, hex, rollout, say: addReport, drawn }
}

interface ReportOptions {
  readonly stage: number
  readonly seq: number
  readonly fails?: boolean
  readonly stratum?: number
}

function armOn(rollout: Rollout, stage: number, key: Bytes) {
  const u = drawPosition(rollout.draw.seed, key)
  return armOf(rollout.stagePlan, stage, { u, population: 0, lag: 0 })
}

test('failures after the bake halt the rollout without new control reports', (t) => {
  const { pool, hex, rollout, say, drawn } = setup(compilePlan('standard', { nodes }))
  const canaries = drawn(1, 'canary')
  const controls = drawn(1, 'baseline')
  for (const key of [...canaries, ...controls]) say(key, { stage: 1, seq: 4 })
  const before = evaluateGate(pool.aggregate(hex), rollout)
  t.ok(before.haltLg < thresholds(rollout).hold, 'healthy for four hours')
  for (const key of canaries.slice(0, 12)) say(key, { stage: 1, seq: 5, fails: true })
  const after = evaluateGate(pool.aggregate(hex), rollout)
  t.ok(after.haltLg >= thresholds(rollout).halt, `E ${toE(after.crashLg)} before a day has passed`)
})

test('a control counts only up to its last report once its own stage opens', (t) => {
  const { pool, hex, rollout, say, drawn } = setup(compilePlan('standard', { nodes }))
  for (const key of [...drawn(1, 'canary'), ...drawn(1, 'baseline')]) say(key, { stage: 1, seq: 4 })
  const [first] = drawn(1, 'canary')
  say(first!, { stage: 1, seq: 5, fails: true })
  const late = () => pool.aggregate(hex).blocks.find(({ checkpoint }) => checkpoint === 4)!
  const all = late().nC
  const second = drawn(2, 'canary')
  for (const key of second) say(key, { stage: 2, seq: 0 })
  const gone = drawn(1, 'baseline').filter((key) => {
    const u = drawPosition(rollout.draw.seed, key)
    return stageOf(rollout.stagePlan, { u, population: 0, lag: 0 }) === 2
  })
  t.ok(gone.length > 5, `${gone.length} controls of stage 1 move in stage 2`)
  t.ok(all - late().nC > 0 && all - late().nC <= gone.length, 'only those controls are dropped')
})

test('a crash on one platform of two is not diluted by the other', (t) => {
  const two = [0, 16]
  const policy = compilePlan('standard', { nodes })
  const { pool, hex, rollout, say, drawn } = setup(policy)
  t.is(rollout.platforms.length, 1)
  for (const stratum of two) {
    const key = drawn(1, 'canary')[stratum]!
    const answer = say(key, { stage: 1, seq: 0, stratum })
    t.is(answer, stratum === 0 ? 'accepted' : 'ignored', 'a platform without an artifact')
  }
  const aggregate = pool.aggregate(hex)
  const block = { stage: 1, checkpoint: 0, y: 4, nT: 100, nC: 300 }
  const counts = [
    { stratum: 0, x: 1, n: 100 },
    { stratum: 1, x: 9, n: 100 }
  ]
  const blocks = counts.map(({ stratum, x }) => ({ ...block, stratum, x }))
  const apart = evaluateGate({ ...aggregate, blocks, x: 10, n: 200, strata: counts }, rollout)
  const mixed = evaluateGate(
    { ...aggregate, blocks, x: 10, n: 200, strata: [{ stratum: 0, x: 10, n: 200 }] },
    rollout
  )
  t.ok(apart.crashLg > mixed.crashLg, `${toE(apart.crashLg)} apart, ${toE(mixed.crashLg)} together`)
})

test('reserve reporters count only after one of them reports', (t) => {
  const { pool, hex, rollout, say, drawn } = setup(compilePlan('standard', { nodes }))
  const planned = rollout.stagePlan.list[0]!
  t.is(planned.maxCanariesWhenBlocked, 2 * planned.maxCanaries)
  const byRank = (key: Bytes) => reporterRank(rollout.draw, 1, key)
  const all = drawn(1, 'canary', planned.canaryCutoffWhenBlocked).toSorted((a, b) =>
    byRank(a) < byRank(b) ? -1 : 1
  )
  const first = all.filter((key) => byRank(key) < planned.canaryCutoff)
  for (const key of first) say(key, { stage: 1, seq: 0 })
  t.is(
    pool.aggregate(hex).n,
    Math.min(planned.maxCanaries, first.length),
    'the planned k reporters'
  )
  const [called] = all.filter((key) => byRank(key) >= planned.canaryCutoff)
  t.ok(called !== undefined, 'a reserve reporter exists')
  say(called!, { stage: 1, seq: 0 })
  t.is(pool.aggregate(hex).n, first.length + 1, 'all reporters count')
})

test('doubling the reporters stays within the evidence limits', (t) => {
  for (const [plan, size] of [
    ['standard', 2_000],
    ['standard', 1_000_000],
    ['short', 1_000]
  ] as const) {
    const { list } = setup(compilePlan(plan, { nodes: size })).rollout.stagePlan
    for (const { maxCanariesWhenBlocked, maxBaselineWhenBlocked } of list)
      t.ok(maxCanariesWhenBlocked + maxBaselineWhenBlocked <= 3_200)
    const all = list.reduce(
      (sum, { maxCanariesWhenBlocked, maxBaselineWhenBlocked }) =>
        sum + maxCanariesWhenBlocked + maxBaselineWhenBlocked,
      0
    )
    t.ok(all <= 21_600, `${plan} of ${size}: ${all}`)
  }
})

test('the liar budget is 1 % of reports, rounded down, and at least one', (t) => {
  const cases = [
    [1, 1],
    [100, 1],
    [150, 1],
    [199, 1],
    [200, 2],
    [400, 4],
    [3_400, 34]
  ] as const
  for (const [n, expected] of cases) t.is(liarBudget(99, n, 10_000), expected, `${n} reports`)
  t.is(liarBudget(1, 3_400, 10_000), 1, 'capped at the failure count')
  t.is(liarBudget(9, 3_400, 0), 0, 'zero when disabled by policy')
})
