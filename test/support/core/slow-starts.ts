/**
 * A release with a failing route, and the good releases that resemble it. The first node's analysis
 * judges them on modelled traffic, with the default plan.
 */
import { DAY, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { noPrecedent } from '../../../lib/core/rollout/analysis/analysis.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { SimulatedAnalysis } from '../../../lib/publisher/sim/simulated-analysis.ts'
import { TrafficModel } from '../../../lib/publisher/sim/traffic-model.ts'
import type { RouteModel, Serving } from '../../../lib/publisher/sim/workloads.ts'

/** The share of the route's requests that fail. */
export type Failing = (serving: Serving) => number

export interface RouteRun {
  readonly state: string
  /** From the first handover until the result. */
  readonly tookMs: number
  /** The route's failed requests in each attempt. */
  readonly failed: readonly number[]
}

const routeName = 'POST /pay'
const routeShare = 0.1
const settings = { ...analysisSettings(compilePlan('auto', { nodes: 3 })), watchMs: 0 }

/** Each kind draws its details. A slow start lasts from half a minute to five minutes. */
export const routeFaults: Readonly<Record<string, (random: SeededRandom) => Failing>> = {
  'bad: always fails': () => (serving) => Number(serving.isNew),
  'bad: fails two in three': () => (serving) => (serving.isNew ? 2 / 3 : 0),
  'good: fails during its start': (random) => {
    const startMs = drawStartMs(random)
    return ({ isNew, ageMs }) => Number(isNew && ageMs < startMs)
  },
  'good: fails two in three during its start': (random) => {
    const startMs = drawStartMs(random)
    return ({ isNew, ageMs }) => (isNew && ageMs < startMs ? 2 / 3 : 0)
  },
  'good: fails ever less during its start': (random) => {
    const startMs = drawStartMs(random)
    return ({ isNew, ageMs }) => (isNew ? Math.max(0, 1 - ageMs / startMs) : 0)
  },
  'good: both versions fail during their start': (random) => {
    const startMs = drawStartMs(random)
    return ({ ageMs }) => Number(ageMs < startMs)
  },
  'good: a service comes and goes for 20 minutes': (random) => {
    const [downMs = 0, upMs = 0] = [random, random].map((one) => (0.5 + 2.5 * one.next()) * MINUTE)
    return ({ sinceUpgradeMs: ms }) =>
      Number(ms >= 0 && ms < 20 * MINUTE && ms % (downMs + upMs) < downMs)
  }
}

function drawStartMs(random: SeededRandom): number {
  return (30 + 270 * random.next()) * SECOND
}

/** `rate` is the node's requests a second, of which a tenth are for the route. */
export function runRouteFault(failing: Failing, rate: number, seed: number): RouteRun {
  const model = new TrafficModel(seed, 0, rate)
  const failed: number[] = []
  let isNew = false
  const workload = (serving: Serving): readonly RouteModel[] => {
    isNew = serving.isNew
    return [
      { name: 'GET /', share: 1 - routeShare, latency: 1, errors: 0 },
      { name: routeName, share: routeShare, latency: 1, errors: 0, failing: failing(serving) }
    ]
  }
  const sample: TrafficModel['sample'] = (...args) => {
    const served = model.sample(...args)
    if (isNew) failed.push((failed.pop() ?? 0) + (served.routes.get(routeName)?.failures ?? 0))
    return served
  }
  const node = new SimulatedAnalysis({ sample }, workload, settings)
  let last = { atMs: DAY, state: 'retrying' }
  while (last.state === 'retrying') {
    failed.push(0)
    last = node.attempt(last.atMs, noPrecedent).at(-1)!
  }
  return { state: last.state, tookMs: last.atMs - DAY, failed }
}

export function runRouteFaults(kind: string, rate: number, seeds: readonly number[]): RouteRun[] {
  return seeds.map((seed) => runRouteFault(routeFaults[kind]!(new SeededRandom(seed)), rate, seed))
}
