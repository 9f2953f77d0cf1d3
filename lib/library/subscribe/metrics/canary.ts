/**
 * Pure steps of a program's canary analysis, which compares a new version's metrics with the old one's, one
 * window (a few seconds of readings) at a time. An attempt is the analysis of one upgrade. The bundled
 * version is the one that the installer shipped.
 */

import {
  followInstallation,
  observedRelease,
  observeTraffic,
  recordWindow,
  withoutSplit,
  type Attempt,
  type Canary,
  type Installation
} from '../../../core/rollout/analysis/driver.ts'
import { goesBack, type AnalysisContext } from '../../../core/rollout/analysis/blame.ts'
import { keepBaseline, withProof } from '../../../core/rollout/analysis/kept-baseline.ts'
import type { Finding } from '../../../core/rollout/analysis/finding.ts'
import { readingsOf, type Sample } from '../../../core/rollout/analysis/sample.ts'
import type { AnalysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'

/** Stands for the bundled version in place of a release id. */
export const bundledKey = 'bundled'

/** What a program runs. Versions are release ids or `bundledKey`. */
export interface Versions {
  /** The last version that the program has confirmed. */
  readonly running: string
  readonly previous: string
  /** When it was confirmed. Null if it is bundled, or a newer version is on trial. */
  readonly sinceMs: number | null
  /** The program has gone back to it from a newer version. */
  readonly isRollback: boolean
  /** Whether a run of it has ended well, and how the last runs ended if they did not. */
  readonly hasRun?: boolean | undefined
  readonly streak?:
    | { readonly crashes: number; readonly isUnexplained?: boolean | undefined }
    | undefined
}

export interface ReleaseWindow {
  readonly release: string
  readonly atMs: number
  readonly sample: Sample
}

interface CanaryInput extends Pick<Installation, 'precedent'> {
  readonly versions: Versions
  readonly windows: readonly ReleaseWindow[]
  /** Earlier windows that are in the history, and that no analysis has seen. */
  readonly backlog: readonly ReleaseWindow[]
  readonly settingsOf: (release: string) => AnalysisSettings | null
  readonly canRollBack: (attempt: Attempt) => boolean
  readonly isCompleted: (release: string) => boolean
  /** Whether the release's rollout is complete, or widened to all. */
  readonly isWidened: (release: string) => boolean
}

/** Only windows with readings advance the analysis, so it can span many short runs. */
export function advanceCanary(before: Canary, input: CanaryInput): Canary {
  let canary = before
  for (const { release, sample, atMs } of input.windows) {
    canary = recordWindow(canary, { durationMs: 0, samples: new Map([[release, sample]]) }, atMs)
  }
  canary = followProof(canary, input)
  let attempt = followInstallation(canary, installationOf(input))
  const settings = attempt && input.settingsOf(attempt.release)
  if (attempt !== null && settings !== null) {
    attempt = withoutSplit(attempt, settings)
    const context = contextOf(attempt, input)
    for (const { release, sample, atMs } of [...input.backlog, ...input.windows]) {
      if (goesBack(attempt.analysis, context)) break
      if (release !== observedRelease(attempt) || atMs < attempt.id) continue
      const samples = new Map([[release, sample]])
      attempt = observeTraffic(
        attempt,
        { durationMs: settings.windowMs, samples, context },
        settings
      )
    }
  }
  return attempt === canary.attempt ? canary : { ...canary, attempt }
}

/** Keeps the readings of the last proven version, in case the running one is replaced before it is proven. */
function followProof(canary: Canary, { versions, isCompleted }: CanaryInput): Canary {
  const { running: release, previous, sinceMs, isRollback } = versions
  const isUpgrade = sinceMs !== null && !isRollback && canary.history.length > 0
  const kept = isUpgrade ? keepBaseline(canary, { release, previous }) : canary
  return withProof(kept, release, isCompleted)
}

/**
 * Most of the analysis's facts are constant here: a program has only named metrics, runs no release command,
 * and hears nothing of other installations' failures.
 */
function contextOf(attempt: Attempt, { canRollBack, isWidened }: CanaryInput): AnalysisContext {
  return {
    canRollBack: canRollBack(attempt),
    isCompleted: false,
    isWidened: attempt.analysis.state === 'outage' && isWidened(attempt.release),
    isOutageFix: false,
    widenAgeMs: Infinity,
    failsOnOldNodes: false,
    accepted: [],
    isHotfix: false,
    isRollback: false,
    hasReleaseCommand: false
  }
}

/** A version counts from its confirmation, whose time is the attempt's id. */
function installationOf(input: CanaryInput): Installation {
  const { versions, settingsOf, precedent } = input
  const { running, previous, sinceMs, isRollback } = versions
  const id = isRollback ? null : sinceMs
  const settings = id === null ? null : settingsOf(running)
  const upgrade =
    id === null || settings === null ? null : { release: running, previous, id, settings }
  return { running, upgrade, precedent, context: (attempt) => contextOf(attempt, input) }
}

/** Says how the metric behind a finding has changed. */
export function describeRegression(finding: Finding | null, before: Sample, after: Sample): string {
  const name = finding?.kind === 'metric' ? finding.name : ''
  if (!after.metrics.has(name)) return 'a metric is worse than before the update'
  const mean = (sample: Sample): string => {
    const { sum, count } = readingsOf(sample, name)
    return `${Number((sum / count).toPrecision(3))} in ${count} readings`
  }
  return `the mean of metric ${name} was ${mean(before)} before the update, and ${mean(after)} after it`
}
