// Tests the gate against cherry-picked, withheld and reordered evidence.
import test from 'brittle'
import { assert, property, shuffledSubarray, subarray } from 'fast-check'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { Aggregate } from '../../../lib/core/evidence/reports/aggregator.ts'
import type { Evidence } from '../../../lib/core/records/evidence/types.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { evaluateGate, thresholds } from '../../../lib/core/rollout/gate/evaluate.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { simEpochMs } from '../../../lib/publisher/sim/network.ts'
import { Upswell } from '../../bench/gate/analyses.ts'
import { longTimeout, seedFor, createSimulation } from '../../support/publisher/simulation.ts'

/** Collects the reports of 1,000 nodes on a good release with background failures. */
function goodRelease(seed: number, basePpm = 50_000) {
  const collected: Evidence[] = []
  const sim = createSimulation({
    seed,
    nodes: 1_000,
    basePpm,
    limitMs: 6 * 3_600_000,
    onSaid: (evidence) => collected.push(evidence)
  })
  sim.run()
  const { trustState, release, joinedMs } = sim.network
  const hex = toHex(release)
  const member = { issuedMs: joinedMs, operator: 'fleet', lag: 0 } as const
  const open = () => new Pool(trustState, { verify: () => true, memberOf: () => member })
  const reports = collected.filter(({ body }) => body.tag === 'enrol' || body.tag === 'outcome')
  return { reports, open, hex }
}

type Recording = ReturnType<typeof goodRelease>

function aggregateOf(
  { open, hex }: Recording,
  list: readonly Evidence[]
): { pool: Pool; aggregate: Aggregate } {
  const pool = open()
  for (const evidence of list) pool.add(evidence, simEpochMs + 12 * 3_600_000)
  return { pool, aggregate: pool.aggregate(hex) }
}

function wouldHalt(
  recording: Recording,
  { pool, aggregate }: { pool: Pool; aggregate: Aggregate }
): boolean {
  const rollout = pool.rollout(recording.hex)!
  return evaluateGate(aggregate, rollout).haltLg >= thresholds(rollout).halt
}

const fails = ({ body }: Evidence) => body.tag === 'outcome' && body.outcome.result === 'fail'
const isCanary = ({ body }: Evidence) =>
  (body.tag === 'enrol' && body.enrol.arm === 'canary') ||
  (body.tag === 'outcome' && body.outcome.arm === 'canary')

test('cherry-picked reports cannot halt a node that has the full set', longTimeout, (t) => {
  const recording = goodRelease(seedFor(21), 200_000)
  const bad = new Set(recording.reports.filter(fails).map(({ signer }) => toHex(signer)))
  const picked = recording.reports.filter(
    (report) => isCanary(report) === bad.has(toHex(report.signer))
  )
  t.ok(wouldHalt(recording, aggregateOf(recording, picked)), 'the picked reports alone would halt')
  const own = aggregateOf(recording, recording.reports)
  t.absent(wouldHalt(recording, own), 'the full set does not cross the threshold')
  for (const evidence of picked) own.pool.add(evidence, simEpochMs + 12 * 3_600_000)
  const union = { pool: own.pool, aggregate: own.pool.aggregate(recording.hex) }
  t.absent(wouldHalt(recording, union), 'adding the bundle does not cross it either')
})

test('withheld control failures bias the gate until they arrive', longTimeout, (t) => {
  const recording = goodRelease(seedFor(22))
  const shown = recording.reports.filter((report) => isCanary(report) || !fails(report))
  const hidden = aggregateOf(recording, shown)
  const whole = aggregateOf(recording, recording.reports)
  const share = shown.length / recording.reports.length
  t.ok(share > 0.95, `${Math.round(share * 100)} % of the statements are shown`)
  const lg = (it: typeof whole) =>
    evaluateGate(it.aggregate, it.pool.rollout(recording.hex)!).crashLg
  t.ok(lg(hidden) > lg(whole), 'withholding reports biases the evidence')
  t.absent(wouldHalt(recording, whole), 'the full set does not halt')
  for (const evidence of recording.reports) hidden.pool.add(evidence, simEpochMs + 12 * 3_600_000)
  const healed = { pool: hidden.pool, aggregate: hidden.pool.aggregate(recording.hex) }
  t.is(lg(healed), lg(whole), 'identical evidence')
})

test('aggregation is independent of order and duplicates', longTimeout, async (t) => {
  const recording = goodRelease(seedFor(23))
  const some = recording.reports.slice(0, 400)
  const expected = JSON.stringify(bits(aggregateOf(recording, some).aggregate))
  const order = shuffledSubarray(some, { minLength: some.length })
  const again = subarray(some)
  const holds = property(order, again, again, (list, first, twice) => {
    const pool = recording.open()
    for (const report of [...first, ...list, ...twice])
      pool.add(report, simEpochMs + 12 * 3_600_000)
    return JSON.stringify(bits(pool.aggregate(recording.hex))) === expected
  })
  await assert(holds, { numRuns: 40 })
  t.pass('forty orders')
})

function bits({ blocks, x, n, failed, done, strata, baselineEnrolled, ...rest }: Aggregate) {
  return [blocks, x, n, failed, done, strata, baselineEnrolled, rest.distinctBaseline()]
}

test('excluding flaky nodes from only the control arm causes false halts', (t) => {
  const runs = 60
  const halts = { both: 0, asymmetric: 0 }
  for (let seed = 1; seed <= runs; seed++) {
    if (haltsWithFlakyNodes(seed, false)) halts.both++
    if (haltsWithFlakyNodes(seed, true)) halts.asymmetric++
  }
  t.ok(halts.both <= 1, `observed again: ${halts.both} of ${runs} halted`)
  t.ok(halts.asymmetric > runs / 2, `left out of one arm: ${halts.asymmetric} of ${runs}`)
})

/** Returns whether the gate halts when 3 % of nodes fail 90 % of windows and the rest 0.2 %. */
function haltsWithFlakyNodes(seed: number, asymmetric: boolean): boolean {
  const policy = compilePlan('standard', { nodes: 20_000 })
  const gate = new Upswell({ ...policy, gate: { ...policy.gate, rho0: 1_000 } }, (x) =>
    Math.min(0, x)
  )
  const random = new SeededRandom(seed)
  const bad = Array.from({ length: 2_000 }, () => random.next() < 0.03)
  const failed = bad.map(() => false)
  const hasFailed = (i: number) => random.next() < (bad[i] === true ? 0.9 : 0.002)
  for (let stage = 0; stage < 18; stage++) {
    const from = stage * 100
    const batch = { x: 0, y: 0, nT: 0, nC: 0 }
    for (let i = from; i < 2_000; i++) {
      const isOld = i >= from + 100
      // Dropping previously failed nodes from only one arm biases the comparison.
      if (isOld && asymmetric && failed[i] === true) continue
      const out = hasFailed(i)
      if (isOld) {
        batch.nC++
        if (out) batch.y++
        if (out) failed[i] = true
      } else {
        batch.nT++
        if (out) batch.x++
      }
    }
    if (gate.hear(batch) === 'halt') return true
  }
  return false
}
