/**
 * Derives the one state that the publisher shows for a rollout. The plan's phase (`view`) follows from signed
 * evidence alone, so it is corrected by the nodes' status reports: all may be offline, unable to run the
 * release, or waiting for their operators. The state `hold` is shown as "blocked".
 */
import { pluralize } from '../../core/base/format-text.ts'
import { MINUTE } from '../../core/base/units.ts'
import { blamesTarget, graceMs } from '../../core/problems/facts.ts'
import { lacksCondition, presentOutage } from '../../core/problems/outlook-waits.ts'
import type { Problem } from '../../core/problems/problem.ts'
import { suspendsPass } from '../../core/records/node-faults.ts'
import { isFailedTest } from '../../core/records/status-reason.ts'
import type { ApprovalsView } from '../../core/rollout/approval/summary.ts'
import type { RolloutView } from '../../core/rollout/state/decision.ts'
import type { Phase } from '../../core/rollout/state/memory.ts'
import { waitOfKind } from '../../core/rollout/state/wait.ts'
import { countGroups } from '../members/count-groups.ts'
import type { NodeList, NodeRow, RolloutSummary } from './types.ts'

/** Whether only the nodes' hooks delay the rollout, on purpose, as for a switch at a block height. */
function awaitsPlannedSwitch(rollout: ObservedRollout): boolean {
  const { release, outcome, view, rivals = [], isSuspended = false } = rollout
  const hasFailed = view.failures > 0 || view.phase === 'hold' || view.phase === 'pending-halt'
  if (outcome !== null || isSuspended || hasFailed || rivals.length > 0) return false
  const online = rollout.nodes.filter(({ state }) => state !== 'offline')
  const others = online.filter((node) => node.release !== release)
  const all = rollout.nodes.filter(({ faults }) => faults?.plannedSwitch?.release === release)
  const planned = all.filter(({ faults }) => faults?.plannedSwitch?.state !== 'started').length
  const seemsStalled =
    view.phase === 'stalled' || all.some((node) => node.rollout?.phase === 'stalled')
  if (planned < all.length && seemsStalled) return true
  if (others.length === online.length) return planned > 0
  return planned > 0 && planned === others.length && view.canaries <= view.good
}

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
  readonly isRollback?: boolean
  readonly peers: number
  readonly isRefused?: true | undefined
  /** The labels of other releases with its number. */
  readonly rivals?: readonly string[]
  /** The result according to statements and evidence. */
  readonly outcome: 'aborted' | 'halted' | 'completed' | 'rejected' | null
  /** The reason that the signers gave for an abort. */
  readonly abortReason?: string | undefined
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
  /** The channel's nodes. */
  readonly nodes: readonly NodeRow[]
  /** How many nodes each one stands for; above 1 in a sample. */
  readonly scale: number
  /** The channel's problems. They change what is said, but never the state. */
  readonly problems?: readonly Problem[]
}

/** The problems that speak against the release itself, and not against its surroundings. */
export function troubleWith({ problems = [], release }: ObservedRollout): readonly Problem[] {
  return problems.filter(
    (problem) =>
      problem.release === release &&
      !['behind', 'resources', 'egress', 'outage', 'doubt'].includes(problem.kind)
  )
}

/** A failure that may be an outage, or a fault of the machine, is not the release's. */
export function isBlamed(rollout: ObservedRollout): boolean {
  const { outcome, view, release, problems = [] } = rollout
  if (outcome === 'halted' || view.phase === 'halted') return true
  const isCertain = (node: NodeRow): boolean =>
    blamesTarget(node) && node.faults?.unexplained?.release !== release
  return presentOutage({ problems, release }) === undefined && failedNodes(rollout).some(isCertain)
}

export function isAdvancing(
  { isSuspended = false }: ObservedRollout,
  state: RolloutState
): boolean {
  return ['filling', 'baking', 'hold', 'failing'].includes(state) && !isSuspended
}

export function isPlanned(rollout: ObservedRollout, state: RolloutState): boolean {
  return isAdvancing(rollout, state) && state !== 'failing' && awaitsPlannedSwitch(rollout)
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
  const [offline, down] = [count(({ state }) => state === 'offline'), count(isAppDown)]
  return { ...(offline > 0 && { offline }), ...(down > 0 && { down }) }
}

/** Whether the app is down. An app that is only starting counts as down after `graceMs`. */
export function isAppDown(node: NodeRow): boolean {
  return lacksApp(node) || (node.faults?.app?.health ?? 'starting') !== 'starting'
}

/** An app may be away for a moment, as in a handover. */
export function lacksApp({ state, faults: { app } = {} }: NodeRow): boolean {
  return state === 'down' || app?.health === 'failing' || (app?.forMs ?? 0) >= graceMs
}

/** Completes "on". It counts the nodes that serve the release, and names the others apart. */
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

/**
 * The nodes that answer. A halt outlasts the node that has caused it, so that node's last report
 * stands too, as the cause.
 */
export function reportingNodes({ nodes, release, outcome }: ObservedRollout): readonly NodeRow[] {
  return nodes.flatMap((node) => {
    if (node.state !== 'offline') return node.state === 'unknown' ? [] : node
    const last = { ...node, state: node.lastState ?? '', ageMs: 0 }
    const isCause = outcome === 'halted' && node.target === release && blamesTarget(last)
    return isCause && node.release !== null ? last : []
  })
}

/** Members are sampled last, so they are complete in a list that also has other nodes. */
export function sampleScale({ sample, total, nodes }: NodeList): number {
  const isSampled = sample && nodes.length > 0 && countedNodes(nodes).length === nodes.length
  return isSampled ? total / nodes.length : 1
}

export function failedNodes({ nodes, release }: ObservedRollout): readonly NodeRow[] {
  return nodes.filter(({ state, target }) => state === 'failed' && target === release)
}

/** The state that every view words. `--wait` decides when to stop waiting, and also fails if one first install has. */
export function rolloutState(rollout: ObservedRollout): RolloutState {
  const state = reportedState(rollout)
  if (state === 'completed' && hasFailedSince(rollout)) return 'failed'
  if (hasRival(rollout) && state !== 'completed' && state !== 'unknown') return 'stalled'
  if (state === 'stalled' && awaitsPlannedSwitch(rollout)) return 'hold'
  if (cannotBeInstalled(rollout, state)) return 'failed'
  if (state !== 'filling' && state !== 'baking') return state
  const { view, release, isSuspended = false } = rollout
  const failed = failedNodes(rollout)
  const hasFailed =
    failed.length === 0 ? view.failures > 0 : failed.some((node) => !isUnable(node, release))
  if (hasFailed && view.good === 0) return 'failing'
  return isSuspended || (state === 'filling' && heldNodes(rollout).length > 0) ? 'hold' : state
}

/**
 * Nodes without an app take no part in a rollout, so it has no other end if they are all there is. A release
 * that runs on some node has not failed because another cannot install it.
 */
function cannotBeInstalled(rollout: ObservedRollout, state: RolloutState): boolean {
  const isOpen =
    rollout.outcome === null && !['stalled', 'completed', 'halted', 'ended'].includes(state)
  const areEmpty = rollout.nodes.every((node) => node.release === null || node.state === 'offline')
  return isOpen && areEmpty && failedNodes(rollout).length > 0
}

/** The members that have crashed with the release at once, if that has cost their cluster its quorum. */
export function crashedMembers(nodes: readonly NodeRow[], release: string): number | undefined {
  return nodes.find(({ member, faults }) => member && faults?.lostQuorum?.release === release)
    ?.faults?.lostQuorum?.members
}

/** Not every plan halts after its completion, and a first release is complete before it is tested. */
function hasFailedSince({ nodes, release, isFirst, isRollback }: ObservedRollout): boolean {
  // The members keep such a release, because each of them has crashed too seldom to roll back.
  if (crashedMembers(nodes, release) !== undefined)
    return undecidedMembers(nodes, release, isRollback).length === 0
  if (isFirst)
    return nodes.some(
      ({ state, reason }) => state !== 'offline' && isFailedTest(reason?.findingKind)
    )
  const mayRunIt = (node: NodeRow): boolean =>
    node.release === release ||
    node.state === 'unknown' ||
    (node.state === 'offline' && node.release === null)
  return (
    !nodes.some(mayRunIt) && nodes.some((node) => node.target === release && blamesTarget(node))
  )
}

/** Completes "waits for", if too many members are unavailable for another one to take the release. */
export function awaitedMembers({ nodes, release, scale }: ObservedRollout): string | null {
  const blocked = (scale > 1 ? [] : countGroups(nodes)).find(
    ({ awaited, available }) =>
      awaited !== null && available.some((node) => node.release !== release)
  )
  return blocked?.awaited ?? null
}

/** Whether another release has its number, so that nodes install neither. */
export function hasRival({ rivals = [], outcome }: ObservedRollout): boolean {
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
export function lacksMembers({ isFirst, nodes }: ObservedRollout): boolean {
  const hasReports = nodes.some(({ state }) => state !== 'unknown')
  return !isFirst && hasReports && !nodes.some(({ member }) => member)
}

function isUnable(node: NodeRow, release: string): boolean {
  const { state, target, reason } = node
  if (target !== release) return false
  // A node that the selector excludes has nothing to wait for.
  if (state === 'running') return true
  return state === 'failed' ? reason?.kind === 'host-fault' : lacksCondition(node)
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
  if (shadows !== null && shadows.failed > 0)
    return `${pluralize(shadows.failed, 'failed test')} without traffic`
  const lost = waitOfKind(view.waits, 'lost')
  if (lost !== undefined)
    return `${lost.nodes.count} canaries stopped answering after they installed it`
  if (view.canaries > 0 && !view.small) return `worse metrics in ${nodes}`
  if (view.canaries > 1 && view.good === 0) return `no result from ${nodes}`
  return 'its reports have not been received'
}

/** A node begins to test the old version within this time, if it suspects the release at all. */
const recentFailureMs = 3 * MINUTE

/** The members that have yet to decide whose fault a failure is. Any of them can still halt the rollout, even if it has completed without them. */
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
