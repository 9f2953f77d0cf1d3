/**
 * The rule: each row of the table of blame that a step logs is what that step does, and a step that
 * acts on a failed process logs a row. It compares the states before and after, and asks no table.
 */
import { nextDeadlineMs } from '../../../../lib/core/cutover/edges/deadlines.ts'
import { installedFailureOf, lateFailureOf } from '../../../../lib/core/cutover/failure-state.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import type { Step } from '../../../../lib/core/cutover/step-builder.ts'

interface Outcome {
  readonly beginsRollback: boolean
  /** The release in question is not installed, or a pointer without it is being written. */
  readonly leavesRelease: boolean
  readonly observesOldVersion: boolean
  readonly phase: string | undefined
  readonly failure: string | undefined
}

const processFailures = new Set(['exit', 'crash-loop', 'watchdog', 'health', 'start-timeout'])
const leaves = ({ leavesRelease }: Outcome): boolean => leavesRelease
const stays = (outcome: Outcome): boolean => !outcome.beginsRollback
const isHeld = (state: CutoverState): boolean => installedFailureOf(state)?.kind === 'held'

/** What must be true after a step that logs each action. */
const promises: Readonly<Record<string, (outcome: Outcome) => boolean>> = {
  'roll-back': leaves,
  'test-previous': leaves,
  wait: stays,
  keep: stays,
  restart: stays,
  hold: ({ failure }) => failure === 'held',
  retry: (outcome) => stays(outcome) && !outcome.observesOldVersion,
  judge: ({ observesOldVersion }) => !observesOldVersion,
  observe: ({ observesOldVersion }) => observesOldVersion,
  switch: ({ failure }) => failure === 'rollback-failed',
  'test-beside': ({ phase }) => phase === 'testing',
  'test-instead': ({ phase }) => phase === 'stopping',
  'test-again': ({ phase }) => phase === 'both-fail'
}

export function checkDecisions(before: CutoverState, step: Step): void {
  const violation = brokenPromise(before, step) ?? unloggedAction(before, step)
  if (violation !== null) throw new Error(violation)
}

function beginsRollback(before: CutoverState, { op }: CutoverState): boolean {
  return op?.state === 'back' && before.op?.state !== 'back'
}

function brokenPromise(before: CutoverState, { state, decisions }: Step): string | null {
  const { op, pointer, failure, failedAttempt } = state
  for (const { release, row } of decisions) {
    const outcome = {
      beginsRollback: beginsRollback(before, state),
      leavesRelease: op?.state === 'back' || (op?.next ?? pointer)?.release !== release,
      observesOldVersion:
        failure?.kind === 'checking-old-version' && failedAttempt?.release === release,
      phase: lateFailureOf(state)?.phase,
      failure: installedFailureOf(state)?.kind
    }
    if (promises[row.action]?.(outcome) !== true)
      return `${row.name} is logged, but the node does not ${row.action}: ${JSON.stringify(outcome)}`
  }
  return null
}

function unloggedAction(before: CutoverState, { state, decisions }: Step): string | null {
  if (decisions.length > 0) return null
  const { op, slots, lastDecision } = state
  const getsStuck = op?.state === 'stuck' && before.op?.state === 'trial'
  if ((getsStuck || beginsRollback(before, state)) && processFailures.has(op?.reason ?? ''))
    return `the op becomes ${op?.state} without a row`
  if (isHeld(state) && !isHeld(before)) return 'a failure is held without a row'
  const isAlone = op === null && (slots.a === null || slots.b === null)
  const waits = isAlone && lateFailureOf(state)?.phase === 'observing'
  return waits && nextDeadlineMs(state) === null && lastDecision?.row.action !== 'wait'
    ? 'the node leaves a failing app alone without a row'
    : null
}
