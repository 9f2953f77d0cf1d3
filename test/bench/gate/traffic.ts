/**
 * A fast model of rollouts under modelled traffic, for any per-node check. Each node's result goes
 * to the gate's e-process. Turns follow the plan, without the gossip and downloads of `rehearse`.
 */
import { DAY, MINUTE, PPM, SECOND } from '../../../lib/base/units.ts'
import { computeBands } from '../../../lib/evidence/stage-bands.ts'
import type { Policy } from '../../../lib/records/authority/policy.ts'
import { quantileMs } from '../../../lib/rollout/analysis/sample.ts'
import { analysisSettings } from '../../../lib/rollout/analysis/settings.ts'
import { smallWidth } from '../../../lib/rollout/plan/validate-policy.ts'
import { isFailFastStage } from '../../../lib/rollout/stages/staged-plan.ts'
import { SeededRandom } from '../../../lib/sim/random.ts'
import { SimulatedAnalysis } from '../../../lib/sim/simulated-analysis.ts'
import {
  defaultRequestRate,
  TrafficModel,
  type TrafficEffect
} from '../../../lib/sim/traffic-model.ts'
import { Upswell } from './analyses.ts'

interface NodeResult {
  readonly endMs: number
  readonly hasFailed: boolean
  readonly wasRolledBack: boolean
}

export type NodeCheck = (
  traffic: TrafficModel,
  effect: TrafficEffect,
  policy: Policy,
  startMs: number
) => NodeResult

export interface TrafficRun {
  /** The stage of the halt; null if there was none. */
  readonly haltStage: number | null
  readonly exposed: readonly NodeResult[]
}

const retryDelayMs = 30 * SECOND
/** Leaves room for a baseline. */
const releaseMs = DAY + DAY / 4

export const sequentialTest: NodeCheck = (traffic, effect, policy, startMs) => {
  const node = new SimulatedAnalysis(traffic, effect, analysisSettings(policy))
  let last = node.attempt(startMs).at(-1)
  const wasRolledBack = last?.state === 'retrying'
  while (last?.state === 'retrying') last = node.attempt(last.atMs + retryDelayMs).at(-1)
  return { endMs: last?.atMs ?? startMs, hasFailed: last?.state === 'failed', wasRolledBack }
}

/** Fails a node once `minutesMax` minutes have had over 3 % errors or a median above 80 ms. */
export function fixedThreshold(minutesMax: number): NodeCheck {
  return (traffic, effect, policy, startMs) => {
    const untilMs = startMs + analysisSettings(policy).periodMs
    let [endMs, minutes] = [startMs, 0]
    for (; endMs < untilMs && minutes < minutesMax; endMs += MINUTE) {
      const sample = traffic.sample(endMs, MINUTE, effect)
      if (sample.errors > 0.03 * sample.requests || (quantileMs(sample, 0.5) ?? 0) > 80) minutes++
    }
    return { endMs, hasFailed: minutes === minutesMax, wasRolledBack: minutes === minutesMax }
  }
}

type Upgrade = (startMs: number) => NodeResult

export function runTrafficRollout(
  policy: Policy,
  effect: TrafficEffect,
  check: NodeCheck,
  seed: number
): TrafficRun {
  const exposed: NodeResult[] = []
  const upgrade: Upgrade = (startMs) => {
    const result = check(
      new TrafficModel(seed, exposed.length, defaultRequestRate),
      effect,
      policy,
      startMs
    )
    exposed.push(result)
    return result
  }
  const haltStage = policy.plan.small ? runSmall(policy, upgrade) : runStaged(policy, upgrade, seed)
  return { haltStage, exposed }
}

/** One confirmed regression halts plan `small`. */
function runSmall({ plan, gate }: Policy, upgrade: Upgrade): number | null {
  const inFlight: NodeResult[] = []
  let nowMs = releaseMs
  for (let good = 0; good < plan.members; good++) {
    const width = Math.min(smallWidth(good, plan.members), plan.members - good)
    while (inFlight.length < width) inFlight.push(upgrade(nowMs + gate.settleMs))
    inFlight.sort((a, b) => b.endMs - a.endMs)
    const next = inFlight.pop()
    if (next === undefined || next.hasFailed) return 1
    nowMs = next.endMs
  }
  return null
}

/** A stage counts as fully exposed, and holds are ignored, although both would spare nodes. */
function runStaged(policy: Policy, upgrade: Upgrade, seed: number): number | null {
  const random = new SeededRandom(seed)
  const bands = computeBands(policy)
  const gate = new Upswell(policy)
  let waiting = Array.from({ length: bands.nodes }, () => random.next() * PPM)
  let nowMs = releaseMs
  for (const band of bands.list) {
    const jitterMs = (band.bakeMs * policy.plan.jitter) / 1_000
    const treated = waiting.filter((position) => position < band.reachPpm)
    waiting = waiting.filter((position) => position >= band.reachPpm)
    const results = treated.map(() => upgrade(nowMs + jitterMs * random.next()))
    const x = results.filter(({ hasFailed }) => hasFailed).length
    if (x > 0 && isFailFastStage(bands, 1) && isFailFastStage(bands, band.stage)) return band.stage
    gate.begin(band, false)
    if (gate.hear({ x, y: 0, nT: treated.length, nC: waiting.length }) === 'halt') return band.stage
    nowMs += jitterMs / 2 + band.bakeMs
  }
  return null
}
