/**
 * Tells from the upgrade's state whether the app serves, and whether a transition would stop it. In a cluster
 * (a group), the node needs the other members' permission for such a stop.
 */
import { mainProcess } from '../../records/ota-json/process-names.ts'
import { isSwitchingBack } from '../edges/failed-rollback.ts'
import type { Event } from '../events.ts'
import type { CutoverState, Op } from '../state.ts'
import { versionHealth } from '../version-health.ts'
import { isFailing } from './member-failure.ts'
import { lateFailureOf } from '../failure-state.ts'

/**
 * `starting`: it has not passed a probe yet, but may be serving, as after a restart of the daemon.
 * `switching`: Upswell has stopped it, or has begun to.
 */
export type AppState = 'serving' | 'starting' | 'switching' | 'failing'

export function appState(state: CutoverState): AppState {
  const { op, pointer, slots, live } = state
  if (isSwitching(state) || isSwitchingBack(state)) return 'switching'
  const { status, isServing } = versionHealth(state)
  if (isServing) return 'serving'
  const isKnownToFail = lateFailureOf(state) !== null || op?.state === 'stuck' || isFailing(status)
  return isKnownToFail || pointer === null || slots[live] === null ? 'failing' : 'starting'
}

/**
 * The state of the main process, which decides what stopping it would cost. `unready`: the app is failing,
 * but the process has not exited, and so may still be of use to its group.
 */
export function mainProcessState(state: CutoverState): 'serving' | 'unready' | 'exited' {
  if (appState(state) !== 'failing') return 'serving'
  const { status, process } = versionHealth(state)
  const hasExited = status === 'stopped' || (status === 'crashing' && process === mainProcess)
  return hasExited ? 'exited' : 'unready'
}

/** Whether the op replaces the process with a pause in between. */
export function stopsApp({ from, handover, restarts }: Op): boolean {
  return from !== null && handover === 'exclusive' && restarts
}

function isSwitching({ op, pointer }: CutoverState): boolean {
  if (op?.state !== 'cutover' && op?.state !== 'back') return false
  const migratesDown = op.state === 'back' && op.next === null && pointer?.gen !== op.from?.gen
  return stopsApp(op) || migratesDown
}

/**
 * The release for which a step stops the app by Upswell's own choice, or null. The other steps that
 * stop an app react to its failure, or to an era in which it must not run.
 */
export function plannedStop(
  before: CutoverState,
  event: Event,
  after: CutoverState
): string | null {
  const { op } = after
  if (op === null || isSwitching(before) || !isSwitching(after)) return null
  const isDueRollback = event.tag === 'tick' && (op.reason === 'halted' || op.reason === 'aborted')
  if (!isDueRollback && !plannedEvents.has(event.tag)) return null
  return op.state === 'back' ? (op.from?.release ?? null) : op.release
}

/** An upgrade or baseline restart, new settings or `restart`, and the other kinds of rollback. */
const plannedEvents: ReadonlySet<Event['tag']> = new Set([
  'confirmed',
  'apply-settings',
  'analysis',
  'roll-back-trial',
  'rollback'
])
