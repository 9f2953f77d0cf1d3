/** Finds the one cause behind several problems of a channel: a fault that does not depend on the version. */
import { listFirst } from '../base/format-text.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import { awaitsAttempt, isBlamedOn, type ChannelFacts, type NodeFacts } from './facts.ts'
import { describeSuspects, suspectedVariables } from './last-change.ts'
import { mayBeOver, worksAgain } from './observation.ts'
import {
  abort,
  labelOf,
  replaceVersion,
  showOutput,
  undoVariables,
  type Subject
} from './remedies.ts'
import { comparedRoute, describeRoute, isSlowRoute, withDetails } from './route-text.ts'
import type { Problem } from './types.ts'

const namedMax = 3
const failingStates = new Set(['crashing', 'unstable', 'unhealthy'])

interface Outage {
  readonly affected: readonly Subject[]
  /** The newer version, if both versions are known to fail. */
  readonly release: string | null
  /** What most of the affected nodes print; empty if unknown. */
  readonly error: string
  /** False if nothing shows that it still lasts. It is then listed until the release is judged again. */
  readonly isPresent: boolean
}

/** A node, and the problems that were found with it. */
export interface NodeProblems {
  readonly subject: Subject
  readonly problems: readonly Problem[]
}

/**
 * The channel's problems, with one more if an outage explains some of them. Those stay in the list
 * for programs that watch a node or a kind, and are marked so that views can leave them out.
 */
export function withOutage(nodes: readonly NodeProblems[]): readonly Problem[] {
  const outage = findOutage(nodes) ?? findPastOutage(nodes)
  const problems = nodes.flatMap(({ subject, problems: own }) =>
    own.map((problem): Problem => {
      const isExplained =
        outage?.affected.includes(subject) === true &&
        isSymptom(subject, problem) &&
        (outage.isPresent || isAftermath(subject.node, problem))
      return isExplained ? { ...problem, explainedBy: 'outage' } : problem
    })
  )
  const [first] = outage?.affected ?? []
  return outage === null || first === undefined ? problems : [describe(outage, first), ...problems]
}

/** Whether an outage could cause it. A node that has blamed a release has ruled that out. */
function isSymptom({ node }: Subject, { kind, process, release }: Problem): boolean {
  if (kind === 'process') {
    const fault = node.faults?.processes?.find(({ name }) => name === process)
    return failingStates.has(fault?.state ?? '')
  }
  if (node.reason?.kind === 'operator-rollback') return false
  if (kind === 'failed') return node.reason?.code === 'TAKE_BACK_FAILED'
  if (kind === 'regression') return release !== null
  return kind === 'errors' || (kind === 'no-app' && node.release !== null)
}

/** What goes wrong after the end of an outage may be the release's fault, and is shown by itself. */
function isAftermath(node: NodeFacts, { severity }: Problem): boolean {
  const { regression, diagnosis } = node.faults ?? {}
  const isNew = regression?.state === 'verifying' && regression.attempt > 1
  const isInDoubt = diagnosis?.compared?.isInDoubt === true && !worksAgain(node)
  return severity === 'warning' && !isNew && !isInDoubt
}

function sharedBy({ node }: Subject): string | undefined {
  return node.faults?.diagnosis?.shared?.release
}

/** A warning, as of crashes in the last minutes, does not show that. */
function isAffectedNow({ subject, problems }: NodeProblems): boolean {
  const isCritical = (one: Problem): boolean =>
    one.severity === 'critical' && isSymptom(subject, one)
  const { node } = subject
  const isCompared = ownComparison(node) !== null && !mayBeOver(node)
  return isCompared || (!worksAgain(node) && problems.some(isCritical))
}

function findPastOutage(nodes: readonly NodeProblems[]): Outage | null {
  const subjects = nodes.map(({ subject }) => subject)
  const release = subjects.map(sharedBy).find((one) => one !== undefined)
  const [first] = subjects
  if (release === undefined || first === undefined || isBlamedOn(first.channel, release))
    return null
  const affected = subjects.filter((subject) => sharedBy(subject) === release)
  return { affected, release, error: '', isPresent: false }
}

function findOutage(nodes: readonly NodeProblems[]): Outage | null {
  const symptomsOf = ({ subject, problems }: NodeProblems): readonly Problem[] =>
    problems.filter((problem) => isSymptom(subject, problem))
  const failing = nodes.filter(
    (one) => symptomsOf(one).length > 0 || ownComparison(one.subject.node) !== null
  )
  const error = commonError(failing.map(({ subject }) => subject.node))
  const alike = failing.filter(({ subject }) => [error, ''].includes(errorOf(subject.node)))
  const [first] = alike
  // A canary that takes other members down has its own problem.
  if (first === undefined || nodes.some(({ subject }) => subject.node.faults?.canary)) return null
  const { channel } = first.subject
  const affected = alike.map(({ subject }) => subject)
  const release = releaseOfBoth(channel, affected)
  if (release !== null) return { affected, release, error, isPresent: alike.some(isAffectedNow) }
  const printing = alike.filter(({ subject }) => error !== '' && errorOf(subject.node) === error)
  // An error that only the canaries print may be the release's own.
  const isOnlyNew = printing.every(({ subject }) => isCanary(channel, subject.node))
  if (isOnlyNew || printing.flatMap(symptomsOf).length < 2) return null
  const subjects = printing.map(({ subject }) => subject)
  return { affected: subjects, release: null, error, isPresent: printing.some(isAffectedNow) }
}

/** The release that fails on this node just as its predecessor does, or null. */
function ownComparison({ faults, rollout, target }: NodeFacts): string | null {
  if (faults?.outage?.release) return faults.outage.release
  if (faults?.diagnosis?.shared?.isOngoing === true) return faults.diagnosis.shared.release
  return faults?.regression?.state === 'outage' ? (rollout?.release ?? target) : null
}

function isCanary({ rollout }: ChannelFacts, { release, faults }: NodeFacts): boolean {
  if (rollout === null || rollout.outcome === 'completed') return false
  const hasTried = faults?.unexplained?.release === rollout.release || faults?.regression
  return release === rollout.release || Boolean(hasTried)
}

/** One node has compared both versions, or nodes on each of them fail at the same time. */
function releaseOfBoth(channel: ChannelFacts, affected: readonly Subject[]): string | null {
  const { rollout } = channel
  const nodes = affected.map(({ node }) => node)
  const compared = nodes.map(ownComparison).find((release) => release !== null)
  if (compared !== undefined)
    return rollout?.outcome === 'halted' && compared === rollout.release ? null : compared
  if (rollout?.outcome !== null) return null
  const canaries = nodes.filter((node) => isCanary(channel, node))
  return canaries.length > 0 && canaries.length < nodes.length ? rollout.release : null
}

function errorOf({ faults }: NodeFacts): string {
  return faults?.outage?.error ?? ''
}

function commonError(nodes: readonly NodeFacts[]): string {
  const counts = new Map<string, number>()
  for (const error of nodes.map(errorOf))
    if (error !== '') counts.set(error, (counts.get(error) ?? 0) + 1)
  const [commonest] = [...counts].toSorted((a, b) => b[1] - a[1])
  return commonest?.[0] ?? ''
}

function describe(outage: Outage, first: Subject): Problem {
  const { affected, release, isPresent } = outage
  const { channel } = first
  const witness = affected.find(({ node }) => errorOf(node) !== '') ?? first
  const routes = affected
    .flatMap(({ node }) => [
      node.faults?.diagnosis?.risenRoute ?? null,
      release === null ? null : comparedRoute(node, release)
    ])
    .filter((route) => route !== null)
  const isOpen = channel.rollout?.release === release && channel.rollout.outcome === null
  const stop = isOpen && {
    ...abort(first, release),
    purpose: `if ${labelOf(channel, release)} has caused this`
  }
  // Variables reach both versions, and can name a service wrongly.
  const suspects = affected.map(({ node }) => suspectedVariables(channel, node))
  const suspected = isPresent && suspects.every(Boolean) ? (suspects[0] ?? null) : null
  const undo = suspected && undoVariables(first)
  const ofVersion = release === null ? replaceVersion(witness) : stop === false ? [] : [stop]
  const errors = showOutput(witness, 'to see the errors')
  return {
    kind: 'outage',
    severity: isPresent ? 'critical' : 'warning',
    channel: channel.channel,
    node: null,
    release,
    text: withDetails(
      describeSymptom(outage, witness, routes),
      describeSuspects(suspected),
      affected.every(({ node }) => worksAgain(node)) ? 'the app works again' : '',
      release === null ? '' : describeVerdict(outage, channel, release)
    ),
    figure: null,
    remedies: undo === null ? [errors, ...(isPresent ? ofVersion : [])] : [...undo, errors]
  }
}

function describeSymptom(
  { affected, release, error, isPresent }: Outage,
  { node, channel, isLocal }: Subject,
  routes: readonly RouteChange[]
): string {
  const route = describeRoute(routes.find(({ name }) => name !== undefined) ?? routes[0] ?? null)
  const figures = route && `: ${route}`
  const isSlow = routes.length > 0 && routes.every(isSlowRoute)
  const printed = node.faults?.outage?.line ?? error
  const names = affected.map((one) => one.node.name)
  const where = isLocal ? '' : ` on ${listFirst(names, namedMax)}`
  const cause = printed === '' ? '' : `, with "${printed}"`
  if (release === null)
    return isPresent
      ? `the app fails${where}${cause}${figures}; a service that it needs may be down`
      : `the app had errors${where}${cause}, as in an outage${figures}`
  // The version before a rollback is the newer one.
  const { rollsBack } = channel.releases.find((one) => one.release === release) ?? {}
  const other = rollsBack === undefined ? 'the previous version' : labelOf(channel, rollsBack)
  const symptom = !isPresent ? 'were affected' : isSlow ? 'are slow' : 'fail'
  return `both ${labelOf(channel, release)} and ${other} ${symptom}${where}${cause}, as in an outage${figures}`
}

function describeVerdict(
  { affected, isPresent }: Outage,
  channel: ChannelFacts,
  release: string
): string {
  const { rollout, releases } = channel
  const { rollsBack, isAborted } = releases.find((one) => one.release === release) ?? {}
  if (isAborted === true) return ''
  const isOpen = rollout?.release === release && rollout.outcome === null
  const judges = affected
    .map(({ node }) => node)
    .filter((node) => node.faults?.diagnosis?.shared?.awaitsVerdict ?? isOpen)
  if (rollsBack !== undefined || judges.length === 0) return 'neither is blamed'
  const isRunning = judges.some((node) => node.release === release)
  const next =
    isRunning && !isPresent
      ? 'is being judged again'
      : judges.some((node) => awaitsAttempt(node, release))
        ? 'will be tried again'
        : 'is still being judged'
  return `${labelOf(channel, release)} is not blamed, and ${next}`
}
