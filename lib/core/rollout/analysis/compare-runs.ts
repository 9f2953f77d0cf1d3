/**
 * Compares a program's own metrics before and after an upgrade. A program that runs twice a day has
 * too few windows for the sequential test, so its runs are compared as a whole, and the rollout
 * combines the weak results of many installations.
 */
import type { MetricSpec } from '../plan/gate-extensions.ts'
import { samplesOf, type History } from './baseline.ts'
import { addSamples, emptySample, readingsOf, type Sample } from './sample.ts'
import { exp, isBeyondLimit, ln, type LimitedShare } from './sequential-test.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import { signalFor, type Signal } from './checks/requests/request-signals.ts'
import { signalsFor } from './checks/requests/signals.ts'
import { metricFinding, type Finding } from './finding.ts'

/** `none`: the old version has no readings. `few`: the new one has too few to tell. */
export interface Comparison {
  readonly result: 'none' | 'few' | 'fine' | 'worse' | 'regressed'
  /** What is worse. */
  readonly finding: Finding | null
}

const minReadings = 10
/** The chances below which a metric looks worse, and is certainly worse. */
const worseChance = 0.05
const regressedChance = 0.001
/** A short history is read as if it began with ten readings at a rate of 1 %. */
const prior = { count: 10, sum: 0.1 }
/** Smaller rises of a rate are left to the certain test. */
const gross = { ratio: 2, absolute: 0.02 }

export function compareRuns(
  history: History,
  { previous, release }: { readonly previous: string; readonly release: string },
  settings: AnalysisSettings
): Comparison {
  const before = samplesOf(history, previous).reduce(addSamples, emptySample)
  const runs = samplesOf(history, release)
  const after = runs.reduce(addSamples, emptySample)
  const signals = signalsFor(before, settings)
  const judged = settings.metrics.flatMap((spec) => {
    const signal = signalFor(metricFinding(spec), signals)
    return signal === undefined ? [] : [{ spec, signal }]
  })
  if (settings.policy === 'off' || judged.length === 0) return { result: 'none', finding: null }
  const regressed = judged.find(({ signal }) => hasRegressed(signal, runs))
  if (regressed !== undefined) return { result: 'regressed', finding: regressed.signal.finding }
  const worse = judged.find(({ spec, signal }) => looksWorse(spec, signal, before, after))
  if (worse !== undefined) return { result: 'worse', finding: worse.signal.finding }
  const hasEnough = judged.every(({ spec }) => readingsOf(after, spec.name).count >= minReadings)
  return { result: hasEnough ? 'fine' : 'few', finding: null }
}

/** One bad run may be an outage, so it takes two, and most of them. */
function hasRegressed(signal: Signal, runs: readonly Sample[]): boolean {
  const observed = runs.map((run) => signal.observe(run)).filter(({ total }) => total > 0)
  const badRuns = observed.filter(isBeyondLimit).length
  if (badRuns < 2 || 2 * badRuns <= observed.length) return false
  const sum = observed.reduce((a, b) => ({ ...a, bad: a.bad + b.bad, total: a.total + b.total }))
  return chanceOf(sum) < regressedChance
}

function looksWorse(spec: MetricSpec, signal: Signal, before: Sample, after: Sample): boolean {
  const [old, now] = [readingsOf(before, spec.name), readingsOf(after, spec.name)]
  const isRate = spec.kind === 'rate' && spec.bad === 'up' && old.sumOfSquares <= old.sum
  if (!isRate) return now.count >= minReadings && isBeyondLimit(signal.observe(after))
  const rate = (old.sum + prior.sum) / (old.count + prior.count)
  const limit = gross.ratio * rate + gross.absolute
  return chanceOf({ bad: Math.min(now.sum, now.count), total: now.count, limit }) < worseChance
}

/** An upper bound on the chance of so many bad observations, if each has the chance `limit`. */
function chanceOf(observation: LimitedShare): number {
  if (!isBeyondLimit(observation)) return 1
  const { bad, total, limit } = observation
  const [share, good] = [bad / total, total - bad]
  const goodTerm = good > 0 ? good * ln((1 - limit) / (1 - share)) : 0
  return exp(goodTerm - bad * ln(share / limit))
}
