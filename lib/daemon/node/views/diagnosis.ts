/**
 * Adds a diagnosis to the faults in a node's status: whether the app works again, and whether a release is to
 * blame. "The analysis" is the canary analysis, which compares the new version's requests with the old one's.
 */
import { isBlamed } from '../../../core/cutover/edges/failed-rollback.ts'
import { quarantineKind } from '../../../core/cutover/failure-reasons.ts'
import { isQuarantined } from '../../../core/cutover/quarantine.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { versionHealth } from '../../../core/cutover/version-health.ts'
import type { RiseView } from '../../../core/problems/observation.ts'
import type { Diagnosis } from '../../../core/records/diagnosis.ts'
import type { NodeFaults } from '../../../core/records/node-faults.ts'
import { isRegressionOpen } from '../../../core/rollout/analysis/types.ts'
import type { StatusView } from './views.ts'

/** What the node's requests show. */
export type Measured = RiseView & Pick<Diagnosis, 'compared'>

/** In these states, the analysis takes the serving version for affected, or has yet to find out. */
const affectedStates = new Set(['regressed', 'verifying', 'outage'])
const failedMeasures = new Set(['failed', 'unanswered'])

export function diagnose(
  state: CutoverState,
  status: StatusView & { readonly faults: NodeFaults },
  measured: Measured & Pick<Diagnosis, 'shared'>
): Pick<NodeFaults, 'diagnosis'> {
  const { shared, risenRoute } = measured
  const { faults, rollout, running, next } = status
  const isCurrent = [rollout, running, next].some(
    (one) => one?.release.slice(0, 8) === measured.compared?.release
  )
  const compared = isCurrent ? measured.compared : null
  const isUnblamed = isUnblamedFailure(state, status)
  const hasFault =
    [faults.errors, faults.regression, faults.finding, shared, compared].some(Boolean) ||
    state.op?.state === 'stuck' ||
    isUnblamed
  if (!hasFault) return {}
  const isInDoubt = compared?.isInDoubt === true
  const worksAgain = runsWell(state, faults) && !hasSymptom(status, measured, isInDoubt)
  return { diagnosis: { worksAgain, isUnblamed, shared, risenRoute, compared } }
}

function runsWell(state: CutoverState, { processes = [] }: NodeFaults): boolean {
  // While a rollback fails, the version that it was to replace can keep the traffic.
  const slot = state.routed ?? state.live
  const { status, isServing } = versionHealth(state, slot)
  const { finding } = state.slots[slot] ?? {}
  if (!isServing || finding === undefined) return status === 'working'
  // A finding about crashes outlasts the last crash by minutes.
  if (finding.status === 'starting') return finding.isQuiet === true
  return processes.some((one) => one.name === finding.process && one.state === 'unstable')
}

/** `compared` belongs to the analysis, which goes on even if another release has replaced its own. */
function hasSymptom(
  { faults, analysis, running }: StatusView & { readonly faults: NodeFaults },
  { lastRise, compared }: Measured,
  isInDoubt: boolean
): boolean {
  const isCrashing = faults.processes?.some(({ state }) =>
    ['crashing', 'unhealthy'].includes(state)
  )
  if (isCrashing === true || faults.app !== undefined) return true
  const isKept = analysis?.state === 'failed' && analysis.release === running?.release
  const hasFinding = isKept || isInDoubt || affectedStates.has(analysis?.state ?? '')
  const hasRecovered = lastRise === 'ended'
  const hasFailed = lastRise === 'failing' || lastRise === 'unconfirmed'
  if (!hasFinding) return hasFailed || (faults.errors !== undefined && !hasRecovered)
  // Only the analysis sees the end of slowness or of failing jobs.
  return !(hasRecovered && failedMeasures.has(compared?.route?.measure ?? ''))
}

/** Whether the node cannot leave a release, against which it has found nothing. */
function isUnblamedFailure({ op }: CutoverState, { undo }: StatusView): boolean {
  if (op?.state !== 'stuck') return undo?.atMs === null && undo.why === 'aborted'
  if (op.from === null || op.reason === null || op.reason === 'halted') return false
  return !isBlamed(op) || op.reason === 'operator' || quarantineKind(op.reason) !== 'own'
}

/** Whether the node is still to judge the release: it has left it without blame, or tries it again. */
export function awaitsVerdict(state: CutoverState, status: StatusView, release: string): boolean {
  const { op, pointer } = state
  const { analysis, rollout } = status
  if (isQuarantined(state, release, 'own') || isQuarantined(state, release, 'fleet')) return false
  if (rollout?.release !== release || rollout.aborted === true) return false
  const own = analysis?.release === release ? analysis : null
  if (op?.release === release && op.reason === 'operator') return false
  if (pointer?.release !== release || op?.state === 'stuck' || op?.state === 'back') return true
  if (own?.state === 'failed') return false
  if (own !== null && (own.state === 'measuring' || isRegressionOpen(own))) return true
  return op?.release === release
}
