/** The comparison of two versions that serve at the same time. */
import type { AnalysisSettings } from '../plan/analysis-settings.ts'
import type { Analysis } from './analysis.ts'
import { grossSignal } from './gross-failure.ts'
import { isBeyondLimit, type Observation } from './sequential-test.ts'
import { newPathSignal, type Signal } from './signal.ts'
import { signalsFor } from './signals.ts'

/** The longest time for which both versions serve. */
export function maxSplitMs({ periodMs }: AnalysisSettings): number {
  return (periodMs * 4) / 3
}

/**
 * The signals of an attempt. A split has two sets. The baseline knows rare routes and low error
 * rates from the start. The old version's traffic during the split shows what is usual now.
 */
export function signalsOf(
  { method, baseline, control }: Analysis,
  settings: AnalysisSettings
): readonly Signal[] {
  const signals = signalsFor(baseline, settings)
  if (method === 'baseline') return signals
  const current = signalsFor(control, settings)
  return [...signals, ...current.map((signal) => ({ ...signal, key: `${signal.key}, split` }))]
}

/** The signal that raised the alarm. */
export function regressedSignal(analysis: Analysis, settings: AnalysisSettings): Signal | null {
  const matches = ({ name, route }: Signal): boolean =>
    name === analysis.signal && route === analysis.route
  const signal = signalsOf(analysis, settings).find(matches) ?? null
  // A gross failure can be on routes of which the baseline knows too little.
  const showsIt = signal !== null && isBeyondLimit(signal.observe(analysis.canary))
  return showsIt ? signal : (grossSignal(analysis) ?? signal)
}

/** A signal over the whole attempt. */
export function overall(signal: Signal, { method, canary, control }: Analysis): Observation {
  return signal.observe(canary, method === 'split' ? control : undefined)
}

/**
 * Whether the old version got too few of a signal's requests to rule out an outage. That happens
 * when the clients of a route all stick to the new version.
 */
export function lacksControl(
  { method, baseline, control, canary }: Analysis,
  signal: Signal,
  settings: AnalysisSettings
): boolean {
  // A crawler is one client.
  if (signal.name === newPathSignal) return true
  const isInBaseline = signalsFor(baseline, settings).some(({ key }) => key === signal.key)
  if (method === 'baseline' || !isInBaseline) return false
  // The new version has at most half of the traffic.
  return 2 * signal.observe(control).total < signal.observe(canary).total
}
