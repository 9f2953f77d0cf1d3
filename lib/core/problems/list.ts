/**
 * Builds the list of current problems that every view shows. It collects each node's problems, adds one for
 * an outage (a failure that no release causes), merges equal problems of several nodes into one incident, and
 * sorts the worst first. It also finds servers that no longer answer. The list never affects a decision.
 */
import { listFirst } from '../base/format-text.ts'
import { formatDuration, formatShare } from '../base/quantities.ts'
import { DAY, HOUR, MINUTE, PPM } from '../base/units.ts'
import type { RouteChange } from '../records/diagnosis.ts'
import { renewalPeriodMs } from '../trust/queries/trust-dates.ts'
import {
  factsOf,
  graceMs,
  isBlamedOn,
  mayBeOver,
  outcomeOf,
  servingRelease,
  worksAgain,
  type ChannelFacts,
  type FleetFacts,
  type NodeFacts,
  type TrustFacts
} from './facts.ts'
import { nodeProblems } from './node.ts'
import { problemId, problemKinds, remedy, shortId, type Problem } from './problem.ts'
import {
  failsOnlyOnOld,
  labelOf,
  replaceVersion,
  showOutput,
  undoVariables,
  type Subject
} from './remedies.ts'
import { describeSuspects, suspectedVariables } from './variables.ts'
import {
  comparedRoute,
  describeRoute,
  isSlowRoute,
  listNames,
  namedMax,
  roughly,
  seconds,
  shownName,
  withDetails
} from './wording.ts'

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
interface TroubledNode {
  readonly subject: Subject
  readonly problems: readonly Problem[]
}

/**
 * The channel's problems, with one more if an outage explains some of them. Those stay in the list
 * for programs that watch a node or a kind, and are marked so that views can leave them out.
 */
function withOutage(nodes: readonly TroubledNode[]): readonly Problem[] {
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
  return outage && first ? [outageProblem(outage, first), ...problems] : problems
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

/** Whether the node shows that the outage still lasts. A warning, as of crashes in the last minutes, does not. */
function isAffectedNow({ subject, problems }: TroubledNode): boolean {
  const isCritical = (one: Problem): boolean =>
    one.severity === 'critical' && isSymptom(subject, one)
  const { node } = subject
  const isCompared = ownComparison(node) !== null && !mayBeOver(node)
  return isCompared || (!worksAgain(node) && problems.some(isCritical))
}

/** An outage that has hit both versions on a node, which has yet to judge the release again. */
function findPastOutage(nodes: readonly TroubledNode[]): Outage | null {
  const subjects = nodes.map(({ subject }) => subject)
  const release = subjects.map(sharedBy).find((one) => one !== undefined)
  const [first] = subjects
  if (release === undefined || first === undefined || isBlamedOn(first.channel, release))
    return null
  const affected = subjects.filter((subject) => sharedBy(subject) === release)
  return { affected, release, error: '', isPresent: false }
}

/** Both versions fail, or several nodes or processes fail and print the same failed connection. */
function findOutage(nodes: readonly TroubledNode[]): Outage | null {
  const symptomsOf = ({ subject, problems }: TroubledNode): readonly Problem[] =>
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

function isCanary({ rollout }: ChannelFacts, node: NodeFacts): boolean {
  const { faults } = node
  if (rollout === null || rollout.outcome === 'completed') return false
  const hasTried = faults?.unexplained?.release === rollout.release || faults?.regression
  return servingRelease(node) === rollout.release || Boolean(hasTried)
}

/** One node has compared both versions, or nodes on each of them fail at the same time. */
function releaseOfBoth(channel: ChannelFacts, affected: readonly Subject[]): string | null {
  const { rollout } = channel
  const nodes = affected.map(({ node }) => node)
  const compared = nodes.map(ownComparison).find((release) => release !== null)
  if (compared !== undefined) return outcomeOf(channel, compared) === 'halted' ? null : compared
  if (rollout?.outcome !== null) return null
  const canaries = nodes.filter((node) => isCanary(channel, node))
  return canaries.length > 0 && canaries.length < nodes.length ? rollout.release : null
}

function errorOf({ faults }: NodeFacts): string {
  return faults?.outage?.error ?? ''
}

function commonError(nodes: readonly NodeFacts[]): string {
  const groups = Map.groupBy(nodes.map(errorOf).filter(Boolean), (error) => error)
  return [...groups.values()].toSorted((a, b) => b.length - a.length)[0]?.[0] ?? ''
}

function outageProblem(outage: Outage, first: Subject): Problem {
  const { affected, release, isPresent } = outage
  const { channel } = first
  const witness = affected.find(({ node }) => errorOf(node) !== '') ?? first
  const routes = affected
    .flatMap(({ node }) => [
      node.faults?.diagnosis?.risenRoute ?? null,
      release === null ? null : comparedRoute(node, release)
    ])
    .filter((route) => route !== null)
  // Variables reach both versions, and can name a service wrongly.
  const suspects = affected.map(({ node }) => suspectedVariables(channel, node))
  const suspected = isPresent && suspects.every(Boolean) ? (suspects[0] ?? null) : null
  const undo = suspected && undoVariables(first)
  const isOpen = release !== null && outcomeOf(channel, release) === null
  const stop = isOpen
    ? [remedy(`if ${labelOf(channel, release)} has caused this`, { kind: 'abort', release })]
    : []
  const ofVersion = release === null ? replaceVersion(witness) : stop
  const { rollsBack, isAborted, label } = factsOf(channel, release)
  const blame = rollsBack === undefined && label ? `${label} is not blamed` : 'neither is blamed'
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
      release === null || isAborted ? '' : blame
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
  const nodes = affected.map((one) => one.node)
  const names = isLocal ? '' : listNames(nodes, channel.nodes)
  const where = names && ` on ${names}`
  const cause = printed === '' ? '' : `, with "${printed}"`
  if (release === null)
    return isPresent
      ? `the app fails${where}${cause}${figures}; a service that it needs may be down`
      : `the app had errors${where}${cause}, as in an outage${figures}`
  // The version before a rollback is the newer one.
  const { rollsBack } = factsOf(channel, release)
  const other = rollsBack === undefined ? 'the previous version' : labelOf(channel, rollsBack)
  const symptom = !isPresent ? 'were affected' : isSlow ? 'are slow' : 'fail'
  const haveRunBoth = affected.every((one) => sharedBy(one) ?? ownComparison(one.node))
  const both = `both ${labelOf(channel, release)} and ${other} ${symptom}${haveRunBoth ? where : ''}`
  const others = haveRunBoth ? '' : names && `affected: ${names}`
  return withDetails(`${both}${cause}, as in an outage${figures}`, others)
}

/**
 * Worst first: by severity, kind and share of failed requests, and then in the order of the nodes.
 * `silent` adds the problems of nodes that do not answer.
 */
export function listProblems(
  { channels, trust, isLocal = false }: FleetFacts,
  silent: readonly Problem[] = []
): readonly Problem[] {
  const own = channels.flatMap((channel) => {
    const isOldVersionBroken = failsOnlyOnOld(channel)
    const subjects = channel.nodes.map((node) => ({ node, channel, isLocal, isOldVersionBroken }))
    return withOutage(subjects.map((subject) => ({ subject, problems: nodeProblems(subject) })))
  })
  const all = [...own, ...(trust === undefined ? [] : trustProblems(trust)), ...silent]
  const nodes = new Map(channels.flatMap((one) => one.nodes.map((node) => [node.key, node])))
  return withIncidents(all, nodes).toSorted(
    (a, b) =>
      Number(b.severity === 'critical') - Number(a.severity === 'critical') ||
      problemKinds.indexOf(a.kind) - problemKinds.indexOf(b.kind) ||
      shareOf(b) - shareOf(a)
  )
}

/** What two problems of one kind must have in common to be one incident. */
function causeOf({ kind, text }: Problem, node: NodeFacts | undefined): string {
  const { errors, diagnosis, app, disk, regression, waiting } = node?.faults ?? {}
  const { code, findingKind = regression?.findingKind } = node?.reason ?? {}
  if (kind === 'errors') return [errors?.outcome, diagnosis?.risenRoute?.name].join()
  if (kind === 'no-app') return [app?.health, code].join()
  if (kind === 'waiting' && waiting) return [waiting.cause, waiting.members[0]?.key].join()
  if (kind === 'disk') return String(disk?.code)
  // The texts of these kinds have figures, which differ between nodes.
  const hasFigures = ['regression', 'doubt', 'failed', 'behind', 'outage', 'lost'].includes(kind)
  return hasFigures ? [node?.release, node?.state, code, findingKind].join() : text
}

/**
 * Lets one problem stand for each incident: that of its first node, which then names the other nodes.
 * On one node, a rise in errors also stands for the regression that the analysis finds in it.
 */
function withIncidents(all: readonly Problem[], facts: ReadonlyMap<string, NodeFacts>): Problem[] {
  const erring = new Set(all.filter((one) => !one.explainedBy).map(problemId))
  const isInErrors = (one: Problem): boolean =>
    one.kind === 'regression' && erring.has(problemId({ ...one, kind: 'errors' }))
  const nodes = all.flatMap(({ node, channel }) => (node ? [{ ...node, channel }] : []))
  const incidents = Map.groupBy(all, (one) =>
    one.node === null || one.explainedBy || isInErrors(one)
      ? one
      : [
          problemId({ ...one, node: null }),
          one.severity,
          causeOf(one, facts.get(one.node.key))
        ].join()
  )
  return [...incidents.values()].flatMap(([first, ...others]): Problem[] => {
    if (first === undefined) return []
    if (isInErrors(first)) return [{ explainedBy: 'errors', ...first }]
    const names = others
      .toSorted((a, b) => shareOf(b) - shareOf(a))
      .map((one, index) => {
        const share = shareOf(one) > 0 ? ` (${formatShare(shareOf(one) * PPM)})` : ''
        return index < namedMax && one.node ? shownName(one.node, nodes) + share : ''
      })
    const text =
      first.text + (names.length > 0 ? `; also affected: ${listFirst(names, namedMax)}` : '')
    return [{ ...first, text }, ...others.map((one) => ({ ...one, explainedBy: one.kind }))]
  })
}

const ofNetwork = { channel: null, node: null, release: null }

function trustProblems({ version, leftMs }: TrustFacts): readonly Problem[] {
  if (leftMs > renewalPeriodMs) return []
  const time = formatDuration(Math.abs(leftMs))
  const text =
    leftMs > 0
      ? `trust ${version} expires in ${time}; no node can then be added or upgraded`
      : `trust ${version} expired ${time} ago, so no node can be added or upgraded`
  const severity = leftMs > 0 ? 'warning' : 'critical'
  const remedies = [remedy('to renew it', { kind: 'renew-trust' })]
  return [{ ...ofNetwork, kind: 'trust', severity, text, figure: seconds(leftMs), remedies }]
}

function shareOf({ figure }: Problem): number {
  return figure?.unit === 'ratio' ? figure.value : 0
}

/** A lost server leaves the list after this time. It has probably been replaced by then. */
const listedForMs = DAY
/** A node that sends no status is still counted in the census, about once an hour. */
const censusAgeMaxMs = HOUR + 10 * MINUTE
const silentStates = new Set(['offline', 'unknown'])

/** A node, whether it answers or not. The fields are those of a row of `ota-publish nodes`. */
export interface KnownNode {
  readonly key: string
  readonly name: string
  readonly kind: 'daemon' | 'library' | null
  readonly channel: string | null
  readonly state: string
  readonly ageMs: number
  readonly revoked?: true
  readonly departure?: 'stopped' | 'lost'
}

/** The nodes of one channel. Users are affected for certain only if none of its servers answers. */
export function lostServers(nodes: readonly KnownNode[], canRevoke = true): readonly Problem[] {
  const isServed = nodes.some(({ kind, state }) => kind === 'daemon' && !silentStates.has(state))
  return nodes.filter(isLost).map(({ key, name, channel, ageMs }) => ({
    kind: 'lost',
    severity: isServed ? 'warning' : 'critical',
    channel,
    node: { key, name },
    release: null,
    text: `does not answer, and was not shut down; last heard ${roughly(ageMs)} ago`,
    figure: seconds(ageMs),
    remedies: [
      remedy('to check it, on the server', { kind: 'node-doctor' }),
      ...(canRevoke
        ? [remedy('if it is gone for good', { kind: 'revoke', node: shortId(key) })]
        : [])
    ]
  }))
}

export interface MonitorFacts {
  readonly nodes: readonly KnownNode[]
  readonly peers: number
  readonly runsForMs: number
}

/** Without a peer, a monitor cannot tell lost servers from a fault of its own network. */
export function unheardFleet({ nodes, peers, runsForMs }: MonitorFacts): readonly Problem[] {
  const servers = nodes.filter(({ kind, revoked }) => kind !== 'library' && revoked !== true)
  const expected = servers.filter(({ departure }) => departure !== 'stopped')
  const isHeard = ({ kind, ageMs }: KnownNode): boolean =>
    kind === null ? peers > 0 && ageMs < censusAgeMaxMs : ageMs < graceMs
  if (runsForMs < graceMs || servers.some(isHeard) || servers.some(isLost)) return []
  // A server whose notice of a stop is a day old no longer explains the silence.
  const missed = expected.filter(({ ageMs }) => ageMs < listedForMs)
  const isExplained = nodes.some(
    ({ kind, departure, ageMs }) =>
      kind === 'library' || (departure === 'stopped' && ageMs < listedForMs)
  )
  if (missed.length === 0 && isExplained) return []
  const silentMs = Math.min(runsForMs, ...servers.map(({ ageMs }) => ageMs))
  const missing = missed.length === 0 ? '' : ` (missing: ${listNames(missed, nodes)})`
  const text = `no node has answered for ${roughly(silentMs)}${missing}: either all are down, or this monitor cannot reach them`
  const remedies = [remedy('to ask them, from another machine', { kind: 'nodes' })]
  const figure = seconds(silentMs)
  return [{ ...ofNetwork, kind: 'unheard', severity: 'critical', text, figure, remedies }]
}

function isLost({ state, departure, ageMs }: KnownNode): boolean {
  return state === 'offline' && departure === 'lost' && ageMs >= graceMs && ageMs < listedForMs
}
