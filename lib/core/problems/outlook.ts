/**
 * Computes a rollout's outlook, the sentence with which every view of it begins: it goes on by itself, waits
 * for something of unknown length, or needs a person. A "need" is the reason for the last case, with the
 * commands (remedies) that help. No decision of a node depends on the outlook.
 */
import { MINUTE, SECOND } from '../base/units.ts'
import { isBusy } from '../cutover/guard/wait-text.ts'
import { waitOfKind } from '../rollout/state/wait.ts'
import {
  asksAbout,
  blamesTarget,
  factsOf,
  graceMs,
  wasCutOffBy,
  worksAgain,
  type ChannelFacts,
  type NodeFacts
} from './facts.ts'
import {
  awaitedRetry,
  awaitedRise,
  awaitsOperator,
  findCourse,
  hasUnclearReading,
  heldBy,
  heldCanaries,
  lacksCondition,
  nameListed,
  presentOutage,
  problemsWith,
  quoteWait,
  type OutlookFacts,
  type OutlookNode
} from './outlook-waits.ts'
import { isInspection } from './remedies.ts'
import {
  nextWiden,
  remedy,
  type NeedCause,
  type Outlook,
  type Problem,
  type Remedy
} from './problem.ts'
import { listNames, roughly } from './wording.ts'

/** The first of the remedies is recommended. */
function need(cause: NeedCause, reason: string, ...remedies: readonly Remedy[]) {
  return { cause, reason, remedies }
}
type Need = ReturnType<typeof need> | null

/** The first case that applies. */
function findNeed(facts: OutlookFacts): Need {
  const end = endedBadly(facts)
  if (end !== null || facts.state === 'pending-halt' || facts.state === 'unknown') return end
  const block =
    suspension(facts) ?? openFailures(facts) ?? blockingProblem(facts) ?? approval(facts)
  if (block !== null || facts.isPlanned) return block
  const lasting = wrongVariables(facts) ?? blockedGroup(facts) ?? heldNodes(facts)
  return lasting ?? (facts.state === 'stalled' ? stall(facts) : null)
}

const showNodes = remedy('to see what each node is doing', { kind: 'nodes' })
const endRollout = ({ release }: OutlookFacts): Remedy =>
  remedy('to end this rollout', { kind: 'abort', release })
const publish = ({ channel }: OutlookFacts, purpose = 'to publish a fix'): Remedy =>
  remedy(purpose, { kind: 'release', channel })
const widen = ({ release, view, stages }: OutlookFacts, purpose: string): Remedy =>
  remedy(purpose, nextWiden(release, view.stage, stages))
const resume = ({ release }: OutlookFacts, purpose: string, exclude: readonly string[] = []) =>
  remedy(purpose, { kind: 'resume', release, ...(exclude.length > 0 && { exclude }) })

/** The command that shows the evidence behind the first of the release's problems. */
function inspect({ problems, release }: OutlookFacts): Remedy {
  const own = problems.filter((one) => one.release === release)
  return own.flatMap(({ remedies }) => remedies).find(isInspection) ?? showNodes
}

function blamingNodes({ nodes, release }: OutlookFacts): readonly NodeFacts[] {
  return nodes.filter((node) => node.target === release && blamesTarget(node))
}

/** A failed release. No node may be known by name, since one can be off or withhold its status. */
function failed(facts: OutlookFacts, ...remedies: readonly Remedy[]): Need {
  const names = listNames(blamingNodes(facts), facts.nodes)
  const results = waitOfKind(facts.view.waits, 'bad-results', 'over-limit', 'worse-than-baseline')
  const evidence = facts.haltEvidence ?? (results && quoteWait(facts, results))
  const unnamed = `it did not pass on its canaries${evidence ? ` (${evidence})` : ''}`
  return need('failed', names === '' ? unnamed : `it failed on ${names}`, ...remedies)
}

function endedBadly(facts: OutlookFacts): Need {
  const { state, view, release, nodes } = facts
  const [fix, stop] = [publish(facts), endRollout(facts)]
  const rival = 'another release has its number, so nodes install neither'
  if (facts.hasRival) return need('number', rival, publish(facts, 'to publish it again'))
  if (state === 'rejected') {
    const votes = waitOfKind(view.waits, 'condition')
    const text = `the nodes' operators have voted against it${votes ? ` (${votes.text})` : ''}`
    return need('rejected', text, publish(facts, 'to publish another release'))
  }
  if (state === 'failed') {
    const broken = nodes.filter((node) => node.state === 'failed' || node.state === 'unhealthy')
    const where = listNames(broken, nodes)
    const hasCrashed = where === '' && problemsWith(facts, 'quorum').length > 0
    const text = hasCrashed
      ? 'too many members have crashed with it at once'
      : `it does not work on ${where || 'any node'}`
    return need('failed', text, inspect(facts), fix)
  }
  if (state !== 'halted') return null
  const lost = waitOfKind(view.waits, 'lost')
  if (lost !== undefined && view.failures === 0) {
    const again = resume(facts, 'if the release is not the cause')
    const text = `its canaries ${nameListed(facts, lost.nodes)} stopped answering after they installed it, and Upswell cannot tell whether the release or their machines are at fault; to go on if it is the machines, run: ${again.command}`
    const check = remedy('to find out, on each of those servers', { kind: 'node-doctor' })
    return need('lost', text, check, again, stop)
  }
  const offered = problemsWith(facts, 'failed').flatMap(({ remedies }) => remedies)
  const accept = offered.filter(({ kind }) => kind === 'widen')
  // The next release ends this rollout too. Until then, only an abort moves the nodes that still run it.
  const isRunning = facts.isConversion !== true && nodes.some((node) => node.release === release)
  const ends = isRunning ? [stop, fix] : [fix, stop]
  return failed(facts, ...ends, inspect(facts), ...accept, resume(facts, 'if an outage caused it'))
}

function suspension(facts: OutlookFacts): Need {
  const { view, release, nodes } = facts
  const isEnding = view.isLastStep === true
  const brake = waitOfKind(view.waits, 'brake')
  if (brake !== undefined) {
    const text = `it is ${brake.text}; the rollout then continues, unless it is aborted`
    return need('brake', text, endRollout(facts), resume(facts, 'to end the brake'))
  }
  if (waitOfKind(view.waits, 'pause')) {
    // A rollout completes without its followers, and without nodes whose place it never reaches.
    const isDone = (node: OutlookNode): boolean =>
      node.release === release ||
      node.follower === true ||
      awaitsOperator(node) ||
      node.reason?.code === 'place'
    if (isEnding && !waitOfKind(view.waits, 'finding') && nodes.every(isDone)) return null
    return need('paused', 'someone has paused its rollout', resume(facts, 'to end the pause'))
  }
  if (isEnding || !waitOfKind(view.waits, 'expired-trust')) return null
  const text = 'the list of those who may sign releases has expired'
  return need('trust', text, remedy('to renew it', { kind: 'renew-trust' }))
}

/** In an open network anyone can forge a failure, so it only blocks the rollout until the signers decide. */
function openFailures(facts: OutlookFacts): Need {
  const signers = waitOfKind(facts.view.waits, 'signers')
  if (signers === undefined || signers.isRetried) return null
  const { next, excluded, suspect } = signers
  const first = [inspect(facts), remedy('to stop it', { kind: 'abort', release: facts.release })]
  return failed(
    facts,
    ...(blamingNodes(facts).length > 0 ? first.toReversed() : first),
    ...(next === 'widen' ? [widen(facts, 'to go on')] : []),
    ...(next === 'retry' ? [resume(facts, 'to try it again', excluded)] : []),
    ...(suspect === null ? [] : [resume(facts, 'if a report is false', [...excluded, suspect])])
  )
}

/** A node keeps the rollout from going on, because of a problem whose cause it cannot prove. */
function blockingProblem(facts: OutlookFacts): Need {
  const { view, nodes, release } = facts
  // Without one of these problems, such a wait is only for a check that is pending.
  const isBlocked = waitOfKind(view.waits, 'finding') !== undefined
  const hasOtherReading = problemsWith(facts, 'reading').length > 1
  const blocks = ({ kind, severity, figure, explainedBy }: Problem, node: OutlookNode): boolean => {
    // A node does not leave the signers' rollback by itself, even if that fails its requests.
    if (kind === 'regression')
      return isBlocked && explainedBy !== 'outage' && node.faults?.finding?.state === 'regressed'
    if (kind === 'failed') return isBlocked && wasCutOffBy(node, release)
    if (kind === 'reading')
      return (hasOtherReading && severity === 'critical') || hasUnclearReading(node, release)
    // A canary whose members are only silent reports no finding, and does not pass either.
    if (kind === 'canary') return isBlocked || (figure?.value ?? 0) * SECOND >= graceMs
    return isBlocked || (node.follower !== true && asksAbout(node, release))
  }
  const kinds = ['regression', 'reading', 'failed', 'canary', 'resources', 'egress'] as const
  const found = problemsWith(facts, ...kinds).flatMap((problem) => {
    const node = nodes.find(({ key }) => key === problem.node?.key)
    return node && blocks(problem, node) ? { ...problem, node } : []
  })
  const [first] = found
  if (first === undefined) return null
  const { kind, remedies } = first
  const names = listNames(
    found.flatMap((one) => (one.kind === kind ? one.node : [])),
    nodes
  )
  if (kind === 'canary') {
    const text = `other members have been unavailable since ${names} installed it, and it waits until they are back`
    // Members that are only silent are more likely off than harmed by the release.
    const stop = {
      ...endRollout(facts),
      purpose: `to end this rollout, after a backup of ${names}`
    }
    return need('members', text, ...(first.severity === 'critical' ? [stop] : []), ...remedies)
  }
  if (kind === 'failed') {
    const text = `${names} lost all peers with it twice, and only a person can tell whether it is the cause`
    return need(
      'question',
      text,
      endRollout(facts),
      ...remedies,
      widen(facts, 'if the link was at fault')
    )
  }
  const what = kind === 'egress' ? 'tries an unexpected destination' : 'measures worse'
  const goOn = remedy('to install it on the other nodes anyway', { kind: 'widen-all', release })
  const next =
    kind === 'regression' ? 'no further node installs it' : 'only a person can accept that'
  const text = `it ${what} on ${names}, and ${next}`
  return need('question', text, ...remedies, ...(kind === 'regression' ? [goOn] : []))
}

function approval(facts: OutlookFacts): Need {
  if (!waitOfKind(facts.view.waits, 'widen')) return null
  const text = 'its rollout needs an approval before more nodes install it'
  return need('approval', text, widen(facts, 'to go on'), endRollout(facts))
}

/** Variables that break both versions look like an outage. Only those on trial go away by themselves. */
function wrongVariables(facts: OutlookFacts): Need {
  const undo = facts.problems
    .flatMap(({ severity, remedies }) => (severity === 'critical' ? remedies : []))
    .find((one) => one.kind === 'undo-variables' && !one.isForced)
  if (undo === undefined || presentOutage(facts) === undefined) return null
  const text = 'no version has worked since the last change of variables'
  return need('variables', text, undo, inspect(facts))
}

/** A member that is away for less than `graceMs` is probably restarting. */
function blockedGroup({ nodes, problems, release }: OutlookFacts): Need {
  for (const { key, name, target, faults: { waiting } = {} } of nodes) {
    const problem = problems.find(({ kind, node }) => kind === 'waiting' && node?.key === key)
    if (problem === undefined || waiting === undefined || target !== release) continue
    if (waiting.cause === 'long-busy')
      return need('busy', `${name} has long been too busy to stop its app`, ...problem.remedies)
    const isAway = waiting.members.some(({ state }) => state !== 'restarting' && state !== 'next')
    const text = 'too many members are unavailable for another one to stop its app'
    if (isAway && waiting.forMs >= graceMs) return need('members', text, ...problem.remedies)
  }
  return null
}

/**
 * The nodes that the rollout cannot do without, and that only their operators can let install it. Once the
 * release has passed somewhere, it completes without them. It also skips a canary that owes no second attempt.
 */
function awaitedOperators(facts: OutlookFacts): readonly OutlookNode[] {
  const { view, nodes, release } = facts
  const canaries = heldCanaries(facts)
  if (canaries.length > 0 && awaitedRetry(facts) !== null) return canaries
  if (view.good > 0 || nodes.some((node) => node.release === release)) return []
  const areAllHeld = canaries.length > 0 && nodes.every(awaitsOperator)
  return areAllHeld ? canaries : heldBy(facts, awaitsOperator)
}

function heldNodes(facts: OutlookFacts): Need {
  const held = awaitedOperators(facts)
  const [first] = held
  if (first === undefined) return null
  const where = first.isSelf === true ? '' : ', on that server'
  const purpose = `to see what ${first.name} waits for${where}`
  const look = first.kind === 'library' ? showNodes : remedy(purpose, { kind: 'node-why' })
  const isHold = first.kind === 'daemon' && first.reason?.code === 'hold'
  const unhold = remedy(`to let ${first.name} install it${where}`, { kind: 'node-unhold' })
  const text = `it waits for the operator of ${listNames(held, facts.nodes)}`
  return need('operator', text, ...(isHold ? [unhold] : []), look)
}

/** The rollout is overdue. An outage needs nobody however long it lasts, since the nodes try again after it. */
function stall(facts: OutlookFacts): Need {
  const { view, nodes, release, problems } = facts
  const [stop, goOn] = [endRollout(facts), widen(facts, 'to go on without a result')]
  if (facts.lacksMembers === true) {
    const skip = remedy('to go on without a tester', { kind: 'widen-all', release })
    return need(
      'stalled',
      'it waits for a tester, but no node has an invite',
      skip,
      showNodes,
      stop
    )
  }
  if (presentOutage(facts) !== undefined) return null
  if (blamingNodes(facts).length > 0) return failed(facts, stop, publish(facts), inspect(facts))
  const [unpassed, rise] = [waitOfKind(view.waits, 'unpassed'), awaitedRise(facts)]
  if (unpassed) return need('unpassed', quoteWait(facts, unpassed), showNodes, stop, goOn)
  if (rise)
    return need('reading', `${rise.name} has not risen on ${rise.node}`, showNodes, stop, goOn)
  const isAwaited = view.canaries > view.good + view.failures
  // A node that could not run the release has started it after all.
  if (!isAwaited && nodes.some((node) => node.release === release && node.state === 'trial'))
    return null
  const waiting = nodes.filter((node) => node.target === release && node.reason?.code !== 'place')
  const unable = waiting.filter((node) => node.state === 'failed' || lacksCondition(node))
  if (waiting.some(retriesAfterOutage)) return null
  const own = problems.find(({ node }) => waiting.some(({ key }) => key === node?.key))
  // An abort would stop a chain whose hooks wait for a block height.
  const ends = waiting.some(({ faults }) => isBusy(faults?.waiting)) ? [] : [stop]
  // A node that has failed is listed with its reason, but one that lacks a condition is not.
  const why = unable.find(lacksCondition)?.reason?.text
  const wait = view.waits.find(({ kind }) => kind !== 'failed')
  const text =
    unable.length > 0 && !isAwaited
      ? `it cannot run on ${listNames(unable, nodes)}${why ? `: ${why}` : ''}`
      : wait
        ? quoteWait(facts, wait)
        : 'no node has given a result in time'
  return need('stalled', text, ...(own?.remedies.slice(0, 1) ?? []), showNodes, ...ends)
}

/** Whether an outage, which is over or still shows in the app's output, has kept the node from the release. */
function retriesAfterOutage(node: NodeFacts): boolean {
  const { diagnosis, outage } = node.faults ?? {}
  const isBack = node.state === 'failed' || node.state === 'waiting'
  return isBack && Boolean(diagnosis?.shared) && (worksAgain(node) || Boolean(outage?.error))
}

/** In these states nothing is left to wait for, or to do. */
const endedStates = new Set(['completed', 'aborted', 'ended', 'no rollout', 'none'])

/** The commands that bring a release to further nodes. */
const spreading = [
  'widen',
  'widen-all',
  'resume',
  'revoke',
  'node-apply',
  'node-clear',
  'node-unhold'
]

/** Null once the rollout has completed, or a person has ended it. */
export function outlookOf(facts: OutlookFacts): Outlook | null {
  const { label, state } = facts
  if (endedStates.has(state)) return null
  const found = findNeed(facts)
  if (found === null) return withoutPerson(facts)
  const { cause, reason, remedies: all } = found
  const isRisky = spreading.includes(all[0]?.kind ?? '') && isSuspected(facts)
  const remedies = (isRisky ? [inspect(facts), ...all] : all).filter(
    (one, index, list) => list.findIndex(({ command }) => command === one.command) === index
  )
  return { needsPerson: true, cause, text: `${label} needs a person: ${reason}`, reason, remedies }
}

/** A rollout is said to go on by itself only in the usual course of a plan that needs no further approval. */
function withoutPerson(facts: OutlookFacts): Outlook {
  const { label, view, problems, approvedStage = 0, ageMs = 0 } = facts
  const { cause, text, isClause, isScheduled, forMs = 0 } = findCourse(facts)
  const isTroubled = isSuspected(facts) || problems.some(({ severity }) => severity === 'critical')
  const isCertain = isScheduled === true && !isTroubled && view.stage >= approvedStage
  const age = ageMs >= MINUTE && !isScheduled ? `; it was published ${roughly(ageMs)} ago` : ''
  const since = forMs >= MINUTE ? `, for ${roughly(forMs)} so far` : age
  const reason = isClause ? text + since : `it waits for ${text}${since}`
  const waits = isClause ? `cannot go on yet: ${reason}` : `waits for ${text}${since}`
  const verdict = isCertain ? `goes on by itself: ${reason}` : waits
  return { needsPerson: false, cause, text: `${label} ${verdict}`, reason, remedies: [] }
}

/** What the outlook needs to know of the release itself. */
export function planFacts(facts: ChannelFacts, release: string) {
  const { channel, nowMs, names } = facts
  const { stages = 0, approvedStage = 0, isConversion = false, issuedMs } = factsOf(facts, release)
  const ageMs = nowMs && issuedMs && nowMs - issuedMs
  return { channel, release, stages, approvedStage, isConversion, ageMs, names }
}

/** Whether any evidence points at the release, even if it proves nothing yet. */
function isSuspected(facts: OutlookFacts): boolean {
  const { state, view, nodes, release } = facts
  return (
    state === 'halted' ||
    view.failures > 0 ||
    // A `resume` discards the failures that it has followed.
    (view.resume > 0 && view.good === 0) ||
    waitOfKind(view.waits, 'finding', 'unpassed') !== undefined ||
    // An operator who rolls a node back has probably seen something, and the node then lists no problem.
    nodes.some(
      (one) => one.target === release && (blamesTarget(one) || one.reason?.code === 'operator')
    ) ||
    facts.problems.some((one) => one.release === release && one.kind !== 'check')
  )
}
