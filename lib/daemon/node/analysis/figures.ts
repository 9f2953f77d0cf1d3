/** Collects what a node reports for people to read: its traffic, what its analysis awaits, and its figures. */
import { HOUR, SECOND } from '../../../core/base/units.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import type { Canary } from '../../../core/rollout/analysis/driver.ts'
import { awaitedEvidence, ratesOf, recentRequestRate } from '../../../core/rollout/analysis/view.ts'
import { analysisSettings } from '../../../core/rollout/plan/analysis-settings.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { isRestartOp } from '../../../core/cutover/edges/operation.ts'
import { countsOf, type ErrorWatch } from '../../../core/problems/observation.ts'
import {
  impactIdLength,
  type NodeFigures,
  type NodeImpact,
  type NodePace
} from '../../../core/records/node-pace.ts'
import { hasPassed } from '../../../core/rollout/analysis/analysis.ts'
import { addSamples, emptySample, type Sample } from '../../../core/rollout/analysis/sample.ts'
import { toCounts } from '../../../net/replica/metric-history.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { PeerChecks } from '../peers/peer-checks.ts'
import type { AnalysisStore } from './analysis-store.ts'

/** Counts what happens with the last release that the node has upgraded to, over all its attempts. */
export class ImpactCounter {
  readonly #store: Pick<AnalysisStore, 'canary'>
  /** Whether the release's rollout, or the node's watch after it, is still under way. */
  #isOpen = false

  constructor(store: Pick<AnalysisStore, 'canary'>) {
    this.#store = store
  }

  get value(): NodeImpact | null {
    const { impact } = this.#store.canary
    return impact ? { ...impact, release: impact.release.slice(0, impactIdLength) } : null
  }

  /** Begins anew at the first handover to another release. Call it after every step of an upgrade. */
  follow(
    { state: { op }, persisted }: Pick<CutoverExecutor, 'state' | 'persisted'>,
    isCompleted: (release: string) => boolean
  ): void {
    const { canary } = this.#store
    const isUpgrade = op !== null && op.from !== null && !isRestartOp(op)
    if (isUpgrade && op.release in persisted.attempts && op.release !== canary.impact?.release) {
      const counts = { requests: 0, failed: 0, unanswered: 0, crashes: 0, hadOutage: false }
      this.#store.canary = { ...canary, impact: { release: op.release, ...counts } }
    }
    const { impact, attempt } = this.#store.canary
    if (impact === undefined) return
    const analysis = attempt?.release === impact.release ? attempt.analysis : null
    const isWatched = analysis !== null && (analysis.watchMs > 0 || !hasPassed(analysis))
    this.#isOpen = isWatched || op?.release === impact.release || !isCompleted(impact.release)
  }

  /** `samples` has the requests of a window, by release. */
  addRequests(samples: ReadonlyMap<string, Sample>): void {
    for (const [release, sample] of samples) {
      const { requests, failed, unanswered } = countsOf(sample)
      this.#update(release, (impact) => ({
        requests: impact.requests + Math.round(requests),
        failed: impact.failed + Math.round(Math.max(0, failed)),
        unanswered: impact.unanswered + Math.round(Math.max(0, unanswered))
      }))
    }
  }

  addCrash(release: string): void {
    this.#update(release, ({ crashes }) => ({ crashes: crashes + 1 }))
  }

  /** The release and its predecessor have both failed here. */
  addOutage(release: string): void {
    if (this.value?.hadOutage === false) this.#update(release, () => ({ hadOutage: true }))
  }

  #update(release: string, change: (impact: NodeImpact) => Partial<NodeImpact>): void {
    const { canary } = this.#store
    const { impact } = canary
    if (impact?.release !== release || !this.#isOpen) return
    this.#store.canary = { ...canary, impact: { ...impact, ...change(impact) } }
  }
}

/** The requests that the serving release has had in about the last minute; null without any. */
export function recentRates({ windows }: ErrorWatch, serving: string): NodeFigures['recent'] {
  const own = windows.filter(({ release }) => release === serving)
  if (own.length === 0) return null
  const { requests, errors, p95Us } = toCounts(
    ratesOf(own.reduce((sum, { sample }) => addSamples(sum, sample), emptySample))
  )
  return { requests, errors, p95Us }
}

export function nodePace(
  canary: Canary,
  { state, persisted: { ownUpgrade }, handoverMs }: CutoverExecutor,
  peers: PeerChecks | undefined,
  { trustState, nowMs }: { readonly trustState: TrustState; readonly nowMs: number }
): NodePace {
  const running = state.pointer?.release ?? ''
  const sinceMs = ownUpgrade?.release === running ? ownUpgrade.startedMs : null
  const runningMs = sinceMs && Math.max(0, Math.round(nowMs - sinceMs))
  const rises = peers?.risePace(running) ?? null
  const timing = { runningMs, handoverMs, readingGapMs: null, rises }
  return { ...trafficPace(canary, state, trustState, nowMs), timing }
}

function trafficPace(
  { attempt, history }: Canary,
  { op, pointer }: CutoverState,
  trustState: TrustState,
  nowMs: number
): NodePace {
  const rate = recentRequestRate(history, nowMs)
  const requestsPerHour = Math.round((rate * HOUR) / SECOND)
  if (op?.state === 'migrated' || op?.state === 'shadow')
    return { requestsPerHour, awaits: { kind: 'shadow', requests: 0, needed: 0, leftMs: null } }
  const isRunning = attempt !== null && attempt.release === pointer?.release
  const policy = isRunning && findStoredRelease(trustState, fromZ32(attempt.release))?.body.policy
  if (!policy) return { requestsPerHour, awaits: null }
  const awaits = awaitedEvidence(attempt.analysis, analysisSettings(policy), rate)
  // A hotfix or a rollback does not wait for traffic.
  const isSkipped =
    planRules(policy).isImmediate && ['requests', 'time', 'warm-up'].includes(awaits?.kind ?? '')
  return { requestsPerHour, awaits: isSkipped ? null : awaits }
}
