/**
 * Finds the problems that one node (the `subject`) has with a release: the release measures worse, has
 * failed, or is not installed. Each has a text and suggested commands (remedies). A finding is what the
 * node's canary analysis has seen against a release, and a reading is a metric of the app.
 */
import { describeReason } from '../records/describe-reason.ts'
import { isFailedTest } from '../records/status-reason.ts'
import { analysisCodes } from '../records/status-report.ts'
import {
  asksAbout,
  blamesTarget,
  factsOf,
  graceMs,
  hasRecovered,
  isUpgrading,
  outcomeOf,
  recoveredText,
  servingRelease,
  wasCutOffBy,
  type NodeFacts
} from './facts.ts'
import {
  abort,
  accept,
  explainWait,
  goForward,
  isDoubted,
  labelOf,
  onNode,
  publishFix,
  showFailure,
  showOutput,
  undoChange,
  type NodeProblem,
  type Subject
} from './remedies.ts'
import { remedy } from './problem.ts'
import {
  describeActivity,
  describeComparison,
  describeRoute,
  errorRates,
  isOnlyOutputWorse,
  lasting,
  seconds,
  withDetails
} from './wording.ts'

/** A finding against the version that a node serves. It is listed until the node leaves that version. */
export function servingProblem(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { release, reason, faults: { finding } = {} } = node
  const found = finding?.text ?? (reason?.code === analysisCodes.hold ? reason.text : undefined)
  if (release === null || found === undefined) return null
  const output = showOutput(subject, 'to find the cause')
  if (finding?.state === 'variables') {
    const action = { kind: 'set-variable', channel: channel.channel } as const
    const remedies = [remedy('to keep the new value or restore the old one', action)]
    return { kind: 'variables', text: `with the new variables, ${found}`, remedies }
  }
  if (finding?.state === 'standstill') {
    const remedies = [output, ...undoChange(subject)]
    const text = `${found}, so the node keeps its version`
    return { kind: 'reading', severity: 'critical', text, remedies }
  }
  if (finding?.state === 'unconfirmed') {
    const back = onNode(subject, 'to return to the previous version', { kind: 'node-rollback' })
    const text = `${found}; it keeps ${labelOf(channel, release)}, which the members have completed`
    return { kind: 'reading', release, text, remedies: [output, back] }
  }
  if (finding?.state === 'worse') return worseReading(subject, found)
  if (servingRelease(node) !== release) return null
  const facts = factsOf(channel, release)
  // Nobody is advised to accept a version that also fails clearly more requests. A pause refuses it.
  const mayAccept = errorRates(node, release).figure === null && facts.isPaused !== true
  const answers = mayAccept ? [accept(channel, release)] : []
  const worse = `${labelOf(channel, release)} measures worse: ${found}`
  const stop = goForward(subject, release) ?? abort(subject, release)
  const text = withDetails(worse, describeComparison(node, release))
  const problem = { release, text, remedies: [facts.isAborted ? showFailure(subject) : stop] }
  if (finding?.state === 'regressed')
    return { ...problem, kind: 'regression', severity: 'critical' }
  const outcome = outcomeOf(channel, release)
  // A question needs its answer even after the rollout, since the node may go back.
  const isOpen = outcome === null || (finding?.state === 'question' && !facts.isAborted)
  const isWaived =
    outcome === 'completed' || channel.inService?.release === release || facts.isWidened
  if (isOpen) return { ...problem, kind: 'resources', remedies: [...problem.remedies, ...answers] }
  return isWaived ? null : { ...problem, kind: 'resources' }
}

/**
 * A metric that is worse since the upgrade. While the node tests the old version, `regression` lists it
 * instead.
 */
function worseReading(subject: Subject, found: string): NodeProblem | null {
  const { node, channel } = subject
  const { release, step } = node.faults?.turn ?? {}
  const facts = factsOf(channel, release)
  const isUnclear = step === 'outage' && node.release !== release
  if (release === undefined || (node.release !== release && !isUnclear)) return null
  const label = labelOf(channel, release)
  const text = isUnclear
    ? `${found} to ${label}, also after a return to the old version, so Upswell cannot tell whether the release is the cause`
    : `${found} to ${label}, so its pass is suspended`
  const stop = goForward(subject, release) ?? abort(subject, release)
  const answers = facts.isPaused ? [] : [remedy('to accept that', { kind: 'widen', release })]
  const remedies = facts.isAborted ? [showOutput(subject, 'to see its output')] : [stop, ...answers]
  return { kind: 'reading', severity: isUnclear ? 'critical' : 'warning', release, text, remedies }
}

/** The running release stays clearly worse than the old version, and the node has no proof yet. */
export function doubtProblem(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { compared } = node.faults?.diagnosis ?? {}
  const release = servingRelease(node)
  if (release === null || compared?.release !== release.slice(0, 8) || !compared.isInDoubt)
    return null
  const route = describeRoute(compared.route)
  return {
    kind: 'doubt',
    release,
    text: `${labelOf(channel, release)} measures worse so far${route && `: ${route}`}`,
    remedies: [showOutput(subject, 'to see its output'), ...undoChange(subject)]
  }
}

/** A node that cannot roll back is `unhealthy`, with the finding as its reason. */
export function runsRegression({ state, reason }: NodeFacts): boolean {
  return state === 'unhealthy' && reason?.findingKind !== undefined
}

/** A canary that measures worse, has rolled back or is trying again, but has no final result. */
export function regression(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const release = runsRegression(node) ? node.release : (node.rollout?.release ?? node.target)
  const { rollout } = channel
  const isCurrent = rollout?.release === release && rollout.outcome !== 'aborted'
  if (release === null || node.state === 'failed' || asksAbout(node, release)) return null
  if (!isCurrent && !runsRegression(node)) return null
  const isRunning = node.release === release
  const measured = node.faults?.regression
  const isUnexplained = node.faults?.unexplained?.release === release
  const isRetrying = isCurrent && rollout.outcome === null && rollout.retrying.has(node.key)
  const { figure } = errorRates(node, release)
  // A node's reason is about its target, which can be older than the rollout that it follows.
  const saysSo = (node.target ?? release) === release && node.reason?.kind === 'rolled-back'
  const hasLeft =
    !isRunning && rollout?.outcome === null && (isUnexplained || figure !== null || saysSo)
  const reason = runsRegression(node) ? node.reason : null
  if (measured === undefined && !isRetrying && !hasLeft && reason === null) return null
  const label = labelOf(channel, release)
  const isWorse = isRunning && (measured?.state === 'regressed' || reason !== null)
  const isTest = isFailedTest(measured?.findingKind ?? reason?.findingKind)
  const worse = `${label} ${isTest ? 'fails its test' : 'measures worse'}`
  const step = isRunning ? `is trying ${label} again after a rollback` : `rolled back from ${label}`
  const crash = isUnexplained ? 'it had exited or become unhealthy' : ''
  const finding = measured?.finding || (reason?.text ?? crash)
  const details = withDetails(finding, describeComparison(node, release))
  const text = `${isWorse ? worse : step}${details && `: ${details}`}`
  const stop = (isRunning ? goForward(subject, release) : null) ?? abort(subject, release)
  const severity = isWorse ? 'critical' : 'warning'
  return {
    kind: 'regression',
    severity,
    release,
    text,
    figure,
    remedies: [stop, showFailure(subject)]
  }
}

/** A failure is over once the signers have aborted the release and the node has left it. */
export function failure(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { state, reason, target } = node
  if (state !== 'failed') return null
  const isStuck = reason?.code === 'TAKE_BACK_FAILED' || reason?.code === 'NOTHING_PERMITTED'
  const release = isStuck ? node.release : target
  const isRunning = isStuck || node.release === release
  const outcome = outcomeOf(channel, release)
  const facts = factsOf(channel, release)
  // The node may not have heard of the next release yet.
  const isAborted = outcome === 'aborted' || facts.isAborted === true
  if (release === null || (!isRunning && isAborted)) return null
  if (reason?.code === 'TAKE_BACK_FAILED' && hasRecovered(node)) {
    const text = `stays on ${labelOf(channel, release)}, which is not blamed: ${recoveredText}`
    return { kind: 'failed', release, text, remedies: [showFailure(subject)] }
  }
  const details = withDetails(
    reason ? describeReason(reason) : '',
    describeComparison(node, release)
  )
  const isHostFault = reason?.kind === 'host-fault' && !wasCutOffBy(node, release)
  const mayAbort = outcome === 'halted' || (outcome === null && !isHostFault)
  const isConverted = isRunning && facts.isConversion === true
  // A failed rollback can leave the node on the previous version.
  const left = (isStuck && node.faults?.unexplained?.release) || release
  const label = labelOf(channel, release)
  const blamed = `${label} failed${isRunning ? ' and is still installed' : ''}`
  const unblamed = isRunning ? `stays on ${label}, which is not blamed` : `cannot run ${label}`
  const both = `has left ${labelOf(channel, left)}, but the previous version ${label} does not work`
  const what = left === release ? (blamesTarget(node) ? blamed : unblamed) : both
  const again = remedy('if an outage caused it', { kind: 'resume', release })
  const harmless = remedy('if that is harmless', { kind: 'widen', release })
  return {
    kind: 'failed',
    severity: isRunning ? 'critical' : 'warning',
    release,
    text: `${what}: ${details}${isConverted ? '; it has converted the data, and cannot go back' : ''}`,
    figure: errorRates(node, release).figure,
    remedies: [
      showFailure(subject),
      ...(mayAbort ? [abort(subject, release)] : isRunning ? undoChange(subject) : []),
      ...(mayAbort && isConverted ? [publishFix(subject)] : []),
      ...(mayAbort && isOnlyOutputWorse(node) ? [harmless] : []),
      ...(outcome === 'halted' ? [again] : [])
    ]
  }
}

export function behind(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const stays = lag(subject)
  if (stays === null || channel.inService === null || node.kind === 'library') return null
  // The operator or the plan has chosen these delays, and they end by themselves.
  if (node.reason?.code === 'age' || node.reason?.code === 'jitter') return null
  const { release, forMs } = channel.inService
  const known = node.faults?.behind
  // A node that has just learned of the release gets its own time, unless it waits for its operator.
  const needsTime = known ? node.state !== 'held' : isUpgrading(node)
  if (Math.max(known?.forMs ?? 0, needsTime ? 0 : forMs) < graceMs) return null
  // A node that a selector excludes has nothing to wait for.
  const hasSelector = factsOf(channel, release).hasSelector === true
  if (hasSelector && node.state === 'running' && node.target !== node.release) return null
  const isUnaware = node.state === 'running' && node.target === node.release
  const index = channel.releases.findIndex((one) => one.release === node.target)
  const isStep = !isUnaware && index > channel.releases.findIndex((one) => one.release === release)
  const step =
    isStep && node.target ? `it must first install ${labelOf(channel, node.target)}; ` : ''
  const why = isUnaware ? 'it has not received the release' : describeActivity(node)
  const unhold = onNode(subject, 'to end a hold', { kind: 'node-unhold' })
  const mayUnhold = node.reason?.code === 'hold' && !isDoubted(channel, release)
  const remedies = [mayUnhold ? unhold : explainWait(subject)]
  const text = `${stays}${lasting(known?.forMs)}: ${step}${why}`
  return { kind: 'behind', release, text, figure: seconds(known?.forMs), remedies }
}

/** Says that the node runs an earlier release than the one in service; null if it does not. */
export function lag({ node: { release, target }, channel }: Subject): string | null {
  const { releases, inService } = channel
  if (release === null || inService === null) return null
  const indexOf = (id: string | null): number => releases.findIndex((one) => one.release === id)
  // An unknown release has been pruned, unless the node knows more than the caller does.
  const isOlder =
    indexOf(release) < 0 ? indexOf(target) >= 0 : indexOf(release) > indexOf(inService.release)
  if (!isOlder) return null
  return `stays on ${labelOf(channel, release)} instead of ${labelOf(channel, inService.release)}`
}

export function egressProblem(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { reason, target: release } = node
  if (reason?.kind !== 'egress' || release === null) return null
  const isOpen = outcomeOf(channel, release) === null
  const answers = isOpen
    ? [accept(channel, release), abort(subject, release)]
    : [onNode(subject, 'to accept that', { kind: 'node-apply', release })]
  return {
    kind: 'egress',
    release,
    text: `has not started ${labelOf(channel, release)}: ${reason.text}`,
    remedies: [showFailure(subject, 'to see the destination'), ...answers]
  }
}

/** A node that fails or rolls back is listed for that instead. */
export function leftConverted(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { release, isConversion, isAborted } = factsOf(channel, node.release)
  if (!release || !isConversion || !['running', 'waiting', 'held', 'trial'].includes(node.state))
    return null
  if (!isAborted && outcomeOf(channel, release) !== 'halted') return null
  const label = labelOf(channel, release)
  return {
    kind: 'failed',
    release,
    text: `stays on ${label}, which was ${isAborted === true ? 'aborted' : 'halted'}: it has converted the data, and cannot go back`,
    remedies: [publishFix(subject)]
  }
}

export function failedOperatorRollback(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const rejected = node.faults?.unexplained?.release
  if (node.reason?.kind !== 'operator-rollback' || node.release === null || !rejected) return null
  const label = labelOf(channel, rejected)
  const apply = onNode(subject, `to start ${label} again`, {
    kind: 'node-apply',
    release: rejected
  })
  const { isAborted, isPaused } = factsOf(channel, rejected)
  const isRefused = isAborted || isPaused || outcomeOf(channel, rejected) === 'halted'
  return {
    kind: 'failed',
    severity: 'critical',
    release: node.release,
    text: `${labelOf(channel, node.release)} does not start after the operator's rollback from ${label}, and the node keeps trying it`,
    remedies: [...(isRefused ? [] : [apply]), showFailure(subject)]
  }
}
