import { HOUR, MINUTE } from '../../../core/base/units.ts'
import type { Comparison } from '../../../core/rollout/analysis/compare-runs.ts'
import type { DecideInput } from '../../../core/rollout/state/input.ts'
import { channelReleases } from '../../../core/rollout/state/release-facts.ts'
import { intermittentProgress } from '../../../core/rollout/outcome/intermittent-progress.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { Versions } from './canary.ts'
import { findingName } from '../../../core/rollout/analysis/finding.ts'

/** A run that has lasted this long counts like one that has ended well. */
const provenMs = 5 * MINUTE
/** The first stage waits this long for enough readings: three runs of a program that runs twice a day. */
const readingsWaitMs = 20 * HOUR

/** What this installation can say about its confirmed version, under an intermittent plan. */
export function trialResult(
  input: DecideInput,
  { running, sinceMs, hasRun, streak }: Versions,
  { result, finding }: Comparison
): NonNullable<DecideInput['node']['analysis']> {
  const release = fromZ32(running)
  const hasCrashed = (streak?.crashes ?? 0) > 0 && streak?.isUnexplained !== true
  if (hasCrashed || finding !== null) {
    const hold =
      finding && !hasCrashed ? `${findingName(finding)} is worse` : 'the program has crashed'
    return { release, state: 'not-measured', hold }
  }
  const facts = channelReleases(input.trustState, input.self.channel).find(
    ({ id }) => toZ32(id) === running
  )
  const isFirstStage = facts === undefined || intermittentProgress(input, facts).stage.step === 1
  const ageMs = input.nowMs - (sinceMs ?? input.nowMs)
  // Even a hotfix does not pass while every run of it has ended badly, and none has stayed up since.
  if (hasRun !== true && streak !== undefined && input.self.shortLived === true)
    return { release, state: 'measuring', isFailing: true, isFirstNode: true }
  const hasWorked = hasRun === true || ageMs >= provenMs
  const lacksReadings = result === 'few' && ageMs < readingsWaitMs
  if (isFirstStage && (!hasWorked || lacksReadings)) return { release, state: 'measuring' }
  return { release, state: result === 'fine' ? 'passed' : 'not-measured' }
}
