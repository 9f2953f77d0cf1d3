import type { StepBuilder } from '../step-builder.ts'
import { restartLiveSlot } from './previous-version-test.ts'

/** Tries a failed first install again after its settings have changed. False if there is none. */
export function retryFirstInstall(step: StepBuilder): boolean {
  const { pointer, op, quarantine, fault } = step.state
  if (fault !== null) return false
  if (op?.state === 'stuck' && op.from === null) {
    step.set({ op: { ...op, isReconfigured: true } })
    restartLiveSlot(step)
    return true
  }
  if (pointer !== null) return false
  const failed = quarantine.filter(
    ({ active, why, code }) => active && why !== 'fleet' && code !== 'operator'
  )
  step.lines(failed.map(({ release, why }) => ({ tag: 'unquarantine', release, why, by: 'retry' })))
  return failed.length > 0
}
