/** States what the cutover knows about a failure, and asks the table of blame. */
import { blame } from '../blame/blame.ts'
import type { BlameSignal, Circumstances, Row, Stage, Finding } from '../blame/situation.ts'
import type { Reason } from './failure-reasons.ts'
import { runsOutageFix } from './guard/member-failure.ts'
import type { CutoverState } from './state.ts'
import { isRestartOp } from './edges/operation.ts'
import { versionHealth } from './version-health.ts'

const groupStates = { open: 'unknown', own: 'healthy', lasting: 'down' } as const

const signals: Readonly<Partial<Record<Reason, BlameSignal>>> = {
  exit: 'exit',
  watchdog: 'exit',
  'crash-loop': 'crash-loop',
  health: 'probe',
  'start-timeout': 'probe',
  pause: 'probe'
}

/** By default, the failure is that of the installed release's web process. */
export type FailureFacts = Partial<
  Circumstances & Pick<Finding, 'process'> & { readonly release: string }
>

export function blameFailure(
  state: CutoverState,
  signal: BlameSignal,
  facts: FailureFacts = {}
): Row {
  const { process = 'web', release = state.pointer?.release ?? '', ...known } = facts
  return blame({ process, signal }, stageOf(state), {
    isInTrial: state.op?.state === 'trial',
    hasWorked: whereItWorked(state, release),
    group: state.group === null ? 'none' : groupStates[state.group.verdict],
    isOutageFix: runsOutageFix(state),
    ...known
  })
}

/** Whether the reason is an exit or a failed probe. The other reasons name their own cause. */
export function isProcessFailure(reason: Reason | null): boolean {
  return reason !== null && reason in signals
}

export function signalOf(reason: Reason | null): BlameSignal {
  return (reason && signals[reason]) ?? 'exit'
}

/** Neither a daemon nor new settings get the credit of an earlier run. */
export function whereItWorked(state: CutoverState, release: string): Circumstances['hasWorked'] {
  const { op, isDaemon, workedHere, workedElsewhere } = state
  if (isDaemon || (op?.release === release && isRestartOp(op))) return 'nowhere'
  if (workedHere.includes(release)) return 'here'
  return workedElsewhere === release ? 'elsewhere' : 'nowhere'
}

/** Whether the installed release is an app whose rollout is complete. */
export function isCompleted({ pointer, lastGood, isDaemon }: CutoverState): boolean {
  return !isDaemon && pointer !== null && pointer.release === lastGood
}

function stageOf(state: CutoverState): Stage {
  if (isCompleted(state)) return 'completed'
  return state.op?.state === 'trial' ? 'trial' : 'rolling-out'
}

/** Whether a member fails its probe in a way that says nothing about its release so far. */
export function isFailureExcused(state: CutoverState): boolean {
  const isUnready =
    versionHealth(state).status === 'unready' || state.lateFailure?.isCrashLoop === false
  return (
    isUnready &&
    blameFailure(state, 'probe', { isInTrial: false, isOutageFix: false }).action === 'wait'
  )
}
