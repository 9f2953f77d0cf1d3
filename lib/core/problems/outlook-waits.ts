/**
 * Works out what an open rollout is waiting for, and words it, for its outlook: the sentence that says
 * whether it goes on by itself or needs a person. Also times how long unexplained failures have delayed it.
 */
import { MINUTE } from '../base/units.ts'
import { isBusy } from '../cutover/guard/wait-text.ts'
import type { NodeFaults } from '../records/node-faults.ts'
import type { NodePace } from '../records/node-pace.ts'
import type { StatusReason } from '../records/status-reason.ts'
import { analysisCodes } from '../records/status-report.ts'
import type { RolloutView } from '../rollout/state/decision.ts'
import { listNodes, type NamedNodes } from '../rollout/state/members.ts'
import { describeWait, waitOfKind, type Wait } from '../rollout/state/wait.ts'
import { awaitsAttempt, type NodeFacts } from './facts.ts'
import { remedy, shortId, type Problem, type WaitCause } from './problem.ts'
import { troubleAgeMs } from './variables.ts'
import { listNames, namedMax, shownName } from './wording.ts'

export type OutlookNode = NodeFacts & {
  readonly pace?: NodePace | undefined
  /** The node whose own status is shown. */
  readonly isSelf?: true
  readonly follower?: true
}

export interface OutlookFacts {
  readonly channel: string
  readonly release: string
  readonly label: string
  /** The rollout's state at a publisher, or its phase on a node. */
  readonly state: string
  readonly view: Pick<
    RolloutView,
    'waits' | 'next' | 'isLastStep' | 'canaries' | 'good' | 'failures' | 'stage' | 'resume'
  >
  /** The stages of its plan; 0 if it goes node by node. */
  readonly stages: number
  /** The last stage that needs an approval; 0 if none does. */
  readonly approvedStage?: number
  /** The time since the release was signed. */
  readonly ageMs?: number | undefined
  /** The channel's nodes whose reports are current. */
  readonly nodes: readonly OutlookNode[]
  /** By short key, also of nodes that are offline. */
  readonly names?: ReadonlyMap<string, string> | undefined
  readonly problems: readonly Problem[]
  /** The nodes' hooks delay it until a planned moment, such as a block height. */
  readonly isPlanned: boolean
  /** Another release has its number. */
  readonly hasRival?: boolean
  /** It converts the data one way, so that its nodes cannot go back. */
  readonly isConversion?: boolean
  /** Nodes answer, but none of them has an invite. */
  readonly lacksMembers?: boolean
  /** The reports behind its halt, in words. */
  readonly haltEvidence?: string
  /** Completes "waits for", if too many members are unavailable for another one to stop its app. */
  readonly awaitedMembers?: string | null
}

/** By the names in their reports, as the problems call them. */
export function nameListed({ nodes, names: known }: OutlookFacts, listed: NamedNodes): string {
  const names = listed.keys.map((key, index) => {
    const name = nodes.find((node) => node.key === key)?.name ?? known?.get(shortId(key))
    return name === undefined ? (listed.names[index] ?? '') : shownName({ key, name }, nodes)
  })
  return listNodes({ ...listed, names }, namedMax)
}

/** Whether only its operator can let the node install a release. */
export function awaitsOperator({ state, reason, faults }: NodeFacts): boolean {
  if (faults?.disk !== undefined || (state === 'waiting' && reason?.code === 'space')) return true
  return state === 'held' && reason?.code !== 'age'
}

/** The nodes that the rollout waits for next, if each lacks the release and needs its operator to act. */
export function heldCanaries({ view, nodes, release }: OutlookFacts): readonly OutlookNode[] {
  if (view.next?.kind !== 'nodes' || ['connect', 'recover'].includes(view.next.action)) return []
  const { keys, count } = view.next.nodes
  const held = nodes.filter(
    (node) => keys.includes(node.key) && node.release !== release && awaitsOperator(node)
  )
  return held.length === count ? held : []
}

/** The canaries that owe a second attempt, if the next step is theirs. */
export function awaitedRetry({ view: { next } }: OutlookFacts): NamedNodes | null {
  return next?.kind === 'nodes' && next.action === 'retry' ? next.nodes : null
}

/** The release's problems of these kinds, worst first. */
export function problemsWith(
  { problems, release }: OutlookFacts,
  ...kinds: readonly Problem['kind'][]
): readonly Problem[] {
  return problems.filter((one) => one.release === release && kinds.includes(one.kind))
}

/** An outage that is over stays listed as a warning about no single node. */
export function presentOutage(
  facts: Pick<OutlookFacts, 'problems' | 'release'>
): Problem | undefined {
  return facts.problems.find(
    ({ kind, release, severity, node }) =>
      kind === 'outage' && release === facts.release && (severity === 'critical' || node !== null)
  )
}

/** Conditions that neither time nor the node's turn will change. */
const lastingConditions = new Set(['platform', 'requirements', 'dead-end', 'policy', 'selector'])

export function lacksCondition({ state, reason }: NodeFacts): boolean {
  return state === 'waiting' && lastingConditions.has(reason?.code ?? '')
}

/** Words a wait, and calls its nodes as the problems do. */
export function quoteWait(facts: OutlookFacts, wait: Wait): string {
  return describeWait(wait, (nodes) => nameListed(facts, nodes))
}

/** The nodes that lack the release, if no canary is under way and each of them `isHeld`. */
export function heldBy(
  { nodes, release, view }: OutlookFacts,
  isHeld: (node: NodeFacts) => boolean
): readonly OutlookNode[] {
  const others = nodes.filter((node) => node.release !== release)
  return view.canaries <= view.good + view.failures && others.every(isHeld) ? others : []
}

/** What a rollout that needs no person waits for. */
interface Course {
  readonly cause: WaitCause
  /** Completes "waits for", or is a clause of its own if `isClause`. */
  readonly text: string
  readonly isClause?: true
  /** Whether the plan's timers end the wait, on nodes that are able to go on. */
  readonly isScheduled?: boolean
  /** How long the nodes have waited, if they say so. */
  readonly forMs?: number
}

/** Waits that are not quoted, since the list of problems or the plan's next step already covers them. */
const toldElsewhere = new Set<Wait['kind']>(['failed', 'retry', 'signers'])

const waitFor = (cause: WaitCause, text: string, forMs = 0): Course => ({ cause, text, forMs })
const onTime = (cause: WaitCause, text: string, isScheduled = true) => ({
  cause,
  text,
  isScheduled
})

function quoting(facts: OutlookFacts, cause: WaitCause, wait: Wait): Course {
  const isScheduled = wait.kind === 'start-time' || wait.kind === 'first-stage'
  const { command } = remedy('', { kind: 'widen', release: facts.release })
  const sooner = wait.kind === 'first-stage' ? `; to go on sooner, run: ${command}` : ''
  return { cause, text: quoteWait(facts, wait) + sooner, isClause: true, isScheduled }
}

export function findCourse(facts: OutlookFacts): Course {
  const { state, view, awaitedMembers, nodes, release } = facts
  const longest = (timeOf: (node: NodeFacts) => number | undefined): number =>
    Math.max(0, ...nodes.map((node) => timeOf(node) ?? 0))
  const waitingMs = longest(({ faults }) => (faults?.canary ?? faults?.waiting)?.forMs)
  if (state === 'unknown') return waitFor('answer', 'a node to answer')
  if (state === 'pending-halt') return waitFor('verdict', 'the nodes to agree to stop it')
  const condition = waitOfKind(view.waits, 'condition', 'pool-full', 'start-time', 'end-time')
  if (condition && view.isLastStep !== true) return quoting(facts, 'condition', condition)
  const planned = 'its planned switch, such as at a block height'
  if (facts.isPlanned) return waitFor('planned', planned, waitingMs)
  const held = listNames(heldCanaries(facts), nodes)
  if (held) return waitFor('operator', `the operator of ${held}, but for a few hours at most`)
  // A canary that keeps the release is measured during an outage too, and may pass.
  const isKeptBack = state === 'stalled' || nodes.some((node) => awaitsAttempt(node, release))
  if (isKeptBack && presentOutage(facts) !== undefined) {
    const forMs = longest((node) => node.faults?.command?.forMs ?? troubleAgeMs(node))
    return waitFor('outage', 'the outage to end', forMs)
  }
  if (problemsWith(facts, 'canary').length > 0)
    return waitFor('members', 'the members that have become unavailable', waitingMs)
  // No canary passes, and no further member stops, while one does no work on the release.
  const idle = nodes.filter((node) => node.release === release && node.faults?.stalled)
  if (idle.length > 0) {
    const forMs = longest(({ faults }) => faults?.stalled?.forMs)
    return waitFor('members', `${listNames(idle, nodes)} to do work again`, forMs)
  }
  const judging = findJudging(facts)
  if (judging !== null) return judging
  const obstacle = waitOfKind(view.waits, 'finding', 'unpassed')
  if (obstacle !== undefined) {
    const some = obstacle.kind === 'unpassed' && obstacle.nodes.count > 1 ? 'one of ' : ''
    const isLacking = nodes.some((one) => one.release !== release)
    const next = isLacking ? ', before more nodes install it' : ''
    const text = `${some}${nameListed(facts, obstacle.nodes)} to pass it${next}`
    return onTime('unpassed', text, obstacle.kind === 'unpassed' && areAble(facts, obstacle.nodes))
  }
  if (view.next?.kind === 'tester') {
    const { command } = remedy('', { kind: 'widen-all', release })
    return waitFor('members', `a tester to pass it; to go on without one, run: ${command}`)
  }
  const isTesting = view.canaries > view.good + view.failures
  if (awaitedMembers && !isTesting) return waitFor('members', awaitedMembers, waitingMs)
  const [first] = heldBy(facts, (node) => ownTime(node) !== null)
  const own = first && ownTime(first)
  if (own) return own
  const waits = view.isLastStep === true ? [] : view.waits
  const other = waits.find(({ kind }) => !toldElsewhere.has(kind)) ?? view.next
  return other !== null && other.kind !== 'nodes' ? quoting(facts, 'nodes', other) : nextStep(facts)
}

/** The first canary that waits for a reading such as a block height. */
export function awaitedRise({ nodes, release }: OutlookFacts) {
  for (const { name: node, release: running, pace } of nodes) {
    const rises = running === release && pace?.awaits?.kind === 'metrics' && pace.timing?.rises
    if (rises && rises.awaited > 0)
      return { name: `the metric ${rises.name}`, node, forMs: pace.timing.runningMs ?? 0 }
  }
  return null
}

/** The canaries that have a doubt, or that wait for a reading. */
function findJudging(facts: OutlookFacts): Course | null {
  const { nodes, release } = facts
  const keys = new Set(problemsWith(facts, 'regression').map(({ node }) => node?.key))
  const doubting = nodes.filter((node) => keys.has(node.key) && !awaitsOperator(node))
  const retrying = awaitedRetry(facts)
  const names = retrying ? nameListed(facts, retrying) : listNames(doubting, nodes)
  if (names !== '') return waitFor('verdict', `${names} to find out whether it is at fault`)
  const worse = nodes.filter(
    ({ faults }) =>
      faults?.turn?.release === release && faults.turn.step === 'worse' && !faults.finding
  )
  const text = `a metric on ${listNames(worse, nodes)}, which so far is worse than before the upgrade`
  if (worse.length > 0) return waitFor('reading', text)
  const rise = awaitedRise(facts)
  return rise && waitFor('reading', `${rise.name} to rise on ${rise.node}`, rise.forMs)
}

/** What a node waits for that only it can time, if anything. */
function ownTime({ name, reason, faults: { waiting } = {} }: NodeFacts): Course | null {
  const { code } = reason ?? {}
  if (isBusy(waiting)) return waitFor('time', `${name} to finish its work`, waiting?.forMs)
  if (code === 'window') return onTime('time', `the next maintenance window of ${name}`)
  if (code === 'age') return onTime('time', `the age that ${name} requires of a release`)
  return code === 'era' || code === 'barrier' ? waitFor('time', `${name} to be ready for it`) : null
}

/** Whether the node can install and pass the release as it is. */
function isAble(node: NodeFacts): boolean {
  const isOut =
    ['failed', 'down', 'unhealthy'].includes(node.state) || node.reason?.code === 'revoked'
  return !isOut && !awaitsOperator(node) && !lacksCondition(node)
}

/** A node whose report is not current may be lost or cut off. */
function areAble({ nodes }: OutlookFacts, { keys }: NamedNodes): boolean {
  return keys.every((key) => nodes.some((node) => node.key === key && isAble(node)))
}

const steps = {
  connect: 'connect',
  upgrade: 'install it',
  report: 'pass it',
  retry: 'pass it',
  recover: 'become able to run it'
} as const

function nextStep(facts: OutlookFacts): Course {
  const { state, view, nodes } = facts
  if (view.next?.kind === 'nodes') {
    const { action, nodes: awaited } = view.next
    const text = `${nameListed(facts, awaited)} to ${steps[action]}`
    return onTime('nodes', text, action !== 'recover' && areAble(facts, awaited))
  }
  if (nodes.length === 0) return waitFor('nodes', 'a node to connect')
  const canary = view.canaries === 0 ? 'a canary to install it' : 'the results of its canaries'
  const test = state === 'shadow' ? 'a node to test it without traffic' : canary
  return onTime(
    'nodes',
    state === 'installing' ? 'the nodes to install it' : test,
    nodes.some(isAble)
  )
}

/**
 * Nodes wait for an outage without a limit, but a CI job that has deployed a bad release must fail. An
 * unresolved finding counts as a stall after these times: during the job's wait, and at its timeout.
 */
export const unresolvedMs = { whileWaiting: 10 * MINUTE, atTimeout: 2 * MINUTE } as const

export interface UnresolvedTimes {
  /** The release has failed, and an outage would look the same. */
  readonly failureMs: number
  /** A node asks the signers about a guess, or about a finding that only blocks the rollout. */
  readonly questionMs: number
}

interface ReportingNode {
  readonly state: string
  readonly release: string | null
  readonly rollout: { readonly release: string } | null
  readonly reason?: Partial<Pick<StatusReason, 'audience' | 'code'>> | null
  readonly faults?: NodeFaults | undefined
}

interface Rollout {
  readonly release: string
  readonly nodes: readonly ReportingNode[]
  readonly view: { readonly canaries: number; readonly resume: number }
}

const noTimes: UnresolvedTimes = { failureMs: 0, questionMs: 0 }

/** Adds up how long failures and questions have been unresolved, across the attempts that interrupt them. */
export class UnresolvedFindings {
  #rollout = ''
  #sums = noTimes
  #last = { atMs: 0, hasFailure: false, hasQuestion: false }

  /** A time is 0 unless that kind of finding delays the rollout now. */
  observe({ release, nodes, view }: Rollout, state: string, nowMs: number): UnresolvedTimes {
    const online = nodes.filter((node) => node.state !== 'offline')
    // After a completion, only such a node keeps the publisher waiting.
    const isOver = state === 'completed'
    const failing = online.filter(
      (node) => hasUnexplainedFailure(node, release) || (isOver && cannotTryAgain(node))
    ).length
    const asking = online.filter(
      ({ release: running, faults, reason }) =>
        running === release &&
        (faults?.finding?.state === 'question' || reason?.code === analysisCodes.hold)
    ).length
    const rollout = `${release} ${view.resume}`
    const { atMs, hasFailure, hasQuestion } = this.#last
    this.#sums =
      rollout === this.#rollout
        ? {
            failureMs: this.#sums.failureMs + (hasFailure ? nowMs - atMs : 0),
            questionMs: this.#sums.questionMs + (hasQuestion ? nowMs - atMs : 0)
          }
        : noTimes
    this.#rollout = rollout
    this.#last = { atMs: nowMs, hasFailure: failing > 0, hasQuestion: asking > 0 }
    // A large rollout goes on without a few of its canaries.
    const delays = (count: number): boolean =>
      count > 0 && (state === 'hold' || 2 * count >= view.canaries)
    return {
      failureMs: delays(failing) || (isOver && failing > 0) ? this.#sums.failureMs : 0,
      questionMs: delays(asking) ? this.#sums.questionMs : 0
    }
  }
}

/** By then a test of the old version has begun, or has ended with new readings. */
const unclearReadingMs = 15 * MINUTE

/** Whether a worse reading suspends the node's pass until it recovers or the signers answer. */
export function hasUnclearReading(
  { faults }: Pick<ReportingNode, 'faults'>,
  release: string
): boolean {
  const { finding, turn } = faults ?? {}
  if (finding?.state !== 'worse' || turn?.release !== release) return false
  return ['worse', 'outage'].includes(turn.step) && turn.forMs >= unclearReadingMs
}

function hasUnexplainedFailure({ faults, rollout }: ReportingNode, release: string): boolean {
  if (faults?.unexplained?.release === release || hasUnclearReading({ faults }, release))
    return true
  return rollout?.release === release && faults?.regression?.findingKind === 'ambiguous-test'
}

/** After a regression, the node waits for an outage to end, or for its window or disk space. */
function cannotTryAgain({ faults, state, reason }: ReportingNode): boolean {
  if (faults?.regression === undefined || state === 'held') return false
  return faults.regression.state === 'outage' || reason?.audience === 'operator'
}
