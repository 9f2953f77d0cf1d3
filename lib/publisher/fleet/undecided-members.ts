/** Finds the members that have seen a release fail, and have yet to decide whose fault that is. */
import { MINUTE } from '../../core/base/units.ts'
import { suspendsPass } from '../../core/records/node-faults.ts'
import type { NodeRow } from './types.ts'

/** A node begins to test the old version within this time, if it suspects the release at all. */
const recentFailureMs = 3 * MINUTE

/** Any of them can still halt the rollout, even if it has completed without them. */
export function undecidedMembers(
  nodes: readonly NodeRow[],
  release: string,
  isRollback = false
): readonly NodeRow[] {
  return nodes.filter((node) => node.member && isDeciding(node, release, isRollback))
}

function isDeciding(node: NodeRow, release: string, isRollback: boolean): boolean {
  const { state, target, reason, rollout, faults = {} } = node
  if (state === 'offline' || state === 'unknown') return false
  const isTarget = target === release
  // After a failed rollback, the node has yet to learn whether any version works.
  if (state === 'failed' && isTarget && reason?.code !== 'TAKE_BACK_FAILED') return false
  // Its operator has ruled out a further attempt, so it would never decide.
  if (state === 'held' && node.release !== release) return false
  if (faults.unexplained?.release === release) return true
  const hasRegression = faults.regression !== undefined && (rollout?.release ?? target) === release
  // A node keeps a rollback whatever it measures, so it has nothing to decide about that.
  if (!isRollback && (hasRegression || suspendsPass(faults, release))) return true
  if (state === 'rolling-back' && node.release === release) return true
  const { app } = faults
  return node.release === release && app !== undefined && app.forMs + node.ageMs < recentFailureMs
}
