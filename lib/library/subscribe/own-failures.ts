/**
 * Pure updates of a program's quarantine, the list of releases that have failed in it and must not start. An
 * entry is lifted when its retry time comes, when the rollout completes, or when the signers resume it.
 */

import {
  applyQuarantine,
  failureLine,
  liftedByResume,
  liftedOnce,
  retriesDue
} from '../../core/cutover/quarantine.ts'
import type { OwnFailure, SubscriptionState } from './state-file.ts'

const entriesMax = 8

type Stored = Pick<SubscriptionState, 'failed' | 'quarantine' | 'trial'>
const kind = { why: 'own', code: 'health' } as const

function toStored(entries: readonly OwnFailure[]): Omit<Stored, 'trial'> {
  const quarantine = entries.slice(-entriesMax)
  return { quarantine, failed: quarantine.filter((one) => one.active).map((one) => one.release) }
}

export function withFailure(
  before: Stored,
  { resume, ...failure }: { release: string; resume: number; isCompleted: boolean },
  nowMs: number
): Omit<Stored, 'trial'> {
  const entries = before.quarantine
  const { release } = failure
  const earlier = entries.find((entry) => entry.release === release)
  const { tries, next: nextMs } = failureLine({ ...failure, ...kind }, earlier?.tries ?? 0, nowMs)
  const others = entries.filter((entry) => entry !== earlier)
  return toStored([...others, { release, tries, nextMs, active: true, resume }])
}

interface RetryFacts {
  readonly nowMs: number
  readonly isCompleted: (release: string) => boolean
  readonly resumeOf: (release: string) => number
  readonly needsResume?: boolean
}

/** Lifts the quarantines that a resume, a completion or their time has ended. Null if there are none. */
export function afterRetries(before: Stored, facts: RetryFacts): Stored | null {
  let { trial } = before
  let hasChanged = false
  const entries = before.quarantine.map((entry) => {
    const { release, resume } = entry
    const state = { quarantine: [{ ...entry, ...kind, by: null }] }
    const automatic = [
      ...(facts.isCompleted(release) ? liftedOnce(state, release, 'completed') : []),
      ...retriesDue(state, facts.nowMs)
    ]
    const [line] = [
      ...(facts.resumeOf(release) > resume ? liftedByResume(state, release) : []),
      ...(facts.needsResume === true ? [] : automatic)
    ]
    if (line === undefined) return entry
    hasChanged = true
    if (line.by === 'resume' && trial?.release === release && trial.state === 'failed') trial = null
    return { ...entry, ...applyQuarantine(state.quarantine, line, kind.code)[0] }
  })
  return hasChanged ? { ...toStored(entries), trial } : null
}
