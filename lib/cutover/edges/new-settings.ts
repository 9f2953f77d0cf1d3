/** Retries an app that cannot run once the operator has changed its settings. */
import { isCrashLoop } from '../restart-backoff.ts'
import type { CutoverState, Quarantine } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { restartLiveSlot } from './previous-version-test.ts'

/** Whether a first install has failed, or the installed release is in a crash loop. */
export function awaitsNewSettings(state: CutoverState): boolean {
  const { pointer, op, fault, slots, live } = state
  if (fault !== null) return false
  if (pointer === null) return localFailures(state).length > 0
  if (op !== null) return op.state === 'stuck' && op.from === null
  return slots[live]?.status !== 'healthy' && isCrashLoop(slots[live]?.exits ?? [])
}

/** False if there is nothing to retry. */
export function retryWithNewSettings(step: StepBuilder): boolean {
  const { pointer, op } = step.state
  if (!awaitsNewSettings(step.state)) return false
  if (pointer === null) {
    for (const { release, why } of localFailures(step.state)) {
      step.line({ tag: 'unquarantine', release, why, by: 'retry' })
    }
    return true
  }
  if (op !== null) step.set({ op: { ...op, isReconfigured: true } })
  // The launcher would go on restarting it with the old settings.
  restartLiveSlot(step)
  return true
}

function localFailures({ quarantine }: CutoverState): readonly Quarantine[] {
  return quarantine.filter(
    ({ active, why, code }) => active && why !== 'fleet' && code !== 'operator'
  )
}
