// Observers that receive a rollout's evidence reordered, duplicated or delayed reach identical
// counts and the same verdict.
import test from 'brittle'
import { toHex } from '../../../lib/core/base/bytes.ts'
import { Pool } from '../../../lib/core/evidence/pool.ts'
import type { Aggregate } from '../../../lib/core/evidence/reports/aggregator.ts'
import type { Evidence } from '../../../lib/core/records/evidence/types.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { simEpochMs } from '../../../lib/publisher/sim/network.ts'
import {
  crash,
  longTimeout,
  replay,
  seedFor,
  createSimulation
} from '../../support/publisher/simulation.ts'

const viewers = 20

function shuffled(items: readonly Evidence[], random: SeededRandom): Evidence[] {
  const out = [...items]
  for (let i = out.length - 1; i > 0; i--) {
    const j = Math.floor(random.next() * (i + 1))
    const swapped = out[i]!
    out[i] = out[j]!
    out[j] = swapped
  }
  return out
}

/** Serializes the inputs of a verdict, excluding arrival times. */
function serialize({
  blocks,
  x,
  n,
  failed,
  done,
  baselineEnrolled,
  stages,
  ...rest
}: Aggregate): string {
  const controls = rest.distinctBaseline()
  const sorted = stages.filter(Boolean).toSorted((a, b) => a.stage - b.stage)
  return JSON.stringify([blocks, x, n, failed, done, baselineEnrolled, sorted, controls])
}

test('observers aggregate shuffled evidence to identical results', longTimeout, (t) => {
  const seed = seedFor(11)
  const collected: Evidence[] = []
  const sim = createSimulation({
    seed,
    nodes: 1_000,
    effect: crash(30),
    onSaid: (evidence) => collected.push(evidence)
  })
  const result = sim.run()
  const { trustState, release } = sim.network
  const hex = toHex(release)
  const expected = serialize(sim.pool.aggregate(hex))
  const random = new SeededRandom(seed)
  const member = { issuedMs: sim.network.joinedMs, operator: 'fleet', lag: 0 } as const
  const nowMs = simEpochMs + result.restedMs
  const wrong: string[] = []
  for (let i = 0; i < viewers; i++) {
    const pool = new Pool(trustState, { verify: () => true, memberOf: () => member })
    const order = shuffled(collected, random)
    const duplicates = order.filter(() => random.next() < 0.2)
    // Half of them receive part of the evidence late, as after a partition.
    const split = i % 2 === 0 ? 0 : Math.floor(order.length * random.next())
    for (const evidence of [...order.slice(split), ...duplicates, ...order.slice(0, split)]) {
      pool.add(evidence, nowMs)
    }
    const bits = serialize(pool.aggregate(hex))
    if (bits !== expected) wrong.push(`viewer ${i}`)
    if (pool.verdicts(hex).tag !== sim.pool.verdicts(hex).tag) wrong.push(`majority at ${i}`)
  }
  t.alike(wrong, [], replay(seed))
  t.ok(collected.length > 1_000, `${collected.length} statements, ${viewers} viewers`)
  t.is(sim.pool.verdicts(hex).tag, 'halted', 'the majority verdict is halted')
})
