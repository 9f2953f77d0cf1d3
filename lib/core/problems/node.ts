/**
 * Turns one node's status report into problems, each with a text and suggested commands (remedies). Those of
 * its app, processes and machine are found here, and the others in `release.ts` and `cluster.ts`. The
 * `subject` is the node together with the facts of its channel.
 */
import { formatDuration, formatShare } from '../base/quantities.ts'
import { DAY, HOUR, MINUTE } from '../base/units.ts'
import { describeReason } from '../records/describe-reason.ts'
import {
  probeFault,
  type BrokenCheck,
  type NodeFaults,
  type PartFault
} from '../records/node-faults.ts'
import { processNamePattern, releaseCommandName } from '../records/ota-json/process-names.ts'
import { clusterProblems, mayBeElecting } from './cluster.ts'
import {
  factsOf,
  graceMs,
  isUpgrading,
  mayBeOver,
  servingRelease,
  worksAgain,
  type NodeFacts
} from './facts.ts'
import { remedy, type Problem, type Remedy } from './problem.ts'
import {
  behind,
  doubtProblem,
  egressProblem,
  failedOperatorRollback,
  failure,
  lag,
  leftConverted,
  regression,
  runsRegression,
  servingProblem
} from './release.ts'
import {
  explainWait,
  labelOf,
  onNode,
  showFailure,
  showOutput,
  undoChange,
  withEvidenceFirst,
  type NodeProblem,
  type Subject
} from './remedies.ts'
import { describeSuspects, suspectedVariables, troubleAgeMs } from './variables.ts'
import {
  describeActivity,
  describeDisk,
  describeErrors,
  describeRoute,
  describeVariables,
  failedShare,
  lasting,
  roughly,
  seconds,
  withDetails
} from './wording.ts'

/** A first install is a problem after this time. It may have to download a large release, and to wait for a migration. */
const installGraceMs = 15 * MINUTE

/** Lists at most one problem each for what users get, for a missing release, and for variables. */
export function nodeProblems(subject: Subject): readonly Problem[] {
  const { key, name } = subject.node
  const service = mayBeElecting(subject.node) ? null : (noApp(subject) ?? risenErrors(subject))
  const upgrade =
    diskFault(subject) ?? failedOperatorRollback(subject) ?? regression(subject) ?? failure(subject)
  const rest = upgrade ?? egressProblem(subject) ?? behind(subject) ?? leftConverted(subject)
  const isRunningListed = upgrade?.release === subject.node.release
  // A first install that fails is one problem, unless the disk is the reason.
  const isSame = subject.node.release === null && rest?.kind !== 'disk'
  const cause =
    describeSuspects(suspectedVariables(subject.channel, subject.node)) || describeOnset(subject)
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
    .filter((problem) => problem !== null)
    .map((problem) => ({
      severity: 'warning',
      release: null,
      figure: null,
      ...problem,
      ...(appKinds.has(problem.kind) && { text: withDetails(problem.text, cause) }),
      ...(mayBeOver(subject.node) && aftermathKinds.has(problem.kind) && { severity: 'warning' }),
      remedies: [
        ...stopCopyFirst(subject, problem),
        ...withEvidenceFirst(subject, problem.remedies)
      ],
      channel: subject.channel.channel,
      node: { key, name }
    }))
}

/** If only the old version fails, the release is either its fix or its cause. The order of events tells which. */
function describeOnset({ node, channel, isOldVersionBroken }: Subject): string {
  const { release, label, issuedMs } = factsOf(channel, channel.rollout?.release)
  const isDated = node.observation?.result === 'fails' && channel.nowMs && issuedMs
  if (!isOldVersionBroken || !isDated || node.release === release) return ''
  return troubleAgeMs(node) > (channel.nowMs ?? 0) - issuedMs
    ? `this began before ${label} was published`
    : `this began during the rollout of ${label}, which may have migrated shared data; if so, upgrading helps and an abort does not`
}

/** These kinds are about the running app, so a change of its variables can be their cause. */
const appKinds = new Set<Problem['kind']>(['no-app', 'errors', 'process'])

/** These kinds stay listed as warnings for a while after the app works again. */
const aftermathKinds = new Set<Problem['kind']>(['errors', 'regression', 'failed'])

const healthTexts = new Map([
  ['starting', 'has not become healthy'],
  ['unwell', 'fails its health check'],
  ['failing', 'keeps crashing']
])

function noApp(subject: Subject): NodeProblem | null {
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
    return { kind: 'no-app', release, text, figure: seconds(app?.forMs), remedies }
  }
  const health = healthTexts.get(app?.health ?? '') ?? 'is not running'
  const cause = isReported && reason ? `${label}: ${describeReason(reason)}` : `${label} ${health}`
  return {
    kind: 'no-app',
    severity: 'critical',
    release,
    text: withDetails(`no working app${lasting(app?.forMs)}: ${cause}`, printedError(subject.node)),
    figure: seconds(app?.forMs),
    remedies: [showFailure(subject), ...undoChange(subject)]
  }
}

/** One node cannot tell whether the service is down, or whether its version calls it wrongly. */
function printedError({ faults }: NodeFacts): string {
  const { line, error = '' } = faults?.outage ?? {}
  return error === '' ? '' : `it prints "${line ?? error}", so a service that it needs may be down`
}

function noRelease(subject: Subject): NodeProblem | null {
  const { node, channel } = subject
  const { app } = node.faults ?? {}
  const isAwaited = channel.inService !== null && channel.inService.forMs >= graceMs
  const isFetching = node.reason?.kind === 'download'
  const isInstalling = isUpgrading(node) || isFetching || node.reason?.code === 'release-command'
  const limitMs = isInstalling && node.reason?.code !== 'retry' ? installGraceMs : graceMs
  const isOverdue = app ? app.forMs >= limitMs : isAwaited && !isInstalling
  // At level `stage` the operator chooses when the app starts, and may still run it by other means.
  const isExcluded =
    node.kind === 'library' || ['selector', 'level'].includes(node.reason?.code ?? '')
  if (node.state !== 'failed' && (isExcluded || !isOverdue)) return null
  return {
    kind: 'no-app',
    severity: 'critical',
    release: node.target,
    text: `no app is installed${lasting(app?.forMs)}: ${describeActivity(node)}`,
    figure: seconds(app?.forMs),
    remedies: [node.state === 'failed' ? showFailure(subject) : explainWait(subject)]
  }
}

function risenErrors(subject: Subject): NodeProblem | null {
  const { app, errors, diagnosis, processes } = subject.node.faults ?? {}
  const release = servingRelease(subject.node)
  if (errors === undefined || release === null || errors.requests === 0) return null
  const { count, requests, spanMs, usualPpm } = errors
  const usual = usualPpm === null ? '' : `; usually ${formatShare(usualPpm)}`
  const counts = `${count} of ${requests} in ${roughly(spanMs)}${usual}`
  const leaving = subject.node.state === 'rolling-back' ? ' while it rolls back' : ''
  const where = `on ${labelOf(subject.channel, release)}${leaving}`
  const isOver = mayBeOver(subject.node)
  const { rollout } = subject.channel
  const canary =
    subject.isOldVersionBroken && rollout ? labelOf(subject.channel, rollout.release) : ''
  const next = worksAgain(subject.node) ? 'they succeed again' : printedError(subject.node)
  // While the app or one of its processes is down, the observation says nothing about requests.
  const isDown = app !== undefined || processes?.some(({ state }) => state === 'crashing') === true
  const text = `${describeErrors(errors, isOver || isDown)} ${where} (${counts})`
  const route = describeRoute(diagnosis?.risenRoute ?? null)
  return {
    kind: 'errors',
    severity: 'critical',
    release,
    text: withDetails(text, route, next, canary && `they succeed on ${canary} so far`),
    figure: { value: failedShare(errors), unit: 'ratio' },
    remedies: [...(isOver ? [] : undoChange(subject)), showOutput(subject, 'to see the errors')]
  }
}

function diskFault(subject: Subject): NodeProblem | null {
  const { state, reason, faults: { disk } = {} } = subject.node
  const code = disk?.code ?? (state === 'failed' && reason?.code === 'NO_SPACE' ? 'NO_SPACE' : null)
  if (code === null) return null
  const freeBytes = disk?.freeBytes ?? null
  const purpose = code === 'NO_SPACE' ? 'free some space; to check' : 'to find the cause'
  return {
    kind: 'disk',
    text: `${describeDisk({ code, freeBytes })}, so it ${lag(subject) ?? 'cannot install a release'}`,
    figure: freeBytes === null ? null : { value: freeBytes, unit: 'bytes' },
    remedies: [onNode(subject, purpose, { kind: 'node-doctor' })]
  }
}

function variablesFault(subject: Subject): NodeProblem | null {
  const { faults: { variables } = {} } = subject.node
  if (variables === undefined) return null
  const { channel } = subject.channel
  const remedies = new Map([
    ['failed', showOutput(subject, 'to see the failure')],
    ['restart', onNode(subject, 'to apply them', { kind: 'restart-service' })]
  ])
  const list = remedy('to see the changes and their readers', { kind: 'list-variables', channel })
  const text = `lacks its channel's variables: ${describeVariables(variables.state)}`
  return { kind: 'variables', text, remedies: [remedies.get(variables.state) ?? list] }
}

/** Behind NAT, a node often cannot reach its own public address either, so that proves no mistake. */
export const failedPeerTestText =
  'no member passes verify.peer.run against the node, probably because of NAT or a firewall, unless the command itself is at fault'

function isFailedPeerTest({ kind, names }: BrokenCheck): boolean {
  return kind === 'verify.peer' && names.includes('run')
}

export function isTestedByPeers({ checks = [] }: Pick<NodeFacts, 'checks'>): boolean {
  return checks.some((one) => one.checks.includes('peers'))
}

export function describeBrokenCheck(check: BrokenCheck): string {
  const { kind, names, cause } = check
  if (isFailedPeerTest(check)) return failedPeerTestText
  if (kind !== 'metric') return `${[kind, ...names].join('.')} ${cause}`
  return `${names.length === 1 ? 'metric' : 'metrics'} ${names.join(', ')} cannot be read: ${cause}`
}

function checkProblem(subject: Subject): NodeProblem | null {
  const { release, faults: { brokenChecks = [], app } = {} } = subject.node
  const mistakes = brokenChecks.filter((check) => !isFailedPeerTest(check))
  // A test that passes against other nodes is sound.
  const isInDoubt =
    brokenChecks.some(isFailedPeerTest) && !subject.channel.nodes.some(isTestedByPeers)
  // An app that is down explains its checks, and is listed itself.
  if ((mistakes.length === 0 && !isInDoubt) || app !== undefined) return null
  const broken = mistakes.map(describeBrokenCheck).join('; ')
  const text = withDetails(
    broken && `a check in ota.json gives no result: ${broken}`,
    isInDoubt ? failedPeerTestText : ''
  )
  const tryIt = subject.isLocal ? [] : [remedy("to try the release's checks", { kind: 'try' })]
  return { kind: 'check', release, text, remedies: [showFailure(subject), ...tryIt] }
}

/** A release command that keeps a later release waiting is listed as a problem after this time. */
const longCommandMs = MINUTE

const outageSigns = new Map([
  ['no-connection', 'it cannot reach a service'],
  ['app-failing', 'it has failed, and the installed version fails too']
])

/** A release command that waits for an outage to end, or keeps the node from installing later releases. */
function commandProblem({ node, channel, isLocal }: Subject): NodeProblem | null {
  const { command } = node.faults ?? {}
  if (command === undefined) return null
  const { state, forMs } = command
  const index = channel.releases.findIndex((one) => one.release === command.release)
  const hasLater = index < 0 || channel.releases.slice(0, index).some(({ isAborted }) => !isAborted)
  const sign = outageSigns.get(state)
  if (sign === undefined && state !== 'abandoned' && !(hasLater && forMs >= longCommandMs))
    return null
  const release = channel.releases[index]?.release ?? null
  const subject =
    release === null ? 'a release command' : `the release command of ${labelOf(channel, release)}`
  const stop = isLocal
    ? ({ kind: 'node-stop-run', process: releaseCommandName } as const)
    : ({ kind: 'stop-command', process: releaseCommandName, node: node.key.slice(0, 8) } as const)
  const figure = seconds(forMs)
  if (sign !== undefined) {
    const since = forMs > 0 ? `, for ${roughly(forMs)} so far` : ''
    const purpose = 'if there is no outage, to give up and report its output'
    const text = `${subject} waits for an outage to end${since}: ${sign}`
    const remedies = [remedy(purpose, stop)]
    return { kind: 'outage', release, text, figure, remedies }
  }
  const text = `${subject} has been running for ${roughly(forMs)}, and later releases wait for it`
  const remedies = [remedy('to end it, which may leave a migration unfinished', stop)]
  return { kind: 'process', release, process: releaseCommandName, text, figure, remedies }
}

function clockFault(subject: Subject): NodeProblem | null {
  const { clock } = subject.node.faults ?? {}
  if (clock === undefined) return null
  const offMs = Math.abs(clock.aheadMs)
  const unit = [DAY, HOUR].find((ms) => offMs >= 2 * ms) ?? MINUTE
  const side = clock.aheadMs > 0 ? 'ahead of' : 'behind'
  const reference = subject.isLocal ? 'the network' : "this machine's"
  const difference = `${formatDuration(Math.round(offMs / unit) * unit)} ${side} ${reference}`
  const text = `its clock is ${difference}, so it can miss a halt or its turn`
  const remedies = [onNode(subject, 'to set the clock', { kind: 'set-clock' })]
  return { kind: 'clock', text, figure: seconds(clock.aheadMs), remedies }
}

/** The optional parts of a node that do not work, such as a port, a mirror or the disk of its data. */
function partsFault(subject: Subject): NodeProblem | null {
  const { parts: all = [], disk } = subject.node.faults ?? {}
  const data = all.find(lacksData)
  if (data !== undefined) return missingData(subject, data)
  const probe = probeFault(all)
  if (probe !== undefined) return otherInstance(subject, probe)
  // A fault of the disk explains that of the cache, and is listed itself.
  const parts = all.filter(({ part }) => part !== 'cache' || disk === undefined)
  if (parts.length === 0) return null
  const retried = parts.some(({ part }) => !limitAdvice.has(part)) ? '; the node keeps trying' : ''
  const ports = onNode(subject, 'to see which program has the port', { kind: 'list-ports' })
  const doctor = onNode(subject, 'to find the cause', { kind: 'node-doctor' })
  const remedies = parts.some(({ code }) => code === 'EADDRINUSE') ? [ports, doctor] : [doctor]
  return { kind: 'parts', text: parts.map(describePart).join('; ') + retried, remedies }
}

/** Whether the node keeps its app stopped because a data folder is unusable. */
function lacksData({ part }: PartFault): boolean {
  return part === 'persist' || part === 'state'
}

function missingData(subject: Subject, fault: PartFault): NodeProblem {
  const [until, purpose] =
    fault.part === 'state'
      ? ['that is repaired', 'to see the cause and the remedy']
      : ['that disk is mounted', 'if the disk cannot be mounted, to see how to accept the loss']
  const text = `${describePart(fault)}; the app starts only once ${until}`
  const remedies = [onNode(subject, purpose, { kind: 'node-status' })]
  return { kind: 'parts', severity: 'critical', text, remedies }
}

function otherInstance(subject: Subject, fault: PartFault): NodeProblem {
  // The release chooses the name, so only a plain word may become part of a command.
  const { listener: name = '' } = fault
  const listener = /^[a-z0-9][a-z0-9.-]*$/.test(name) ? name : 'NAME'
  const purpose = "if both should run, name the app's own port: repeat setup or run with --listen"
  return {
    kind: 'parts',
    text: `${describePart(fault)}; it keeps the app running, but vouches for no release, and starts no workers if the handover is exclusive`,
    remedies: [stopOtherCopy(subject), onNode(subject, purpose, { kind: 'node-listen', listener })]
  }
}

function stopOtherCopy(subject: Subject): Remedy {
  return onNode(subject, 'to stop the other copy, find its process', { kind: 'list-ports' })
}

/** An app fails if another instance has its port, and that failure is listed before the instance. */
function stopCopyFirst(subject: Subject, { kind }: NodeProblem): readonly Remedy[] {
  const isCause = probeFault(subject.node.faults?.parts) !== undefined
  return isCause && (kind === 'no-app' || kind === 'failed') ? [stopOtherCopy(subject)] : []
}

const limitAdvice = new Map([
  ['nofile', 'raise LimitNOFILE in its unit, or ulimit -n, and restart it'],
  ['memory', 'that needs a cgroup with the memory controller'],
  ['pids', 'that needs a cgroup, or [app] user']
])

export function describePart({ part, number, code }: PartFault): string {
  const advice = limitAdvice.get(part)
  if (advice !== undefined) {
    return code === 'UNSUPPORTED'
      ? `cannot apply limits.${part} to its app: ${part === 'nofile' ? 'that needs prlimit' : advice}`
      : `gives its app ${code} open files, not the ${number} of limits.${part}: ${advice}`
  }
  if (part === 'probe')
    return `cannot probe its app, because another instance of the program answers on port ${number}`
  if (part === 'tcp' || part === 'udp')
    return `cannot accept peers on ${part.toUpperCase()} port ${number} (${code})`
  if (part === 'persist') return 'lacks the disk of its folder persist/'
  if (part === 'state') return 'cannot use its folder state/live'
  if (part === 'cache') return `cannot open its cache, so it downloads no release (${code})`
  return part === 'mirror' ? `cannot use its mirror ${number} (${code})` : `${part} fails (${code})`
}

type ProcessFault = NonNullable<NodeFaults['processes']>[number]

function processProblems(subject: Subject): readonly NodeProblem[] {
  const { release, faults } = subject.node
  const label = release === null ? '' : ` of ${labelOf(subject.channel, release)}`
  return (faults?.processes ?? []).map((fault) => ({
    kind: 'process',
    severity: fault.state === 'crashing' || fault.state === 'unhealthy' ? 'critical' : 'warning',
    release,
    process: fault.name,
    text: `process "${fault.name}"${label} ${describeProcessFault(fault)}`,
    remedies: processRemedies(subject, fault)
  }))
}

/** Follows the name of the process. */
export function describeProcessFault({ state, dueMs, exit }: ProcessFault): string {
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  const time = new Date(dueMs ?? 0).toJSON() as string | null
  const run = `its run of ${time?.slice(0, 16).replace('T', ' ')} UTC`
  const texts = new Map([
    ['crashing', 'keeps crashing'],
    ['unstable', 'has crashed repeatedly, and more often than before'],
    ['unhealthy', 'fails its health check'],
    ['failed', `failed ${run}`],
    ['missed', `missed ${run}, since no node could start it in time`],
    ['skipped', `missed ${run}, since the run before it had not ended`],
    ['lost', `did not finish ${run}, since its node stopped`],
    ['unassigned', 'runs on no node'],
    ['unknown', "does not exist, but this node's [app] processes names it"]
  ])
  return `${texts.get(state) ?? `has a fault (${state})`}${exit === '' ? '' : `: it ${exit}`}`
}

function processRemedies(subject: Subject, { name, state }: ProcessFault): readonly Remedy[] {
  if (state === 'unknown' || state === 'unassigned')
    return [onNode(subject, 'to choose its processes', { kind: 'node-choose-processes' })]
  // A node chooses the name, so only a plain word may become part of a command.
  const named = processNamePattern.test(name) ? name : undefined
  const output = showOutput(subject, 'to see its output', named)
  if (state === 'skipped') return [...stopRun(subject, name), output]
  if (!['crashing', 'unstable', 'unhealthy', 'failed'].includes(state)) return [output]
  return [showFailure(subject), output, ...undoChange(subject)]
}

/** The run may be on another node of the channel, which had the schedule before. */
function stopRun({ isLocal, channel: { channel } }: Subject, name: string): readonly Remedy[] {
  if (!processNamePattern.test(name) || !/^[a-z0-9][a-z0-9.-]*$/.test(channel)) return []
  const purpose = 'to end a run that hangs'
  if (isLocal) return [remedy(purpose, { kind: 'node-stop-run', process: name })]
  return [remedy(purpose, { kind: 'stop-run', channel, process: name })]
}
