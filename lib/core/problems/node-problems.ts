/** Finds what is wrong with one node. Older nodes report no faults, so their state is read too. */
import { formatShare } from '../base/quantities.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import { describeReason } from '../records/describe-reason.ts'
import { isFailedTest } from '../records/status-reason.ts'
import { checkProblem } from './check-problem.ts'
import { commandProblem } from './command-problem.ts'
import { leftConverted } from './conversion-problem.ts'
import { egressProblem } from './egress-problem.ts'
import { errorRates, isOnlyOutputWorse } from './error-rates.ts'
import { asksAbout, blamesTarget, graceMs, wasCutOffBy, type NodeFacts } from './facts.ts'
import {
  describeVariables,
  describeDisk,
  describeErrors,
  failedShare,
  roughly
} from './fault-text.ts'
import { describeSuspects, suspectedVariables } from './last-change.ts'
import { hasRecovered, mayBeOver, recoveredText, worksAgain } from './observation.ts'
import { lacksData, clockFault, partsFault } from './machine-problems.ts'
import {
  abort,
  acceptOutput,
  goForward,
  isConversion,
  labelOf,
  onNode,
  publishFix,
  undoChange,
  resume,
  showFailure,
  showOutput,
  withEvidenceFirst,
  type Subject
} from './remedies.ts'
import { remedy, type Remedy } from './remedy.ts'
import { failedOperatorRollback } from './rollback-problems.ts'
import { processProblems } from './process-problems.ts'
import type { Figure, Problem } from './types.ts'
import { comparedRoute, describeRoute, withDetails } from './route-text.ts'
import { doubtProblem, servingProblem } from './serving-problem.ts'
import { clusterProblems, mayBeElecting } from './cluster-problems.ts'

/** A first install may have to download a large release, and to wait for a migration. */
const installGraceMs = 15 * MINUTE

type Finding = Omit<Problem, 'channel' | 'node'>

/** A node is listed once for what its users get, for why it lacks a release, and for its variables. */
export function nodeProblems(subject: Subject): readonly Problem[] {
  const { key, name } = subject.node
  const service = mayBeElecting(subject.node) ? null : (noApp(subject) ?? risenErrors(subject))
  const upgrade =
    diskFault(subject) ?? failedOperatorRollback(subject) ?? regression(subject) ?? failure(subject)
  const rest = upgrade ?? egressProblem(subject) ?? behind(subject) ?? leftConverted(subject)
  const isRunningListed = upgrade?.release === subject.node.release
  // A first install that fails is one problem, unless the disk is the reason.
  const isSame = subject.node.release === null && rest?.kind !== 'disk'
  const suspects = describeSuspects(suspectedVariables(subject.channel, subject.node))
  return [
    service,
    isSame && service !== null ? null : rest,
    isRunningListed ? null : servingProblem(subject),
    service === null && !isRunningListed ? doubtProblem(subject) : null,
    variablesFault(subject),
    commandProblem(subject),
    checkProblem(subject),
    ...processProblems(subject)
  ]
    .concat(clusterProblems(subject), clockFault(subject), partsFault(subject))
    .filter((finding) => finding !== null)
    .map((finding) => ({
      ...finding,
      ...(appKinds.has(finding.kind) && { text: withDetails(finding.text, suspects) }),
      ...(mayBeOver(subject.node) && aftermathKinds.has(finding.kind) && { severity: 'warning' }),
      remedies: withEvidenceFirst(subject, finding.remedies),
      channel: subject.channel.channel,
      node: { key, name }
    }))
}

/** These are about the running app, whatever its version. */
const appKinds = new Set<Problem['kind']>(['no-app', 'errors', 'process'])

/** These stay listed for a while after the app works again. */
const aftermathKinds = new Set<Problem['kind']>(['errors', 'regression', 'failed'])

const healthTexts = new Map([
  ['starting', 'has not become healthy'],
  ['unwell', 'fails its health check'],
  ['failing', 'keeps crashing']
])

function noApp(subject: Subject): Finding | null {
  const { release, state, reason, faults: { app, parts, plannedSwitch } = {} } = subject.node
  if (release === null) return noRelease(subject)
  // A missing disk is listed itself, and no other version would help.
  if (parts?.some(lacksData) === true) return null
  const isOverdue = app !== undefined && (app.forMs >= graceMs || app.health === 'failing')
  const isReported = state === 'down' || (state === 'unhealthy' && !runsRegression(subject.node))
  if (!isOverdue && !isReported) return null
  const label = labelOf(subject.channel, release)
  if (plannedSwitch?.state === 'due') {
    const next = labelOf(subject.channel, plannedSwitch.release)
    const text = `${label} has stopped for the planned switch, and ${next} starts by itself`
    const remedies = [explainWait(subject)]
    return { kind: 'no-app', severity: 'warning', release, text, figure: seconds(app), remedies }
  }
  const health = healthTexts.get(app?.health ?? '') ?? 'is not running'
  const cause = isReported && reason ? `${label}: ${describeReason(reason)}` : `${label} ${health}`
  return {
    kind: 'no-app',
    severity: 'critical',
    release,
    text: withDetails(`no working app${lasting(app)}: ${cause}`, printedError(subject.node)),
    figure: seconds(app),
    remedies: [showFailure(subject), ...undoChange(subject)]
  }
}

/** One node cannot tell whether the service is down, or whether its version calls it wrongly. */
function printedError({ faults }: NodeFacts): string {
  const { line, error = '' } = faults?.outage ?? {}
  return error === '' ? '' : `it prints "${line ?? error}", so a service that it needs may be down`
}

function noRelease(subject: Subject): Finding | null {
  const { node, channel } = subject
  const { app } = node.faults ?? {}
  const isAwaited = channel.inService !== null && channel.inService.forMs >= graceMs
  const isFetching = node.reason?.kind === 'download'
  const isInstalling = isUpgrading(node) || isFetching || node.reason?.code === 'release-command'
  const limitMs = isInstalling && node.reason?.code !== 'retry' ? installGraceMs : graceMs
  const isOverdue = app ? app.forMs >= limitMs : isAwaited && !isInstalling
  const isExcluded = node.kind === 'library' || node.reason?.code === 'selector'
  if (node.state !== 'failed' && (isExcluded || !isOverdue)) return null
  return {
    kind: 'no-app',
    severity: 'critical',
    release: node.target,
    text: `no app is installed${lasting(app)}: ${activity(node)}`,
    figure: seconds(app),
    remedies: [node.state === 'failed' ? showFailure(subject) : explainWait(subject)]
  }
}

function risenErrors(subject: Subject): Finding | null {
  const { release, faults: { app, errors, diagnosis, processes } = {} } = subject.node
  if (errors === undefined || release === null || errors.requests === 0) return null
  const { count, requests, spanMs, usualPpm } = errors
  const usual = usualPpm === null ? '' : `; usually ${formatShare(usualPpm)}`
  const counts = `${count} of ${requests} in ${roughly(spanMs)}${usual}`
  // Its release may already be the previous one, while the failing version still serves.
  const where =
    subject.node.state === 'rolling-back'
      ? 'while it rolls back'
      : `on ${labelOf(subject.channel, release)}`
  const isOver = mayBeOver(subject.node)
  const next = worksAgain(subject.node) ? 'they succeed again' : printedError(subject.node)
  // While the app or one of its processes is down, the observation says nothing about requests.
  const isDown = app !== undefined || processes?.some(({ state }) => state === 'crashing') === true
  const text = `${describeErrors(errors, isOver || isDown)} ${where} (${counts})`
  const route = describeRoute(diagnosis?.risenRoute ?? null)
  return {
    kind: 'errors',
    severity: 'critical',
    release,
    text: withDetails(text, route, next),
    figure: { value: failedShare(errors), unit: 'ratio' },
    remedies: [...(isOver ? [] : undoChange(subject)), showOutput(subject, 'to see the errors')]
  }
}

function diskFault(subject: Subject): Finding | null {
  const { state, reason, faults: { disk } = {} } = subject.node
  const code = disk?.code ?? (state === 'failed' && reason?.code === 'NO_SPACE' ? 'NO_SPACE' : null)
  if (code === null) return null
  const freeBytes = disk?.freeBytes ?? null
  const purpose = code === 'NO_SPACE' ? 'free some space; to check' : 'to find the cause'
  return {
    kind: 'disk',
    severity: 'warning',
    release: null,
    text: `${describeDisk({ code, freeBytes })}, so it ${lag(subject) ?? 'cannot install a release'}`,
    figure: freeBytes === null ? null : { value: freeBytes, unit: 'bytes' },
    remedies: [onNode(subject, purpose, { kind: 'node-doctor' })]
  }
}

function variablesFault(subject: Subject): Finding | null {
  const { faults: { variables } = {} } = subject.node
  if (variables === undefined) return null
  const { channel } = subject.channel
  const remedies = new Map([
    ['failed', showOutput(subject, 'to see the failure')],
    ['restart', onNode(subject, 'to apply them', { kind: 'restart-service' })]
  ])
  const list = remedy('to see the changes and their readers', { kind: 'list-variables', channel })
  const text = `lacks its channel's variables: ${describeVariables(variables.state)}`
  return {
    kind: 'variables',
    severity: 'warning',
    release: null,
    text,
    figure: null,
    remedies: [remedies.get(variables.state) ?? list]
  }
}

/** A node that cannot roll back is `unhealthy`, with the finding as its reason. */
function runsRegression({ state, reason }: NodeFacts): boolean {
  return state === 'unhealthy' && reason?.findingKind !== undefined
}

/** A node's reason is about its target, which can be older than the rollout that it follows. */
function saysRolledBack({ target, reason }: NodeFacts, release: string): boolean {
  return (target ?? release) === release && reason?.kind === 'rolled-back'
}

/** The check of the previous version can fail the release without another attempt. */
function nextStep(analysisState: string): string {
  if (analysisState === 'verifying') return ', and is checking the previous version'
  return analysisState === 'retrying' ? ', and will try it again' : ''
}

/** A canary that measures worse, has rolled back or is trying again, but has no final result. */
function regression(subject: Subject): Finding | null {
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
  const { figure, text } = errorRates(node, release)
  // An older node shows a rollback only by its reason, or by the rates of a release that it has left.
  const hasLeft =
    !isRunning &&
    rollout?.outcome === null &&
    (isUnexplained || figure !== null || saysRolledBack(node, release))
  if (measured === undefined && !isRetrying && !hasLeft && !runsRegression(node)) return null
  const label = labelOf(channel, release)
  const isWorse = isRunning && (measured?.state === 'regressed' || runsRegression(node))
  const next =
    rollout?.outcome === null ? nextStep(measured?.state ?? (isRetrying ? 'retrying' : '')) : ''
  const rolledBack =
    measured?.state === 'outage'
      ? `rolled back from ${label}, but the previous version is affected too`
      : `rolled back from ${label}${next}`
  const again = `is trying ${label} again after a rollback`
  const reason = runsRegression(node) ? node.reason : null
  const crash = isUnexplained ? 'it had exited or become unhealthy' : ''
  const finding = measured?.finding || (reason?.text ?? crash)
  const worse = isFailedTest(measured?.findingKind ?? reason?.findingKind)
    ? 'fails its test'
    : 'measures worse'
  const what = isWorse ? `${label} ${worse}` : isRunning ? again : rolledBack
  const details = withDetails(finding, text, describeRoute(comparedRoute(node, release)))
  return {
    kind: 'regression',
    // If another attempt fails too, the node has a further problem or a finding.
    severity: isWorse ? 'critical' : 'warning',
    release,
    text: details === '' ? what : `${what}: ${details}`,
    figure,
    remedies: [
      (isRunning ? goForward(subject, release) : null) ?? abort(subject, release),
      showFailure(subject)
    ]
  }
}

/** A failure is over once the signers have aborted the release and the node has left it. */
function failure(subject: Subject): Finding | null {
  const { node, channel } = subject
  const { state, reason, target } = node
  if (state !== 'failed') return null
  const { rollout } = channel
  const isStuck = reason?.code === 'TAKE_BACK_FAILED' || reason?.code === 'NOTHING_PERMITTED'
  const release = isStuck ? node.release : target
  const isRunning = isStuck || node.release === release
  const outcome = rollout?.release === release ? rollout.outcome : 'replaced'
  // The node may not have heard of the next release yet.
  const isAborted =
    outcome === 'aborted' ||
    channel.releases.some((one) => one.release === release && one.isAborted)
  if (release === null || (!isRunning && isAborted)) return null
  if (isStuck && reason.code === 'TAKE_BACK_FAILED' && hasRecovered(node))
    return recovered(subject, release)
  const { figure, text } = errorRates(node, release)
  const route = describeRoute(comparedRoute(node, release))
  const details = withDetails(reason === null ? '' : describeReason(reason), text, route)
  const isHostFault = reason?.kind === 'host-fault' && !wasCutOffBy(node, release)
  const mayAbort = outcome === 'halted' || (outcome === null && !isHostFault)
  const isConverted = isRunning && isConversion(channel, release)
  const failedFirst = (isStuck && node.faults?.unexplained?.release) || release
  const what = describeFailure(subject, { release, failedFirst, isRunning })
  return {
    kind: 'failed',
    severity: isRunning ? 'critical' : 'warning',
    release,
    text: `${what}: ${details}${isConverted ? '; it has converted the data, and cannot go back' : ''}`,
    figure,
    remedies: [
      showFailure(subject),
      ...(mayAbort ? [abort(subject, release)] : isRunning ? undoChange(subject) : []),
      ...(mayAbort && isConverted ? [publishFix(subject)] : []),
      ...(mayAbort && isOnlyOutputWorse(node) ? [acceptOutput(release)] : []),
      ...(outcome === 'halted' ? [resume(release)] : [])
    ]
  }
}

/** The node goes on by itself once its app has worked for a minute. */
function recovered(subject: Subject, release: string): Finding {
  const text = `stays on ${labelOf(subject.channel, release)}, which is not blamed: ${recoveredText}`
  const remedies = [showFailure(subject)]
  return { kind: 'failed', severity: 'warning', release, text, figure: null, remedies }
}

/** `failedFirst` differs from `release` while a failed rollback has left the node on the previous version. */
function describeFailure(
  { node, channel }: Subject,
  facts: { readonly release: string; readonly failedFirst: string; readonly isRunning: boolean }
): string {
  const { release, failedFirst, isRunning } = facts
  const [label, first] = [labelOf(channel, release), labelOf(channel, failedFirst)]
  const isBlamed = blamesTarget(node)
  if (failedFirst === release) {
    if (isBlamed) return `${label} failed${isRunning ? ' and is still installed' : ''}`
    return isRunning ? `stays on ${label}, which is not blamed` : `cannot run ${label}`
  }
  if (isConversion(channel, failedFirst))
    return `${first} failed, and ${label} fails after its one-way conversion of the data`
  return isBlamed
    ? `${first} failed, and so does the previous version ${label}`
    : `has left ${first}, but the previous version ${label} does not work`
}

function behind(subject: Subject): Finding | null {
  const { node, channel } = subject
  const text = lag(subject)
  if (text === null || channel.inService === null || node.kind === 'library') return null
  // The operator or the plan has chosen these delays, and they end by themselves.
  if (node.reason?.code === 'age' || node.reason?.code === 'jitter') return null
  const { release, forMs } = channel.inService
  const known = node.faults?.behind
  // A node that has just learned of the release gets its own time, unless it waits for its operator.
  const needsTime = known ? node.state !== 'held' : isUpgrading(node)
  if (Math.max(known?.forMs ?? 0, needsTime ? 0 : forMs) < graceMs) return null
  // A node that a selector excludes has nothing to wait for.
  const hasSelector = channel.releases.some((one) => one.release === release && one.hasSelector)
  if (hasSelector && node.state === 'running' && node.target !== node.release) return null
  const isUnaware = node.state === 'running' && node.target === node.release
  const index = channel.releases.findIndex((one) => one.release === node.target)
  const isStep = !isUnaware && index > channel.releases.findIndex((one) => one.release === release)
  const step =
    isStep && node.target ? `it must first install ${labelOf(channel, node.target)}; ` : ''
  return {
    kind: 'behind',
    severity: 'warning',
    release,
    text: `${text}${lasting(known)}: ${step}${isUnaware ? 'it has not received the release' : activity(node)}`,
    figure: seconds(known),
    remedies: [
      node.reason?.code === 'hold'
        ? onNode(subject, 'to end a hold', { kind: 'node-unhold' })
        : explainWait(subject)
    ]
  }
}

/** Says that the node runs an earlier release than the one in service; null if it does not. */
function lag({ node: { release, target }, channel }: Subject): string | null {
  const { releases, inService } = channel
  if (release === null || inService === null) return null
  const indexOf = (id: string | null): number => releases.findIndex((one) => one.release === id)
  // An unknown release has been pruned, unless the node knows more than the caller does.
  const isOlder =
    indexOf(release) < 0 ? indexOf(target) >= 0 : indexOf(release) > indexOf(inService.release)
  if (!isOlder) return null
  return `stays on ${labelOf(channel, release)} instead of ${labelOf(channel, inService.release)}`
}

function explainWait(subject: Subject): Remedy {
  return onNode(subject, 'to see what it waits for', { kind: 'node-why' })
}

function isUpgrading({ state }: NodeFacts): boolean {
  return state === 'downloading' || state === 'upgrading'
}

function activity({ state, reason }: NodeFacts): string {
  return reason === null ? `its state is ${state}` : describeReason(reason)
}

type Lasting = { readonly forMs: number } | undefined

function seconds(fault: Lasting): Figure | null {
  return fault ? { value: Math.round(fault.forMs / SECOND), unit: 'seconds' } : null
}

function lasting(fault: Lasting): string {
  return fault && fault.forMs >= SECOND ? ` for ${roughly(fault.forMs)}` : ''
}
