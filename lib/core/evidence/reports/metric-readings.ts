/**
 * Collects the values of an app metric from nodes' reports, to compare canaries (upgraded nodes) with
 * baseline nodes (not upgraded) in the same stage and stratum (group of similar nodes). Each value is a
 * bucket number. A node "with a baseline" is one that announced earlier data for the metric.
 */

import type { StageSet } from './stage-set.ts'

/** One metric in one stage and stratum: a bucket per node with a baseline. Larger is worse. */
export interface MetricReadings {
  readonly canaries: readonly number[]
  readonly baseline: readonly number[]
}

/** The bucket of a node that had a baseline but failed without a reading. */
const worstBucket = 32_767

/**
 * Collects one metric's readings by stage and stratum. A block counts only once 90% of the nodes
 * with a baseline have reported in both arms, since late reporters may be the slow ones.
 */
export function collectReadings(
  sets: readonly StageSet[],
  metric: number,
  excluded: ReadonlySet<string>
): readonly MetricReadings[] {
  const blocks = new Map<number, { canaries: ArmReadings; baseline: ArmReadings }>()
  for (const set of sets) {
    const { stage, stratum, arm } = set.options
    const key = stage * 256 + stratum
    const block = blocks.get(key) ?? { canaries: emptyArm, baseline: emptyArm }
    const readings = readArm(set, metric, excluded)
    blocks.set(
      key,
      arm === 'canary' ? { ...block, canaries: readings } : { ...block, baseline: readings }
    )
  }
  return [...blocks]
    .toSorted(([a], [b]) => a - b)
    .map(([, block]) => block)
    .filter(({ canaries, baseline }) => hasEnoughReadings(canaries) && hasEnoughReadings(baseline))
    .map(({ canaries, baseline }) => ({ canaries: canaries.buckets, baseline: baseline.buckets }))
}

interface ArmReadings {
  readonly expected: number
  readonly buckets: readonly number[]
}

const emptyArm: ArmReadings = { expected: 0, buckets: [] }

function hasEnoughReadings({ expected, buckets }: ArmReadings): boolean {
  return expected > 0 && buckets.length * 10 >= expected * 9
}

function readArm(set: StageSet, metric: number, excluded: ReadonlySet<string>): ArmReadings {
  let expected = 0
  const buckets: number[] = []
  for (const { hex, live, result } of set.counted()) {
    if (excluded.has(hex) || ((live.dataMask >> metric) & 1) === 0) continue
    expected++
    const reading = live.metrics.find((entry) => entry.metric === metric)
    if (reading !== undefined) buckets.push(reading.bucket)
    else if (result.kind === 'failed') buckets.push(worstBucket)
  }
  return { expected, buckets }
}
