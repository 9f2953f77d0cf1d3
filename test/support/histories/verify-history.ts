/**
 * One node that analyses a release with a `verify` command, under default settings. The release,
 * the old version's own command, an outage, the traffic and the command's duration are drawn.
 */
import { HOUR, MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import * as json from '../../../lib/core/records/json-format.ts'
import { hasPassed, noPrecedent } from '../../../lib/core/rollout/analysis/analysis.ts'
import * as driver from '../../../lib/core/rollout/analysis/driver.ts'
import { sampleBetween } from '../../../lib/core/rollout/analysis/sample.ts'
import { isVerificationDue } from '../../../lib/core/rollout/analysis/checks/verify.ts'
import { analysisSettings } from '../../../lib/core/rollout/plan/analysis-settings.ts'
import { compilePlan } from '../../../lib/core/rollout/plan/presets.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { daemonFormat, defaultContext, newRelease, route } from '../core/analysis.ts'

export interface VerifyHistory {
  /** `worse` passes the command, but fails most real requests. */
  readonly release: 'good' | 'broken' | 'worse'
  /** Without a command of its own, the old version passes the new one, or lacks its route. */
  readonly old: 'own command' | 'no command' | 'no route'
  /** From the upgrade until then, the command fails against both versions. */
  readonly outageMs: number
  readonly requestsPerWindow: number
  readonly runMs: number
  readonly canRollBack: boolean
}

function drawVerifyHistory(seed: number): VerifyHistory {
  const random = new SeededRandom(seed)
  const pick = <T>(...values: T[]): T => values[Math.floor(random.next() * values.length)]!
  const release = pick('good', 'broken', 'worse')
  const old = pick('own command', 'no command', 'no route')
  // Only the old version's own command can tell a long outage from a broken release.
  const longestMs = old === 'own command' ? 40 * MINUTE : 30 * MINUTE
  const canRollBack = random.next() < 0.8
  return {
    release,
    old,
    outageMs: pick(0, random.next() * (canRollBack ? longestMs : 6 * MINUTE)),
    requestsPerWindow: release === 'worse' ? pick(10, 100) : pick(0, 0, 1, 100),
    runMs: pick(0, random.next() * 30 * SECOND, release === 'worse' ? 0 : 5 * MINUTE),
    canRollBack
  }
}

/** About twelve hours of windows. */
const stepsMax = 4_500
const settings = analysisSettings(compilePlan('auto', { nodes: 1 }))

/** Plays until the analysis has a result. The daemon restarts after every run of the command. */
export function runVerifyHistory(history: VerifyHistory, verifies = true) {
  const { release, old, outageMs, requestsPerWindow, runMs, canRollBack } = history
  let [canary, running, nowMs, dueMs] = [driver.emptyCanary, 'old', -HOUR, Infinity]
  const context = { ...defaultContext, canRollBack }
  let [upgrades, hasCommandPassed] = [0, false]
  const install = (next: string): void => {
    const upgrade = { release: newRelease, previous: 'old', id: ++upgrades, settings }
    const installation = {
      running: next,
      verifies,
      precedent: () => noPrecedent,
      context: () => context
    }
    const own = { ...installation, upgrade: next === newRelease ? upgrade : null }
    canary = { ...canary, attempt: driver.followInstallation(canary, own) }
    ;[running, dueMs, hasCommandPassed] = [next, Infinity, false]
  }
  const serve = (durationMs: number) => {
    const isBad = running === newRelease && release === 'worse'
    const requests = (requestsPerWindow * durationMs) / settings.windowMs
    const counts = isBad ? route(0, 0, { failures: requests }) : route(requests)
    const counters = { http: null, metrics: {}, routes: { 'GET /': counts } }
    const window = {
      context,
      durationMs,
      samples: new Map([[running, sampleBetween(null, counters, durationMs)]])
    }
    canary = driver.recordWindow(canary, window, (nowMs += durationMs))
    return window
  }
  for (let block = 0; block < 30; block++) serve(2 * MINUTE)
  install(newRelease)
  for (let step = 0; step < stepsMax; step++) {
    let attempt = canary.attempt!
    const { state } = attempt.analysis
    if (hasPassed(attempt.analysis) || state === 'failed' || state === 'inconclusive') break
    if (state === 'retrying' || (state === 'regressed' && canRollBack)) {
      install(state === 'retrying' ? newRelease : 'old')
      continue
    }
    dueMs = isVerificationDue(attempt.analysis) ? Math.min(dueMs, nowMs + runMs) : Infinity
    if (nowMs >= dueMs) {
      const isNew = running === newRelease
      const fails = nowMs < outageMs || (isNew ? release === 'broken' : old === 'no route')
      const failure = fails ? 'exited with code 1' : null
      const result = { failure, hasOwnCommand: isNew || old === 'own command' }
      attempt = driver.observeVerification(attempt, result, settings, context)
      ;[dueMs, hasCommandPassed] = [Infinity, isNew && !fails]
      const stored = json.stringify(daemonFormat, { ...driver.emptyCanary, attempt })
      attempt = json.parse(daemonFormat, stored, 'the file').attempt!
    } else attempt = driver.observeTraffic(attempt, serve(settings.windowMs), settings)
    canary = { ...canary, attempt }
  }
  return { analysis: canary.attempt!.analysis, endMs: nowMs, hasCommandPassed }
}

/** The rule that the history of this seed breaks, or null. */
export function playVerify(seed: number): string | null {
  const history = drawVerifyHistory(seed)
  const { release, outageMs, runMs } = history
  const { analysis, endMs, hasCommandPassed } = runVerifyHistory(history)
  const { state } = analysis
  const busy = { ...history, release: 'good', requestsPerWindow: 1_000 } as const
  const rules: Record<string, () => boolean> = {
    'a version is accepted only after it has passed': () =>
      !hasPassed(analysis) || hasCommandPassed,
    'an outage does not fail a good release': () => release !== 'good' || state === 'passed',
    'a broken release fails': () => release !== 'broken' || state === 'failed',
    'real traffic that looks worse wins over a pass': () =>
      release !== 'worse' || !hasPassed(analysis),
    'a broken release does not pass for an outage for long': () =>
      release !== 'broken' ||
      endMs <= outageMs + (history.old === 'no route' ? 40 : 20) * MINUTE + 15 * runMs,
    'a pass is as early as one from heavy traffic': () =>
      release !== 'good' ||
      outageMs > 0 ||
      endMs <= Math.max(runVerifyHistory(busy, false).endMs, runMs + 2 * settings.windowMs)
  }
  const broken = Object.keys(rules).find((name) => !rules[name]!())
  return broken === undefined
    ? null
    : `${broken}, but ${JSON.stringify(history)} is ${state} after ${endMs / SECOND} s`
}
