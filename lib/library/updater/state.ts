/** The state that all instances of an app share, and its pure transitions. */
import * as json from '../../core/records/json-format.ts'
import type { FailureCause } from '../subscribe/subscribe-types.ts'

export interface StoredVersion {
  readonly id: string
  readonly label: string
  /** When the app first confirmed it, in unix ms; null while it is on trial. */
  readonly confirmedMs: number | null
}

export interface Failure {
  /** Unique, so that the failure is reported to the fleet once. */
  readonly id: string
  readonly release: string
  readonly cause: FailureCause
}

export interface UpdaterState {
  readonly network: string
  /** Null selects the bundled version, if there is one. */
  readonly current: StoredVersion | null
  /** The last confirmed version before `current`. */
  readonly previous: StoredVersion | null
  /** Downloaded and validated, for the next start. */
  readonly staged: StoredVersion | null
  /** Starts of `current` since it was last confirmed. */
  readonly starts: number
  /** Oldest first. */
  readonly failures: readonly Failure[]
  /** The last rollback. Running instances learn of it at `atMs`, which staggers their restarts. */
  readonly rollback: { readonly from: string; readonly atMs: number } | null
}

const failuresMax = 16
/** A confirmed version that stops confirming for this many starts is presumed to be crashing. */
const crashLoopStarts = 3

const version = json.nullable(
  json.object<StoredVersion>({
    id: ['id', json.id],
    label: ['label', json.string],
    confirmedMs: ['confirmedMs', json.nullable(json.number)]
  })
)
const failureFormat = json.object<Failure>({
  id: ['id', json.string],
  release: ['release', json.id],
  cause: ['cause', json.oneOf('crash', 'health', 'migration')]
})
const rollbackFormat = json.object<NonNullable<UpdaterState['rollback']>>({
  from: ['from', json.id],
  atMs: ['atMs', json.number]
})

export const stateFormat = json.object<UpdaterState>(
  {
    network: ['network', json.string],
    current: ['current', version],
    previous: ['previous', version],
    staged: ['staged', version],
    starts: ['starts', json.count],
    failures: ['failures', json.array(failureFormat)],
    rollback: ['rollback', json.nullable(rollbackFormat)]
  },
  { v: 1 }
)

export function emptyState(network: string): UpdaterState {
  const versions = { current: null, previous: null, staged: null }
  return { network, ...versions, starts: 0, failures: [], rollback: null }
}

/** The version that the fleet is told about. A trial counts only once it is confirmed. */
export function lastConfirmed({ current, previous }: UpdaterState): StoredVersion | null {
  return current?.confirmedMs === null ? previous : current
}

/** Switches to the staged version, if any, and counts the start. */
export function afterStart(state: UpdaterState): UpdaterState {
  const { staged } = state
  if (staged === null) return { ...state, starts: state.starts + 1 }
  const previous = lastConfirmed(state)
  return { ...state, current: staged, previous, staged: null, starts: 1, rollback: null }
}

/** Has no effect if another instance has switched versions since. */
export function afterConfirm(state: UpdaterState, id: string | null, nowMs: number): UpdaterState {
  const { current } = state
  if ((current?.id ?? null) !== id) return state
  const confirmed = current && { ...current, confirmedMs: current.confirmedMs ?? nowMs }
  return { ...state, current: confirmed, starts: 0 }
}

/** Returns to the previous or bundled version. Has no effect if there is neither. */
export function afterRollback(state: UpdaterState, hasBundled: boolean, atMs = 0): UpdaterState {
  const { current, previous } = state
  if (current === null || (previous === null && !hasBundled)) return state
  const rollback = { from: current.id, atMs }
  return { ...state, current: previous, previous: null, starts: 0, rollback }
}

/** Records a failure. A current version with nothing to roll back to goes on trial again. */
export function afterFailure(
  state: UpdaterState,
  failure: Failure,
  hasBundled: boolean
): UpdaterState {
  const { current } = state
  const failed = { ...state, failures: [...state.failures, failure].slice(-failuresMax) }
  if (current?.id !== failure.release) return failed
  return afterRollback(
    { ...failed, current: { ...current, confirmedMs: null }, starts: 0 },
    hasBundled
  )
}

/** Forgets the versions whose folders were removed. */
export function withoutMissing(state: UpdaterState, folders: readonly string[]): UpdaterState {
  const keep = (entry: StoredVersion | null): StoredVersion | null =>
    entry !== null && folders.includes(entry.id) ? entry : null
  const kept = { ...state, previous: keep(state.previous), staged: keep(state.staged) }
  return keep(state.current) === null ? afterRollback(kept, true) : kept
}

/** Whether to look for a fix before starting, because the app may not live to download one. */
export function needsRepair({ current, staged, starts }: UpdaterState): boolean {
  if (staged !== null) return false
  return starts >= crashLoopStarts || (current?.confirmedMs === null && starts === 0)
}
