/** Updates the subscription state when the app reports an upgrade or a failure. */
import type { Treatment } from '../../core/rollout/decide/input.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { SubscriptionState } from './state-file.ts'
import type { FailureCause } from './subscribe-types.ts'

const maxFailedReleases = 8

interface TrialContext {
  readonly nowMs: number
  /** The rollout's resume number. */
  readonly resume: number
}

type Change = Partial<SubscriptionState>

/** Records that `release` is running. A first install is not a trial, since it has no baseline. */
export function afterRunning(
  before: SubscriptionState,
  release: string | null,
  context: TrialContext
): Change {
  const { running, previous, trial } = before
  const base = { running: release, previous: running ?? previous }
  if (release === null) return base
  // A rollback clears the trial, unless it records a failure.
  if (running === null || release === previous) {
    return { ...base, trial: trial?.state === 'failed' ? trial : null }
  }
  const tries = trial?.release === release ? trial.tries : 0
  const { resume, nowMs: startedMs } = context
  return { ...base, trial: { release, resume, startedMs, state: 'running', cause: 'none', tries } }
}

/** Records a failure. If `release` was running, the previous release takes its place. */
export function afterFailed(
  before: SubscriptionState,
  { release, cause }: { readonly release: string; readonly cause: FailureCause },
  context: TrialContext
): Change {
  const { running, previous, trial, failed } = before
  const existing = trial?.release === release ? trial : null
  const names = [...failed.filter((name) => name !== release), release].slice(-maxFailedReleases)
  return {
    failed: names,
    trial: {
      release,
      resume: existing?.resume ?? context.resume,
      startedMs: existing?.startedMs ?? context.nowMs,
      state: 'failed',
      cause: cause === 'crash' ? 'crash-loop' : cause,
      tries: (existing?.tries ?? 0) + 1
    },
    ...(running === release ? { running: previous, previous: null } : {})
  }
}

/** Converts the trial to the form that rollout decisions use. */
export function toTreatment({ trial }: SubscriptionState): Treatment | null {
  return trial && { ...trial, release: fromZ32(trial.release) }
}
