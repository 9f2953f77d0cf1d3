/**
 * Runs canary analyses from what is installed and what was measured. The daemon, the updater and
 * the simulator supply those two, and roll back while the state is `regressed`.
 */
import { isAccepted, isUndecided, usesSplit, type Analysis, type Precedent } from './analysis.ts'
import { baselineOf, recordSample, type History } from './baseline.ts'
import { compareWithBaseline } from './measuring.ts'
import { beginResourceCheck, observeUsage, recordUsage, type Usage } from './resources.ts'
import { emptySample, type Sample } from './sample.ts'
import type { AnalysisSettings } from './settings.ts'
import { afterRollback, beginAnalysis, observeWindow } from './state-machine.ts'

export interface Upgrade {
  readonly release: string
  readonly previous: string
  /** Differs between two upgrades to the same release. */
  readonly id: number
}

export interface Attempt extends Upgrade {
  readonly analysis: Analysis
}

/** All that a node keeps for its analyses. */
export interface Canary {
  readonly history: History
  readonly usage: History<Usage>
  readonly attempt: Attempt | null
}

export const emptyCanary: Canary = { history: [], usage: [], attempt: null }

export interface Installation {
  readonly running: string | null
  /** The upgrade that installed the running version, if there was one and its plan is known. */
  readonly upgrade: (Upgrade & { readonly settings: AnalysisSettings }) | null
  /** Asked when an attempt begins. */
  readonly precedent: (release: string) => Precedent
}

/** What each release did since the previous reading. */
export interface TrafficWindow {
  readonly durationMs: number
  readonly samples: ReadonlyMap<string, Sample>
  readonly usage?: ReadonlyMap<string, Usage>
}

/** Adds a window to the baselines. */
export function recordWindow(canary: Canary, window: TrafficWindow, nowMs: number): Canary {
  let { history, usage } = canary
  for (const [release, sample] of window.samples) {
    history = recordSample(history, release, sample, nowMs)
  }
  for (const [release, used] of window.usage ?? []) usage = recordUsage(usage, release, used, nowMs)
  return history === canary.history && usage === canary.usage
    ? canary
    : { ...canary, history, usage }
}

/** The attempt after an upgrade or a rollback; the same one if nothing has changed. */
export function followInstallation(canary: Canary, installation: Installation): Attempt | null {
  const { attempt } = canary
  const { running, upgrade } = installation
  const last = attempt?.release === upgrade?.release ? attempt : null
  if (upgrade !== null && upgrade.id !== last?.id && upgrade.settings.policy !== 'off') {
    const { settings, ...identity } = upgrade
    const baseline = baselineOf(canary.history, upgrade.previous)
    const analysis = beginAnalysis(last?.analysis ?? null, baseline, settings, {
      ...installation.precedent(upgrade.release),
      resources: beginResourceCheck(canary.usage, upgrade.previous, settings)
    })
    return { ...identity, analysis }
  }
  if (attempt === null || running === attempt.release) return attempt
  const { analysis } = attempt
  // A crash, a halt, an operator or the next release ended the attempt.
  if (running !== attempt.previous || analysis.state === 'measuring') return null
  if (analysis.state === 'regressed') return { ...attempt, analysis: afterRollback(analysis) }
  if (!isWatching(analysis)) return attempt
  return { ...attempt, analysis: { ...analysis, watchMs: 0, resources: null } }
}

/** For versions that cannot serve at the same time. */
export function withoutSplit(attempt: Attempt, settings: AnalysisSettings): Attempt {
  const { analysis } = attempt
  if (!usesSplit(analysis)) return attempt
  return { ...attempt, analysis: compareWithBaseline(analysis, settings) }
}

/** Whether a version that has its result is still compared with the old one. */
function isWatching(analysis: Analysis): boolean {
  return isAccepted(analysis) && (analysis.watchMs > 0 || analysis.resources !== null)
}

/** The time until the next window is due, or null if the analysis needs no more. */
export function nextWindowMs(analysis: Analysis, settings: AnalysisSettings): number | null {
  if (isUndecided(analysis)) return settings.windowMs
  if (!isWatching(analysis)) return null
  // Without traffic, the check of resources is all that precedes the node's report.
  const isYoung = (analysis.resources?.ageMs ?? Infinity) < settings.periodMs
  return isYoung && analysis.watchMs === 0 ? settings.windowMs : settings.watchWindowMs
}

/** The version whose windows the analysis waits for. */
export function observedRelease({ release, previous, analysis }: Attempt): string {
  return analysis.state === 'verifying' || analysis.state === 'outage' ? previous : release
}

export function observeTraffic(
  attempt: Attempt,
  window: TrafficWindow,
  settings: AnalysisSettings
): Attempt {
  const intervalMs = nextWindowMs(attempt.analysis, settings)
  if (intervalMs === null) return attempt
  const old = window.samples.get(attempt.previous) ?? emptySample
  const sample = window.samples.get(attempt.release) ?? emptySample
  // A stalled daemon must not use up the period in a few windows.
  const maxMs = isDraining(attempt.analysis, old.requests - sample.requests) ? 0 : 1.5 * intervalMs
  const durationMs = Math.min(window.durationMs, maxMs)
  const checked = checkResources(attempt.analysis, window.usage?.get(attempt.release), settings)
  return {
    ...attempt,
    analysis: observeWindow(checked, { old, new: sample, durationMs }, settings)
  }
}

/** Resources are compared for the period, for the watch, and for as long as they hold. */
function checkResources(
  analysis: Analysis,
  usage: Usage | undefined,
  settings: AnalysisSettings
): Analysis {
  if (analysis.resources === null || usage === undefined) return analysis
  const resources = observeUsage(analysis.resources, usage, settings)
  const isCalm = resources.hold === null && !resources.isRising
  const isOver = isAccepted(analysis) && resources.ageMs >= settings.periodMs + settings.watchMs
  return { ...analysis, resources: isOver && isCalm ? null : resources }
}

/**
 * Whether most requests still reach the version that was replaced, over keep-alive connections. The
 * few on new connections, such as a load balancer's health checks, must not use up the period.
 */
function isDraining(analysis: Analysis, oldSurplus: number): boolean {
  if (analysis.state === 'verifying') return oldSurplus < 0
  return analysis.state === 'measuring' && !usesSplit(analysis) && oldSurplus > 0
}
