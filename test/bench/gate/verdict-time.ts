import { planStages } from '../../../lib/core/evidence/stage-plan.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { relative, share } from '../../../lib/core/rollout/gate/e-process.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'

/** Median time of one verdict over 136 blocks of which one is new, in ms. */
export function verdictMs(): number {
  const stagePlan = planStages(compilePlan('standard', { nodes: 1_000_000 })).list
  const random = new SeededRandom(1)
  const blocks = Array.from({ length: 136 }, (_, i) => ({
    x: Math.floor(random.next() * 3),
    y: Math.floor(random.next() * 4),
    nT: Math.min(25, stagePlan[i % 17]?.maxCanaries ?? 25),
    nC: 75
  }))
  const margin = share(1_200, 1_000)
  relative(blocks, margin, 4)
  const times = Array.from({ length: 201 }, (_, i) => {
    // Simulate a new report by changing one block.
    const updated = blocks.map((block, j) =>
      i % 136 === j ? { ...block, x: block.x + 1, nT: 30 + i } : block
    )
    const start = performance.now()
    relative(updated, margin, 4)
    return performance.now() - start
  }).toSorted((a, b) => a - b)
  return times[100] ?? Infinity
}
