import type { Treatment } from '../rollout/decide/input.ts'
import { fromName } from '../trust/names.ts'
import type { Remembered } from './memory.ts'
import type { FailureCause } from './subscription.ts'

/** A switch of the app to another release, as it is remembered; `release` is z32. */
export interface Trial extends Omit<Treatment, 'release'> {
  readonly release: string
}

/** Failed releases that are remembered. */
const failedKept = 8

interface At {
  readonly nowMs: number
  /** Resume number of the rollout it belongs to. */
  readonly resume: number
}

type Change = Partial<Remembered>

/** The app runs `release` now. A first install is no trial: there is nothing to compare with. */
export function afterRunning(before: Remembered, release: string | null, at: At): Change {
  const { running, previous, trial } = before
  const base = { running: release, previous: running ?? previous }
  if (release === null) return base
  // Back on the version before, whatever for: what was tried is over, unless it failed.
  if (running === null || release === previous) {
    return { ...base, trial: trial?.state === 'failed' ? trial : null }
  }
  const tries = trial?.release === release ? trial.tries : 0
  const { resume, nowMs: startedMs } = at
  return { ...base, trial: { release, resume, startedMs, state: 'running', cause: 'none', tries } }
}

/** `release` did not start or stay well; if the app ran it, it is back on the one before. */
export function afterFailed(
  before: Remembered,
  { release, cause }: { readonly release: string; readonly cause: FailureCause },
  at: At
): Change {
  const { running, previous, trial, failed } = before
  const held = trial?.release === release ? trial : null
  const names = [...failed.filter((name) => name !== release), release].slice(-failedKept)
  return {
    failed: names,
    trial: {
      release,
      resume: held?.resume ?? at.resume,
      startedMs: held?.startedMs ?? at.nowMs,
      state: 'failed',
      cause: cause === 'crash' ? 'crash-loop' : cause,
      tries: (held?.tries ?? 0) + 1
    },
    ...(running === release ? { running: previous, previous: null } : {})
  }
}

/** The trial as a decision reads it. */
export function treatmentOf({ trial }: Remembered): Treatment | null {
  return trial && { ...trial, release: fromName(trial.release) }
}
