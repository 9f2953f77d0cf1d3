/** Decides what an observer can truthfully say about a rollout. */
import { listFirst, pluralize } from '../../core/base/format-text.ts'
import { noPeerText } from '../../net/gossip/discovery/no-peers.ts'
import { isTestedByPeers } from '../../core/problems/check-problem.ts'
import { blamesTarget } from '../../core/problems/facts.ts'
import { graceMs } from '../../core/problems/facts.ts'
import { presentOutage } from '../../core/problems/outlook-facts.ts'
import { hasRecovered } from '../../core/problems/observation.ts'
import type { Problem } from '../../core/problems/types.ts'
import type { ApprovalsView } from '../../core/rollout/approval/summary.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { Phase } from '../../core/rollout/state/memory.ts'
import { listNodes } from '../../core/rollout/state/node-names.ts'
import { describeReason } from '../../core/records/describe-reason.ts'
import { analysisCodes } from '../../core/records/status-report.ts'
import { describeRates } from './node-rows.ts'
import { awaitsPlannedSwitch, describePlannedWait } from './planned-switch.ts'
import { countGroups } from '../members/count-groups.ts'
import { undecidedMembers } from './undecided-members.ts'
import type { Clause, NodeList, NodeRow, RolloutSummary } from './types.ts'
import { describeWait, describeWaits } from '../../core/rollout/state/wait-text.ts'
import { waitOfKind } from '../../core/rollout/state/wait.ts'

/**
 * `installing` and `failed` apply to first installs, which have no stages. A `failing`
 * rollout has failures and no success, but is not halted yet.
 */
export type RolloutState =
  | Phase
  | 'unknown'
  | 'aborted'
  | 'rejected'
  | 'installing'
  | 'failed'
  | 'failing'
  | 'no rollout'

export interface ObservedRollout {
  readonly release: string
  readonly label: string
  readonly isFirst: boolean
  readonly peers: number
  readonly isRefused?: true | undefined
  /** The labels of other releases with its number. */
  readonly rivals?: readonly string[]
  /** The result according to statements and evidence. */
  readonly outcome: 'aborted' | 'halted' | 'completed' | 'rejected' | null
  readonly view: RolloutView
  /** Whether a pause, a brake or a missing approval keeps nodes from starting it. */
  readonly isSuspended?: boolean
  readonly shadows: ApprovalsView['shadows']
  /** Enrolled nodes, and the keys of those that withdrew. Absent before the first sync. */
  readonly canaries?:
    | { readonly count: number; readonly withdrawn: ReadonlySet<string> }
    | undefined
  /** The keys of the canaries that have yet to report a result. */
  readonly pending?: ReadonlySet<string>
  /** The keys of those that count their requests anew. */
  readonly recounted?: ReadonlySet<string>
  /** The channel's nodes. */
  readonly nodes: readonly NodeRow[]
  /** How many nodes each one stands for; above 1 in a sample. */
  readonly scale: number
  /** The channel's problems. They change what is said, but never the state. */
  readonly problems?: readonly Problem[]
}

const namedMax = 3

/** The number of nodes on which the release is in trouble, and the names of those that left it. */
export function troubleWith({ problems = [], release }: ObservedRollout) {
  const own = problems.filter(
    (problem) =>
      problem.release === release &&
      !['behind', 'resources', 'outage', 'doubt'].includes(problem.kind)
  )
  return {
    troubled: new Set(own.map(({ node }) => node?.key)).size,
    rolledBack: own.flatMap(({ kind, node }) => (kind === 'regression' && node ? [node.name] : []))
  }
}

function hasOutage({ problems = [], release }: ObservedRollout): boolean {
  return presentOutage({ problems, release }) !== undefined
}

/** A failure that may be an outage, or a fault of the machine, is not the release's. */
export function isBlamed(rollout: ObservedRollout): boolean {
  const { outcome, view, release } = rollout
  if (outcome === 'halted' || view.phase === 'halted') return true
  const isCertain = (node: NodeRow): boolean =>
    blamesTarget(node) && node.faults?.unexplained?.release !== release
  return !hasOutage(rollout) && failedNodes(rollout).some(isCertain)
}

/** Why an open rollout is behind, if that says more than its state. */
export function delayOf(
  rollout: ObservedRollout,
  state: RolloutState
): NonNullable<RolloutSummary['delay']> | null {
  if (!['filling', 'baking', 'hold', 'failing'].includes(state) || rollout.isSuspended) return null
  if (state !== 'failing' && awaitsPlannedSwitch(rollout)) return 'planned'
  if (hasOutage(rollout)) return 'outage'
  const { problems = [], release } = rollout
  const hasLeft = state === 'failing' || troubleWith(rollout).rolledBack.length > 0
  const doesHarm = problems.some((one) => one.release === release && one.severity === 'critical')
  // A failure that only the evidence shows may be final.
  const isOpen = problems.some((one) => one.release === release) || isTriedAgain(rollout)
  return hasLeft && isOpen && !doesHarm && !failedNodes(rollout).some(blamesTarget)
    ? 'retrying'
    : null
}

function isTriedAgain({ nodes, release }: ObservedRollout): boolean {
  return nodes.some((node) => node.release === release && node.state === 'trial')
}

/** The number of nodes, and of those that last reported running the release. */
export function adoption({ nodes, release, scale }: ObservedRollout) {
  const running = nodes.filter((node) => node.release === release).length
  return { nodes: Math.round(nodes.length * scale), running: Math.round(running * scale) }
}

/** Nodes that `adoption` counts as running a release, although they do not answer or have no working app. */
export type NotServing = Pick<RolloutSummary, 'offline' | 'down'>

export function countNotServing({ nodes, release, scale }: ObservedRollout): NotServing {
  const count = (test: (node: NodeRow) => boolean): number =>
    Math.round(nodes.filter((node) => node.release === release && test(node)).length * scale)
  const [offline, down] = [count(({ state }) => state === 'offline'), count(lacksApp)]
  return { ...(offline > 0 && { offline }), ...(down > 0 && { down }) }
}

/** An app may be away for a moment, as in a handover. */
export function lacksApp({ state, faults: { app } = {} }: NodeRow): boolean {
  return state === 'down' || app?.health === 'failing' || (app?.forMs ?? 0) >= graceMs
}

export function describeShare(running: number, nodes: number, others: NotServing = {}): string {
  const { offline = 0, down = 0 } = others
  const notes = [
    ...(offline === 0 ? [] : [`on ${offline} offline, when last seen`]),
    ...(down === 0 ? [] : [`installed on ${down} without a working app`])
  ]
  const rest = notes.length === 0 ? '' : ` (and ${notes.join(', and ')})`
  return `${running - offline - down} of ${pluralize(nodes, 'node')}${rest}`
}

/** Anyone can report without an invite, so such nodes count only in a fleet without members. */
export function countedNodes(nodes: readonly NodeRow[]): readonly NodeRow[] {
  const members = nodes.filter(({ member }) => member)
  return members.length > 0 ? members : nodes
}

/** Being offline is normal for a program on a user's machine, so its last report stands. */
export function asLastReported(node: NodeRow): NodeRow {
  const { kind, state, lastState } = node
  return kind === 'library' && state === 'offline' && lastState
    ? { ...node, state: lastState }
    : node
}

/** Members are sampled last, so they are complete in a list that also has other nodes. */
export function sampleScale({ sample, total, nodes }: NodeList): number {
  const isSampled = sample && nodes.length > 0 && countedNodes(nodes).length === nodes.length
  return isSampled ? total / nodes.length : 1
}

export function failedNodes({ nodes, release }: ObservedRollout): readonly NodeRow[] {
  return nodes.filter(({ state, target }) => state === 'failed' && target === release)
}

export function rolloutState(rollout: ObservedRollout): RolloutState {
  const state = reportedState(rollout)
  if (isBlocked(rollout) && state !== 'completed' && state !== 'unknown') return 'stalled'
  if (state === 'stalled' && awaitsPlannedSwitch(rollout)) return 'hold'
  if (state !== 'filling' && state !== 'baking') return state
  const { view, release, isSuspended = false } = rollout
  const failed = failedNodes(rollout)
  const hasFailed =
    failed.length === 0 ? view.failures > 0 : failed.some((node) => !isUnable(node, release))
  if (hasFailed && view.good === 0) return 'failing'
  return isSuspended || (state === 'filling' && heldNodes(rollout).length > 0) ? 'hold' : state
}

/** Completes "waits for", if too many members are unavailable for another one to take the release. */
export function awaitedMembers({ nodes, release, scale }: ObservedRollout): string | null {
  const blocked = (scale > 1 ? [] : countGroups(nodes)).find(
    ({ awaited, available }) =>
      awaited !== null && available.some((node) => node.release !== release)
  )
  return blocked?.awaited ?? null
}

function isBlocked({ rivals = [], outcome }: ObservedRollout): boolean {
  return rivals.length > 0 && outcome === null
}

/** Conditions of a node that end at no planned time. */
const openEndedConditions = new Set(['window', 'space', 'era', 'barrier', 'busy'])

const isHeld = ({ state, reason }: NodeRow): boolean =>
  state === 'held' || (state === 'waiting' && openEndedConditions.has(reason?.code ?? ''))

/**
 * The nodes that the rollout still needs, if none of them can start and no other is being tested.
 */
function heldNodes({ nodes, release, view }: ObservedRollout): readonly NodeRow[] {
  const others = nodes.filter((node) => node.release !== release && node.state !== 'offline')
  const isTesting = view.canaries > view.good + view.failures
  return !isTesting && others.every(isHeld) ? others : []
}

function reportedState(rollout: ObservedRollout): RolloutState {
  const { outcome, view, release } = rollout
  if (outcome === 'aborted') return outcome
  if (rollout.peers === 0) return 'unknown'
  const online = rollout.nodes.filter(({ state }) => state !== 'offline')
  if (rollout.isFirst && outcome !== 'halted') return firstInstallState(rollout, online)
  if (outcome !== null) return outcome
  if (online.length === 0 && rollout.nodes.length > 0) return 'unknown'
  if (isInstalledOutsidePlan(rollout, online)) return 'completed'
  if (rollout.canaries?.count === 0 && isStuckEverywhere(rollout, online)) return 'failed'
  const isStalled = (node: NodeRow): boolean =>
    node.rollout?.release === release && node.rollout.phase === 'stalled'
  // A repaired node continues before its next report shows that.
  // So does a node that may not stop its app yet, and has only left its turn to others.
  const hasResumed = online.some(
    (node) => (isInstalling(node, release) || isWaitingToStop(node, release)) && !isStalled(node)
  )
  if (hasResumed) return view.phase === 'stalled' || view.phase === 'none' ? 'filling' : view.phase
  // A stall is a timeout, which an observer that joined late has not waited for.
  if (2 * online.filter(isStalled).length > online.length) return 'stalled'
  if (view.phase === 'none') return 'no rollout'
  if (view.phase === 'pending-halt' || view.phase === 'halted') return view.phase
  return lacksMembers(rollout) || blockingNodes(rollout).length > 0 ? 'stalled' : view.phase
}

/**
 * After first installs everywhere, or in a channel without members, no node is left to report. A
 * member that had withdrawn still will, and so will a daemon that follows the rollout.
 */
function isInstalledOutsidePlan(
  { canaries, release }: ObservedRollout,
  online: readonly NodeRow[]
): boolean {
  if (canaries?.count !== 0 || online.length === 0) return false
  const willReport = ({ key, kind, member, rollout }: NodeRow): boolean =>
    canaries.withdrawn.has(key) ||
    (member && kind !== 'library' && rollout?.release === release && rollout.phase !== 'completed')
  return online.every(
    (node) => node.release === release && node.state === 'running' && !willReport(node)
  )
}

/** A first install that fails its trial stays installed, since there is nothing to return to. */
function isStuckEverywhere({ release }: ObservedRollout, nodes: readonly NodeRow[]): boolean {
  const isStuck = (node: NodeRow): boolean =>
    node.release === release && node.reason?.code === 'TAKE_BACK_FAILED'
  return nodes.some(isStuck) && nodes.every((node) => isStuck(node) || node.release === null)
}

function isWaitingToStop({ target, faults }: NodeRow, release: string): boolean {
  return target === release && faults?.waiting !== undefined
}

function isInstalling({ state, target }: NodeRow, release: string): boolean {
  return target === release && ['upgrading', 'trial'].includes(state)
}

/** A node known only from the census may have been revoked and replaced since. */
function lacksMembers({ isFirst, nodes }: ObservedRollout): boolean {
  const hasReports = nodes.some(({ state }) => state !== 'unknown')
  return !isFirst && hasReports && !nodes.some(({ member }) => member)
}

/** Conditions that neither time nor the node's turn will change. */
const lastingConditions = new Set(['platform', 'requirements', 'dead-end', 'policy', 'selector'])

function isUnable({ state, target, reason }: NodeRow, release: string): boolean {
  if (target !== release) return false
  // A node that the selector excludes has nothing to wait for.
  if (state === 'running') return true
  if (state === 'failed') return reason?.kind === 'host-fault'
  return state === 'waiting' && lastingConditions.has(reason?.code ?? '')
}

/**
 * The nodes that cannot run the release, if the rollout needs one of them. Evidence does not show
 * that for later stages, a first release, or nodes that are too old to withdraw.
 */
function blockingNodes(rollout: ObservedRollout): readonly NodeRow[] {
  const { release, view, isFirst, canaries } = rollout
  const online = rollout.nodes.filter(({ state }) => state !== 'offline')
  const others = online.filter((node) => node.release !== release)
  const hasRun = others.length < online.length
  if (hasRun && !view.small && !isFirst) return []
  const needed = hasRun
    ? others.filter(({ key, state }) => state !== 'held' && !canaries?.withdrawn.has(key))
    : others
  return needed.every((node) => isUnable(node, release)) ? needed : []
}

function firstInstallState(rollout: ObservedRollout, online: readonly NodeRow[]): RolloutState {
  if (online.length === 0) return rollout.nodes.length === 0 ? 'waiting' : 'unknown'
  const installed = online.filter(({ release }) => release === rollout.release)
  if (installed.length === 0 && failedNodes(rollout).length > 0) return 'failed'
  if (isStuckEverywhere(rollout, installed)) return 'failed'
  // A node without status shows its install only in the next census.
  const expected = online.filter(
    ({ state, reason }) => state !== 'held' && state !== 'unknown' && reason?.code !== 'selector'
  )
  if (installed.length > 0 && expected.every(({ release }) => release === rollout.release))
    return 'completed'
  const isStalled = failedNodes(rollout).length === 0 && blockingNodes(rollout).length > 0
  return isStalled ? 'stalled' : 'installing'
}

/** The evidence behind a halt. */
export function haltEvidence(view: RolloutView, shadows: ApprovalsView['shadows']): string {
  const baseline = view.small ? '' : ` against ${pluralize(view.controls, 'baseline node')}`
  const nodes = pluralize(view.canaries, 'canary', 'canaries') + baseline
  if (view.failures > 0) return `${pluralize(view.failures, 'failure')} in ${nodes}`
  if (shadows !== null && shadows.failed > 0) return pluralize(shadows.failed, 'failed shadow run')
  const lost = waitOfKind(view.waits, 'lost')
  if (lost !== undefined)
    return `${lost.nodes.count} canaries stopped answering after they installed it`
  if (view.canaries > 0 && !view.small) return `worse metrics in ${nodes}`
  if (view.canaries > 1 && view.good === 0) return `no result from ${nodes}`
  return 'its reports have not been received'
}

/** The verdict and its reasons. They quote nodes, so escape them for a terminal. */
export function summarizeRollout(rollout: ObservedRollout, state: RolloutState): readonly Clause[] {
  const { label, nodes, view, scale } = rollout
  const { running, nodes: total } = adoption(rollout)
  const isDown = isDownEverywhere(rollout)
  const notServing = { ...countNotServing(rollout), ...(isDown && { down: 0 }) }
  const share = `${scale > 1 ? 'about ' : ''}${describeShare(running, total, notServing)}`
  const runs = isDown ? 'is installed, but not healthy,' : 'runs'
  const remaining =
    running === 0 ? null : `it ${isDown ? 'is still installed' : 'still runs'} on ${share}`
  const failure = describeFailures(rollout)
  const caveats = describeCaveats(rollout)
  if (state === 'unknown') {
    return verdict(
      `The state of ${label} is unknown: ${rollout.peers === 0 ? noPeerText(rollout.isRefused) : 'no node answered'}`
    )
  }
  if (state === 'aborted') return verdict(`${label} was aborted by its signers`, remaining)
  if (state === 'halted') {
    const cause =
      failure === null ? `(${haltEvidence(view, rollout.shadows)})` : `after it ${failure}`
    return verdict(`${label} was halted ${cause}`, remaining)
  }
  if (state === 'completed' && running === 0 && total > 0)
    return verdict(`${label} has completed, but no node runs it now`)
  if (state === 'completed')
    return verdict(
      `${label} is complete and ${runs} on ${share}`,
      ...caveats,
      describeUndecided(rollout)
    )
  if (isBlocked(rollout)) {
    const others = rollout.rivals?.join(' and ') ?? ''
    return verdict(
      `${label} has the same number as ${others}, so nodes wait for a new release`,
      remaining
    )
  }
  if (state === 'failed') return verdict(`${label} ${failure ?? 'failed'}`)
  if (nodes.length === 0) return verdict(`${label} is published, but no node has reported yet`)
  if (state === 'rejected')
    return verdict(
      `${label} was rejected: ${describeWaits(view.waits)[0] ?? 'it lost its vote'}`,
      remaining
    )
  if (lacksMembers(rollout)) {
    return verdict(`${label} cannot advance because no member can report: nodes need an invite`)
  }
  const delay = delayOf(rollout, state)
  if (delay === 'outage')
    return verdict(`${label} waits for an outage to end, and ${runs} on ${share}`)
  if (delay === 'planned') {
    const text = `${label} waits for its planned switch, and ${runs} on ${share}`
    return verdict(text, describePlannedWait(rollout))
  }
  const activity = delay === 'retrying' && !isTriedAgain(rollout) ? 'undecided' : (delay ?? state)
  return [
    ...verdict(`${label} ${activities[activity]} and ${runs} on ${share}`),
    ...delayClauses(rollout, state, failure),
    ...clauses('note', ...caveats)
  ]
}

function clauses(kind: Clause['kind'], ...texts: readonly (string | null)[]): readonly Clause[] {
  return texts.flatMap((text) => (text ? { kind, text } : []))
}

function verdict(text: string, ...notes: readonly (string | null)[]): readonly Clause[] {
  return [{ kind: 'verdict', text }, ...clauses('note', ...notes)]
}

/** What an open rollout waits for. A node that has failed, or cannot run the release, says the most. */
function delayClauses(
  rollout: ObservedRollout,
  state: RolloutState,
  failure: string | null
): readonly Clause[] {
  const { waits, next } = rollout.view
  const cause =
    failure === null ? describeNodes('it cannot run on', blockingNodes(rollout)) : `it ${failure}`
  if (cause !== null) return clauses('note', cause)
  const own = clauses('note', describeWaits(waits).join('; '))
  if (own.length > 0 && (rollout.isSuspended === true || state === 'failing')) return own
  const held = state === 'hold' ? describeNodes('it waits for', heldNodes(rollout)) : null
  const members = awaitedMembers(rollout)
  const limited = members && `under handover.maxUnavailable, it waits for ${members}`
  const retry = state === 'pending-halt' ? null : describeRetry(rollout)
  const obstacle = held ?? retry ?? limited
  const awaitedNodes = next?.kind === 'nodes' ? next : undefined
  // Nodes that had withdrawn go on before their reports show that.
  if (state === 'filling' && rollout.view.phase === 'stalled' && awaitedNodes?.action === 'recover')
    return clauses('note', obstacle)
  if (obstacle !== null || awaitedNodes === undefined)
    return [...own, ...clauses('note', obstacle ?? (next && describeWait(next)))]
  const isTurn = awaitedNodes.action === 'upgrade' || awaitedNodes.action === 'report'
  const text = describeWait(awaitedNodes, (nodes) => listNodes(nodes, namedMax))
  return [...own, ...clauses(isTurn ? 'awaited' : 'note', text)]
}

function isDownEverywhere({ nodes, release }: ObservedRollout): boolean {
  const installed = nodes.filter((node) => node.release === release)
  return (
    installed.length > 0 &&
    installed.every(({ state, faults }) => state === 'down' || faults?.app !== undefined)
  )
}

const activities = {
  waiting: 'has not started',
  shadow: 'is being tested in shadow runs',
  filling: 'is rolling out',
  baking: 'is under observation',
  installing: 'is being installed',
  hold: 'is blocked',
  failing: 'is failing',
  retrying: 'is being tried again',
  undecided: 'has no verdict yet',
  'pending-halt': 'is about to be halted',
  stalled: 'has stalled',
  ended: 'was replaced',
  'no rollout': 'is not being rolled out'
} as const

function describeUndecided({ isFirst, nodes, release }: ObservedRollout): string | null {
  const names = isFirst ? [] : undecidedMembers(nodes, release).map(({ name }) => name)
  if (names.length === 0) return null
  return `whether it has failed on ${listFirst(names, namedMax)} is not decided yet`
}

function describeRetry(rollout: ObservedRollout): string | null {
  const { rolledBack } = troubleWith(rollout)
  return rolledBack.length === 0 ? null : `it did not pass on ${listFirst(rolledBack, namedMax)}`
}

/** The nodes that run the release without a clean measurement. */
function describeCaveats({ nodes, release, view }: ObservedRollout): readonly (string | null)[] {
  const describe = (code: string): string | null => {
    const affected = nodes.filter((node) => node.release === release && node.reason?.code === code)
    const [first] = affected
    // The rollout's own reasons quote such a hold.
    if (!first?.reason || (code === analysisCodes.hold && waitOfKind(view.waits, 'finding')))
      return null
    const more = affected.length === 1 ? '' : ` and ${pluralize(affected.length - 1, 'other node')}`
    return `on ${first.name}${more}, ${first.reason.text}`
  }
  const upgraded = nodes.filter((node) => node.release === release)
  const isUntested =
    upgraded.some(({ faults }) => faults?.peerTest !== undefined) && !upgraded.some(isTestedByPeers)
  const codes = [analysisCodes.hold, analysisCodes.unmeasured, analysisCodes.gaps]
  return [isUntested ? 'no peer has tested it' : null, ...codes.map(describe)]
}

function describeFailures(rollout: ObservedRollout): string | null {
  const failed = failedNodes(rollout)
  const blaming = failed.filter(blamesTarget)
  const [first, ...others] =
    blaming.length > 0
      ? blaming
      : failed.toSorted((a, b) => Number(isWorkingAgain(a)) - Number(isWorkingAgain(b)))
  if (first === undefined) return null
  const more = others.length === 0 ? '' : ` and ${pluralize(others.length, 'other node')}`
  if (failed.every(isWorkingAgain)) return `${failureLead(first)} ${first.name}${more}`
  const cause = first.reason === null ? '' : `: ${describeReason(first.reason)}`
  // A version without a single success has no figures that explain its failure.
  const isUnserved = first.rates?.new.p95Ms === null && first.rates.new.errors === 0
  const rates = first.rates === null || isUnserved ? '' : `; ${describeRates(first.rates)}`
  return `${failureLead(first)} ${first.name}${more}${cause}${rates}`
}

function isWorkingAgain(node: NodeRow): boolean {
  return node.reason?.code === 'TAKE_BACK_FAILED' && hasRecovered(node)
}

/** Follows the name of a release, and precedes that of a node whose state is `failed`. */
export function failureLead(node: NodeRow): string {
  if (blamesTarget(node)) return 'failed on'
  if (isWorkingAgain(node)) return 'is not blamed, and the app works again on'
  return node.reason?.kind === 'host-fault' ? 'cannot run on' : 'is not blamed, but is stuck on'
}

function describeNodes(lead: string, nodes: readonly NodeRow[]): string | null {
  const first = nodes.find(({ reason }) => reason !== null) ?? nodes[0]
  if (first === undefined) return null
  const more = nodes.length === 1 ? '' : ` and ${pluralize(nodes.length - 1, 'other node')}`
  const cause = first.reason === null ? '' : `: ${describeReason(first.reason)}`
  return `${lead} ${first.name}${more}${cause}`
}
