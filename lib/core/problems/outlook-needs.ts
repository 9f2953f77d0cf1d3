/** The cases in which a rollout does not complete unless a person acts. The first that applies counts. */
import { SECOND } from '../base/units.ts'
import { isBusy } from '../cutover/guard/wait-text.ts'
import { asksAbout, blamesTarget, graceMs, wasCutOffBy, type NodeFacts } from './facts.ts'
import { worksAgain } from './observation.ts'
import {
  awaitedRetry,
  awaitsOperator,
  heldBy,
  heldCanaries,
  nameListed,
  namesOf,
  presentOutage,
  problemsWith,
  quoteWait,
  lacksCondition,
  type OutlookFacts,
  type OutlookNode
} from './outlook-facts.ts'
import { awaitedRise } from './outlook-waits.ts'
import { nextWiden, remedy, type Remedy } from './remedy.ts'
import type { NeedCause, Problem } from './types.ts'
import { waitOfKind } from '../rollout/state/wait.ts'
import { hasUnclearReading } from './unresolved-findings.ts'

interface Need {
  readonly cause: NeedCause
  readonly text: string
  /** The recommended one first. */
  readonly remedies: readonly Remedy[]
}

export function findNeed(facts: OutlookFacts): Need | null {
  const stop = sharedNumber(facts) ?? endedBadly(facts)
  if (stop !== null || facts.state === 'pending-halt' || facts.state === 'unknown') return stop
  const held =
    suspension(facts) ??
    openFailures(facts) ??
    brokenRollback(facts) ??
    unclearReading(facts) ??
    cutOff(facts) ??
    finding(facts) ??
    approval(facts)
  if (held !== null || facts.isPlanned) return held
  return (
    wrongVariables(facts) ??
    blockedGroup(facts) ??
    heldNodes(facts) ??
    (facts.state === 'stalled' ? stall(facts) : null)
  )
}

const showNodes = remedy('to see what each node is doing', { kind: 'nodes' })
const abort = ({ release }: OutlookFacts): Remedy =>
  remedy('to end this rollout', { kind: 'abort', release })
const publish = ({ channel }: OutlookFacts, purpose = 'to publish a fix'): Remedy =>
  remedy(purpose, { kind: 'release', channel })
const widen = ({ release, view, stages }: OutlookFacts, purpose: string): Remedy =>
  remedy(purpose, nextWiden(release, view.stage, stages))

const inspections = new Set<Remedy['kind']>(['why', 'logs', 'node-why', 'node-logs', 'nodes'])

/** The command that shows the evidence behind the first of these problems. */
function inspect(problems: readonly Problem[]): Remedy {
  const remedies = problems.flatMap((problem) => problem.remedies)
  return remedies.find(({ kind }) => inspections.has(kind)) ?? showNodes
}

const inspectFailure = (facts: OutlookFacts): Remedy =>
  inspect(problemsWith(facts, 'failed', 'regression', 'no-app'))

function blamingNodes({ nodes, release }: OutlookFacts): readonly NodeFacts[] {
  return nodes.filter((node) => node.target === release && blamesTarget(node))
}

/** A node may have gone off since its report, or withhold its status. */
function failedText(facts: OutlookFacts): string {
  const blaming = blamingNodes(facts)
  if (blaming.length > 0) return `it failed on ${namesOf(blaming)}`
  const results = waitOfKind(facts.view.waits, 'bad-results', 'over-limit', 'worse-than-baseline')
  const evidence = facts.haltEvidence ?? (results && quoteWait(facts, results))
  return `it did not pass on its canaries${evidence ? ` (${evidence})` : ''}`
}

function sharedNumber(facts: OutlookFacts): Need | null {
  if (facts.hasRival !== true) return null
  const text = 'another release has its number, so nodes install neither'
  return { cause: 'number', text, remedies: [publish(facts, 'to publish it again')] }
}

function endedBadly(facts: OutlookFacts): Need | null {
  const { state, view, release, nodes } = facts
  if (state === 'rejected') {
    const remedies = [publish(facts, 'to publish another release')]
    const votes = waitOfKind(view.waits, 'condition')
    const text = `the nodes' operators have voted against it${votes ? ` (${votes.text})` : ''}`
    return { cause: 'rejected', text, remedies }
  }
  if (state === 'failed') {
    const failed = nodes.filter((node) => node.state === 'failed')
    const text = `it does not work on ${namesOf(failed) || 'any node'}`
    return { cause: 'failed', text, remedies: [inspectFailure(facts), publish(facts)] }
  }
  if (state !== 'halted') return null
  const lost = waitOfKind(view.waits, 'lost')
  if (lost !== undefined && view.failures === 0) {
    const text = `its canaries ${nameListed(facts, lost.nodes)} stopped answering after they installed it`
    const again = remedy('if the release is not the cause', { kind: 'resume', release })
    return { cause: 'lost', text, remedies: [showNodes, again, abort(facts)] }
  }
  const offered = problemsWith(facts, 'failed').flatMap(({ remedies }) => remedies)
  const accept = offered.filter(({ kind }) => kind === 'widen')
  const again = remedy('if an outage caused it', { kind: 'resume', release })
  // The next release ends this rollout too. Until then, only an abort moves the nodes that still run it.
  const isRunning = facts.isConversion !== true && nodes.some((node) => node.release === release)
  const ends = isRunning ? [abort(facts), publish(facts)] : [publish(facts), abort(facts)]
  const remedies = [...ends, inspectFailure(facts), ...accept, again]
  return { cause: 'failed', text: failedText(facts), remedies }
}

function suspension({ view, release, nodes }: OutlookFacts): Need | null {
  const isEnding = view.isLastStep === true
  if (waitOfKind(view.waits, 'pause')) {
    // A rollout completes without its followers, and without nodes whose place it never reaches.
    const isDone = (node: OutlookNode): boolean =>
      node.release === release ||
      node.follower === true ||
      awaitsOperator(node) ||
      node.reason?.code === 'place'
    if (isEnding && !waitOfKind(view.waits, 'finding') && nodes.every(isDone)) return null
    const remedies = [remedy('to end the pause', { kind: 'resume', release })]
    return { cause: 'paused', text: 'someone has paused its rollout', remedies }
  }
  if (isEnding || !waitOfKind(view.waits, 'expired-trust')) return null
  const text = 'the list of those who may sign releases has expired'
  return { cause: 'trust', text, remedies: [remedy('to renew it', { kind: 'renew-trust' })] }
}

/** In an open network anyone can forge a failure, so it stops nothing for good. */
function openFailures(facts: OutlookFacts): Need | null {
  const { view, release } = facts
  const signers = waitOfKind(view.waits, 'signers')
  if (signers === undefined || signers.isRetried) return null
  const { next, excluded, suspect } = signers
  const resume = (purpose: string, exclude: readonly string[]): Remedy =>
    remedy(purpose, { kind: 'resume', release, ...(exclude.length > 0 && { exclude }) })
  const stop = remedy('to stop it', { kind: 'abort', release })
  const isBlamed = blamingNodes(facts).length > 0
  const remedies = [
    ...(isBlamed ? [stop, inspectFailure(facts)] : [inspectFailure(facts), stop]),
    ...(next === 'widen' ? [widen(facts, 'to go on')] : []),
    ...(next === 'retry' ? [resume('to try it again', excluded)] : []),
    ...(suspect === null ? [] : [resume('if a report is false', [...excluded, suspect])])
  ]
  return { cause: 'failed', text: failedText(facts), remedies }
}

/** A node does not leave the signers' rollback by itself, even if that fails its requests. It passes it after an outage. */
function brokenRollback(facts: OutlookFacts): Need | null {
  const { view, nodes, release } = facts
  const [first, ...others] = problemsWith(facts, 'regression').filter(
    ({ node, explainedBy }) =>
      explainedBy === undefined &&
      nodes.some(({ key, faults }) => key === node?.key && faults?.finding?.state === 'regressed')
  )
  if (first === undefined || !waitOfKind(view.waits, 'finding')) return null
  const names = namesOf([first, ...others].flatMap(({ node }) => node ?? []))
  const goOn = remedy('to install it on the other nodes all the same', {
    kind: 'widen-all',
    release
  })
  const text = `it measures worse on ${names}, and no further node installs it`
  return { cause: 'question', text, remedies: [...first.remedies, goOn] }
}

/** Whoever controls a node's link could cause the same, so the fleet does not halt by itself. */
function cutOff(facts: OutlookFacts): Need | null {
  const nodes = facts.nodes.filter((node) => wasCutOffBy(node, facts.release))
  if (nodes.length === 0 || !waitOfKind(facts.view.waits, 'finding')) return null
  const text = `${namesOf(nodes)} lost all peers with it twice, and only a person can tell whether it is the cause`
  const remedies = [abort(facts), inspectFailure(facts), widen(facts, 'if the link was at fault')]
  return { cause: 'question', text, remedies }
}

/** A reading is worse on upgraded members, and the old version has not helped or cannot be tested. */
function unclearReading(facts: OutlookFacts): Need | null {
  const problems = problemsWith(facts, 'reading')
  const [first] = problems
  const isTested = problems.length > 1 && problems.some(({ severity }) => severity === 'critical')
  const isUnclear = isTested || facts.nodes.some((node) => hasUnclearReading(node, facts.release))
  if (first === undefined || !isUnclear) return null
  const text = 'a reading is worse since it began, and Upswell cannot tell whether it is the cause'
  return { cause: 'question', text, remedies: first.remedies }
}

/** A node keeps the release, but does not pass it. Without such a problem, a check is only pending. */
function finding(facts: OutlookFacts): Need | null {
  const isHeld = waitOfKind(facts.view.waits, 'finding') !== undefined
  const asking = facts.nodes.filter(
    (node) => node.follower !== true && asksAbout(node, facts.release)
  )
  // A canary whose members are only silent reports no finding, and does not pass either.
  const isOpen = ({ kind, figure, node }: Problem): boolean =>
    kind === 'canary'
      ? (figure?.value ?? 0) * SECOND >= graceMs
      : asking.some(({ key }) => key === node?.key)
  const problems = problemsWith(facts, 'canary', 'resources', 'egress').filter(
    (one) => isHeld || isOpen(one)
  )
  const [first] = problems
  if (first === undefined) return null
  const names = namesOf(problems.flatMap(({ kind, node }) => (kind === first.kind && node) || []))
  const { remedies } = first
  if (first.kind === 'canary') {
    const text = `other members have been unavailable since ${names} installed it, and it waits until they are back`
    return { cause: 'members', text, remedies }
  }
  const found = first.kind === 'egress' ? 'tries an unexpected destination' : 'measures worse'
  const text = `it ${found} on ${names}, and only a person can tell whether that is intended`
  return { cause: 'question', text, remedies }
}

function approval(facts: OutlookFacts): Need | null {
  if (!waitOfKind(facts.view.waits, 'widen')) return null
  const text = 'its rollout needs an approval before more nodes install it'
  return { cause: 'approval', text, remedies: [widen(facts, 'to go on'), abort(facts)] }
}

/** Variables that break both versions look like an outage. Only those on trial go away by themselves. */
function wrongVariables(facts: OutlookFacts): Need | null {
  const undo = facts.problems
    .flatMap(({ severity, remedies }) => (severity === 'critical' ? remedies : []))
    .find((one) => one.kind === 'undo-variables' && !one.isForced)
  const outage = presentOutage(facts)
  if (undo === undefined || outage === undefined) return null
  const text = 'no version has worked since the last change of variables'
  return { cause: 'variables', text, remedies: [undo, inspect([outage])] }
}

/** A member that is away for a short time is probably restarting. */
function blockedGroup({ nodes, problems, release }: OutlookFacts): Need | null {
  for (const { key, name, target, faults: { waiting } = {} } of nodes) {
    const problem = problems.find(({ kind, node }) => kind === 'waiting' && node?.key === key)
    if (problem === undefined || waiting === undefined || target !== release) continue
    const { remedies } = problem
    if (waiting.cause === 'long-busy')
      return { cause: 'busy', text: `${name} has long been too busy to stop its app`, remedies }
    const isAway = waiting.members.some(({ state }) => state !== 'restarting' && state !== 'next')
    const text = 'too many members are unavailable for another one to stop its app'
    if (isAway && waiting.forMs >= graceMs) return { cause: 'members', text, remedies }
  }
  return null
}

/**
 * Once the release has passed somewhere, the rollout completes without such nodes. It also skips a
 * canary in the end, unless that one owes a second attempt.
 */
function awaitedOperators(facts: OutlookFacts): readonly OutlookNode[] {
  const { view, nodes, release } = facts
  const canaries = heldCanaries(facts)
  if (canaries.length > 0 && awaitedRetry(facts) !== null) return canaries
  if (view.good > 0 || nodes.some((node) => node.release === release)) return []
  return canaries.length > 0 && nodes.every(awaitsOperator)
    ? canaries
    : heldBy(facts, awaitsOperator)
}

function heldNodes(facts: OutlookFacts): Need | null {
  const held = awaitedOperators(facts)
  const [first] = held
  if (first === undefined) return null
  const where = first.isSelf === true ? '' : ', on that server'
  const purpose = `to see what ${first.name} waits for${where}`
  const look = first.kind === 'library' ? showNodes : remedy(purpose, { kind: 'node-why' })
  const isHold = first.kind === 'daemon' && first.reason?.code === 'hold'
  const unhold = remedy(`to let ${first.name} install it${where}`, { kind: 'node-unhold' })
  const text = `it waits for the operator of ${namesOf(held)}`
  return { cause: 'operator', text, remedies: isHold ? [unhold, look] : [look] }
}

function stall(facts: OutlookFacts): Need | null {
  const { view, nodes, release, problems } = facts
  const stop = abort(facts)
  if (facts.lacksMembers === true) {
    const text = 'it waits for a tester, but no node has an invite'
    const goOn = remedy('to go on without a tester', { kind: 'widen-all', release })
    return { cause: 'stalled', text, remedies: [goOn, showNodes, stop] }
  }
  const outage = presentOutage(facts)
  if (outage !== undefined) {
    // Nodes that could not start the release try it once the outage has ended.
    if (view.canaries === 0) return null
    const text = 'it has long been unable to pass, and an outage would look the same'
    return { cause: 'outage', text, remedies: [inspect([outage]), stop] }
  }
  if (blamingNodes(facts).length > 0) {
    const remedies = [stop, publish(facts), inspectFailure(facts)]
    return { cause: 'failed', text: failedText(facts), remedies }
  }
  const goOn = widen(facts, 'to go on without a result')
  const unpassed = waitOfKind(view.waits, 'unpassed')
  if (unpassed !== undefined) {
    const text = `the members ${nameListed(facts, unpassed.nodes)} have started it, and none has passed`
    return { cause: 'unpassed', text, remedies: [showNodes, stop, goOn] }
  }
  const rise = awaitedRise(facts)
  if (rise !== null) {
    const text = `${rise.name} has not risen on ${rise.node}`
    return { cause: 'reading', text, remedies: [showNodes, stop, goOn] }
  }
  const isAwaited = view.canaries > view.good + view.failures
  // A node that could not run the release has started it after all.
  if (!isAwaited && nodes.some((node) => node.release === release && node.state === 'trial'))
    return null
  const waiting = nodes.filter((node) => node.target === release && node.reason?.code !== 'place')
  const unable = waiting.filter(({ state }) => state === 'failed' || state === 'waiting')
  if (unable.some(retriesAfterOutage)) return null
  const own = problems.filter(({ node }) => unable.some(({ key }) => key === node?.key))
  const look = own[0]?.remedies.slice(0, 1) ?? []
  // Older nodes do not say that a wait is for a block height, where an abort would stop the chain.
  const ends = waiting.some(({ faults }) => isBusy(faults?.waiting)) ? [] : [stop]
  const text = describeStall(facts, isAwaited ? [] : unable)
  return { cause: 'stalled', text, remedies: [...look, showNodes, ...ends] }
}

/** Whether an outage, which is over or still shows in the app's output, has kept the node from the release. */
function retriesAfterOutage(node: NodeFacts): boolean {
  const { diagnosis, outage } = node.faults ?? {}
  return Boolean(diagnosis?.shared) && (worksAgain(node) || Boolean(outage?.error))
}

/** A node that has failed is listed as a problem with its reason, but one that lacks a condition is not. */
function describeStall(facts: OutlookFacts, unable: readonly NodeFacts[]): string {
  const lacking = unable.filter(lacksCondition)
  const [first] = lacking
  if (first?.reason) return `it cannot run on ${namesOf(lacking)}: ${first.reason.text}`
  const failed = unable.filter(({ state }) => state === 'failed')
  if (failed.length > 0) return `it cannot run on ${namesOf(failed)}`
  const { waits, canaries, good, failures } = facts.view
  const wait = waits.find(({ kind }) => kind !== 'failed')
  if (wait !== undefined) return quoteWait(facts, wait)
  if (canaries > good + failures) return 'a canary has given no result in time'
  return unable.length > 0
    ? `${namesOf(unable)} cannot install it`
    : 'no further node can install it'
}
