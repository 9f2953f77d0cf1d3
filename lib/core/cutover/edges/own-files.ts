/**
 * Switches from an overlapping handover to an exclusive one (the old version stops first) when the app turns
 * out to write files of its own, which two versions must not write at once.
 */
import type { Event } from '../events.ts'
import type { CutoverState } from '../state.ts'
import type { StepBuilder } from '../step-builder.ts'
import { endWarmPeriod } from './trial.ts'

/**
 * The release for whose handover or rollback a step starts one process beside another, or null. Its
 * app may have written files since the release was prepared.
 */
export function beginsOverlap(before: CutoverState, { op, handover }: CutoverState): string | null {
  if (op === null || op.from === null || before.op?.state === op.state) return null
  const startsProcess = op.state === 'cutover' ? op.restarts : op.state === 'back' && !op.warm
  return startsProcess && (op.handover ?? handover) === 'overlap' ? op.release : null
}

/** Makes the release's handover and its rollback exclusive, unless one of them has begun. */
export function onOwnFiles(
  step: StepBuilder,
  { release, maxPauseMs }: Extract<Event, { tag: 'own-files' }>
): boolean {
  const { op, pointer, slots, live } = step.state
  if (op?.state === 'cutover' || op?.state === 'back') return false
  const isOwn = op?.release === release && op.handover === 'overlap'
  if (isOwn && op.state === 'trial' && op.warm) {
    if (slots[live]?.status !== 'healthy') return false
    endWarmPeriod(step, Math.max(op.deadline ?? 0, step.nowMs))
  }
  const { op: current } = step.state
  if (isOwn && current !== null) step.set({ op: { ...current, handover: 'exclusive', maxPauseMs } })
  if (pointer?.release === release) step.set({ handover: 'exclusive' })
  return isOwn || pointer?.release === release
}
