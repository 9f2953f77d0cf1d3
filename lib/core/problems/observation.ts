/** Dates what a node has seen of its app, and reads those dates. */
import type { NodeFaults } from '../records/node-faults.ts'
import type { Observation } from '../records/observation.ts'
import type { FailureTrail } from './failure-trail.ts'
import type { Period, RiseView } from './rise-details.ts'

interface Seen extends Pick<RiseView, 'lastRise' | 'failed' | 'worked'> {
  readonly trail: FailureTrail
  /** Since when the main process passes its probe; null while it does not. */
  readonly servingSinceMs: number | null
  readonly faults: NodeFaults
  /** The analysis has found the app affected, but before the daemon started. */
  readonly isFindingStored: boolean
}

/** `nowMs` is on the clock of the periods. */
export function observe(seen: Seen, nowMs: number): Omit<Observation, 'runningMs' | 'variablesMs'> {
  const { trail, faults, lastRise, failed, worked, servingSinceMs, isFindingStored } = seen
  const { workingSinceMs, failingSinceMs } = trail
  const dated = (result: string, { firstMs, lastMs }: Period) => ({
    result,
    forMs: Math.max(0, Math.round(nowMs - firstMs)),
    ageMs: Math.max(0, Math.round(nowMs - lastMs))
  })
  const since = (firstMs: number): Period => ({ firstMs, lastMs: nowMs })
  const firstMs = Math.min(failingSinceMs ?? nowMs, failed?.firstMs ?? nowMs)
  const isOpen = servingSinceMs !== null && faults.errors !== undefined && lastRise !== 'ended'
  // Requests that failed before the probe passed again say nothing about the present.
  const isConfirmed = isOpen && lastRise === 'failing' && failed && failed.lastMs >= servingSinceMs
  if (isOpen && !isConfirmed) return dated('unconfirmed', since(firstMs))
  if (workingSinceMs === null && failingSinceMs !== null) return dated('fails', since(firstMs))
  if (isConfirmed) return dated('fails', failed)
  if (isFindingStored && lastRise !== 'failing' && !worksAgain({ faults }))
    return dated('unconfirmed', since(firstMs))
  if (workingSinceMs === null) return dated('unknown', since(nowMs))
  return worked === null
    ? dated('passes', since(workingSinceMs))
    : dated('works', { ...worked, firstMs: Math.max(worked.firstMs, workingSinceMs) })
}

interface Observed {
  readonly faults?: NodeFaults | undefined
  readonly observation?: Observation | undefined
}

/** Whether the node's app works now, whatever its other faults say of the last minutes. */
export function worksAgain({ faults }: Observed): boolean {
  return faults?.diagnosis?.worksAgain === true
}

/** Whether the node's faults are about the past, or may be. */
export function mayBeOver(node: Observed): boolean {
  const { result } = node.observation ?? {}
  // Requests show the end of an outage at once, and a comparison of error output up to two minutes later.
  const haveRequestsRecovered = node.faults?.errors !== undefined && result === 'works'
  return worksAgain(node) || haveRequestsRecovered || result === 'unconfirmed'
}

/** Whether a rollback has failed without blame on the release, and the app has worked since. */
export function hasRecovered(node: Observed): boolean {
  // Requests succeed long before the analysis has compared the app again.
  const works = worksAgain(node) || node.observation?.result === 'works'
  return works && node.faults?.diagnosis?.isUnblamed === true
}

export const recoveredText = 'the app works again after an attempt to roll back'
