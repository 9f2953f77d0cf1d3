/**
 * Collects what the canary analysis needs besides its measurements: whether the node can roll back, how other
 * nodes fare, and which findings (regressions) the signers have accepted. A `widen` opens the next stage of a
 * rollout, and also answers a node's question about a finding.
 */
import { equal } from '../../../core/base/bytes.ts'
import { HOUR, SECOND } from '../../../core/base/units.ts'
import type { BlameSignal } from '../../../core/blame/analysis-rows.ts'
import { canRollBackRegression } from '../../../core/cutover/edges/analysis.ts'
import { planRules } from '../../../core/evidence/modes.ts'
import {
  acceptedFindingsOf,
  type FindingKind
} from '../../../core/records/authority/policy-extensions.ts'
import {
  acceptsErrorOutput,
  acceptsGuesses,
  type Control
} from '../../../core/records/authority/control.ts'
import type { ErrorWatch } from '../../../core/problems/observation.ts'
import {
  checkRollback,
  isFleetFailing,
  type RollbackCheck
} from '../../../core/rollout/analysis/checks/requests/failure-scopes.ts'
import {
  isCheckedRollback,
  runsReleaseCommand
} from '../../../core/records/authority/pace-extension.ts'
import { awaitsOldVersion } from '../../../core/rollout/analysis/attribution.ts'
import { isRollbackRelease } from '../../../core/rollout/plan/rollback-release.ts'
import type { Attempt } from '../../../core/rollout/analysis/driver.ts'
import type { AnalysisContext } from '../../../core/rollout/analysis/blame.ts'
import { widenedToAllMs } from '../../../core/trust/queries/release-permission.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import type { TrustState } from '../../../core/trust/state/trust-state.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'
import type { KnownStatus } from '../../../net/gossip/status/status-table.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodePorts } from '../dependencies.ts'
import { userTally } from '../../../core/rollout/analysis/sample.ts'
import { addTallies, noTally } from '../../../core/rollout/analysis/usual.ts'

interface Sources {
  readonly trustState: TrustState
  readonly nowMs: number
  readonly canRollBack: boolean
  readonly isCompleted?: boolean
  readonly isOutageFix?: boolean
  /** The last status of each member of the network. */
  readonly members: () => readonly Omit<KnownStatus, 'key'>[]
}

/** An older status may be that of a node which has left. */
const statusMaxAgeMs = HOUR
/** The age of a question lags by a window, and clocks differ. */
const toleranceMs = 20 * SECOND

const signalsOfKind: Readonly<Record<FindingKind, readonly BlameSignal[]>> = {
  'idle-worker': ['idle'],
  'failure-words': ['failure-words'],
  'error-output': ['error-lines', 'failure-words'],
  'dropped-connections': ['connections'],
  'resource-use': ['resources'],
  redirects: ['redirects']
}

export function analysisContext(attempt: Attempt, sources: Sources): AnalysisContext {
  const known = findStoredRelease(sources.trustState, fromZ32(attempt.release))
  const policy = known?.body.policy
  const rules = policy && planRules(policy)
  const kinds = [...acceptedFindingsOf(policy?.ext ?? []), ...acceptedByWiden(attempt, sources)]
  const widens = controlsOf(attempt, sources).filter(({ action }) => action === 'widen')
  return {
    canRollBack: sources.canRollBack,
    isCompleted: sources.isCompleted === true,
    isWidened: isWidened(sources.trustState, attempt.release, sources.isCompleted === true),
    isOutageFix: sources.isOutageFix === true,
    widenAgeMs: sources.nowMs - Math.max(...widens.map(({ head }) => head.issuedMs)),
    failsOnOldNodes: failsOnOldNodes(attempt, sources),
    accepted: kinds.flatMap((kind) => signalsOfKind[kind]),
    isAnswered: isAnswered(attempt, sources),
    isHotfix: rules?.isHotfix === true,
    isRollback: known !== null && isRollbackRelease(sources.trustState, known),
    hasReleaseCommand: policy !== undefined && runsReleaseCommand(policy)
  }
}

type Services = Pick<NodeDeps, 'authority' | 'gossip' | 'pool'>

export function fleetOf({
  authority,
  gossip,
  pool
}: Services): Pick<Sources, 'trustState'> & { readonly members: () => readonly KnownStatus[] } {
  const members = () =>
    (gossip.status?.table.list() ?? []).filter(({ key }) => pool.memberOf(key) !== null)
  return { trustState: authority.trustState, members }
}

interface CheckedNode {
  readonly services: Services & Pick<NodeDeps, 'canMigrateDown'>
  readonly ports: Pick<NodePorts, 'clock'>
  readonly executor: Pick<CutoverExecutor, 'state' | 'persisted'>
  readonly isCompleted: (release: string) => boolean
}

/** A regression never justifies losing writes, even if the release sets `lossOk`. */
export async function mayGoBack({ executor, services, ports }: CheckedNode): Promise<boolean> {
  const { pointer } = executor.state
  if (pointer === null || !canRollBackRegression(executor.state, ports.clock.wallMs())) return false
  return pointer.prev?.back === 'code' || (await services.canMigrateDown?.(pointer)) === true
}

/**
 * Null unless the node runs a checked rollback whose rollout is open. Null too if the nodes on the
 * replaced version fail as well, since waiting then protects nobody.
 */
export function rollbackCheckOf(
  attempt: Attempt | null,
  errors: ErrorWatch,
  { services, ports, executor, isCompleted }: CheckedNode
): RollbackCheck | null {
  const { ownUpgrade } = executor.persisted
  if (attempt === null || ownUpgrade?.release !== attempt.release) return null
  const { release, previous, analysis } = attempt
  const { trustState, members } = fleetOf(services)
  const policy = findStoredRelease(trustState, fromZ32(release))?.body.policy
  if (policy === undefined || !isCheckedRollback(policy)) return null
  if (release !== executor.state.pointer?.release || isCompleted(release)) return null
  const others = members().filter(
    ({ ageMs, report: { running } }) =>
      ageMs < statusMaxAgeMs && running && toZ32(running) === previous
  )
  const samples = errors.windows.flatMap((one) => (one.release === release ? one.sample : []))
  const { failed, requests } = samples.map(userTally).reduce(addTallies, noTally)
  const reports = others.map(({ report }) => report)
  if (isFleetFailing(reports, failed > 0 ? failed / requests : 1)) return null
  return checkRollback(analysis, samples, ports.clock.wallMs() - ownUpgrade.startedMs)
}

/** Whether no measurement of this node can widen the release's rollout any further. */
export function isWidened(trustState: TrustState, release: string, isCompleted: boolean): boolean {
  return isCompleted || widenedToAllMs(trustState, fromZ32(release)) > 0
}

function controlsOf({ release }: Attempt, { trustState }: Sources): readonly Control[] {
  const id = fromZ32(release)
  return trustState.controls.map(({ body }) => body).filter((body) => equal(body.release, id))
}

function acceptedByWiden(attempt: Attempt, sources: Sources): readonly FindingKind[] {
  if (controlsOf(attempt, sources).some(acceptsErrorOutput))
    return ['idle-worker', 'error-output', 'dropped-connections']
  return isAnswered(attempt, sources) ? ['idle-worker', 'failure-words'] : []
}

/** A `widen` from before any question only speeds the rollout up. */
function isAnswered(attempt: Attempt, sources: Sources): boolean {
  const { question } = attempt.analysis
  // A publisher that is older, or has not heard the question, does not mark its answer.
  const askedMs = question === null ? Infinity : sources.nowMs - question.ageMs
  return controlsOf(attempt, sources).some(
    (body) =>
      body.action === 'widen' &&
      (acceptsGuesses(body) || body.head.issuedMs >= askedMs - toleranceMs)
  )
}

/** Failures of an unproven version show no outage, so then the nodes on earlier versions count. */
function failsOnOldNodes({ release, previous, analysis }: Attempt, { members }: Sources): boolean {
  const isUnproven = analysis.replaced?.isProven === false
  if (analysis.state !== 'regressed' && !(isUnproven && awaitsOldVersion(analysis))) return false
  const isOld = (id: string): boolean =>
    isUnproven ? id !== previous && id !== release : id === previous
  const old = members().filter(
    ({ ageMs, report: { running } }) =>
      ageMs < statusMaxAgeMs && running !== null && isOld(toZ32(running))
  )
  const failing = old.filter(({ report }) => report.faults?.errors !== undefined)
  return 2 * failing.length > old.length
}
