/** Finds the one cause behind several problems of a channel: a fault that does not depend on the version. */
import { listFirst } from '../base/format-text.ts'
import type { ChannelFacts, NodeFacts } from './facts.ts'
import { abort, labelOf, replaceVersion, showOutput, type Subject } from './remedies.ts'
import type { Problem } from './types.ts'

const namedMax = 3
const failingStates = new Set(['crashing', 'unstable', 'unhealthy'])

interface Outage {
  readonly affected: readonly Subject[]
  /** The newer version, if both versions are known to fail. */
  readonly release: string | null
  /** What most of the affected nodes print; empty if unknown. */
  readonly error: string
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
  const outage = findOutage(nodes)
  const problems = nodes.flatMap(({ subject, problems: own }) =>
    own.map((problem): Problem => {
      const isExplained = outage?.affected.includes(subject) === true && isSymptom(subject, problem)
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
  if (release !== null) return { affected, release, error }
  const printing = alike.filter(({ subject }) => error !== '' && errorOf(subject.node) === error)
  // An error that only the canaries print may be the release's own.
  const isOnlyNew = printing.every(({ subject }) => isCanary(channel, subject.node))
  if (isOnlyNew || printing.flatMap(symptomsOf).length < 2) return null
  return { affected: printing.map(({ subject }) => subject), release: null, error }
}

/** The release that fails on this node just as its predecessor does, or null. */
function ownComparison({ faults, rollout, target }: NodeFacts): string | null {
  if (faults?.outage?.release) return faults.outage.release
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
  const isStopped = rollout?.outcome === 'halted' || rollout?.outcome === 'aborted'
  if (compared !== undefined) return isStopped && compared === rollout.release ? null : compared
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

function describe({ affected, release, error }: Outage, first: Subject): Problem {
  const { channel, isLocal } = first
  const witness = affected.find(({ node }) => errorOf(node) !== '') ?? first
  const printed = witness.node.faults?.outage?.line ?? error
  const names = affected.map(({ node }) => node.name)
  const where = isLocal ? '' : ` on ${listFirst(names, namedMax)}`
  const cause = printed === '' ? '' : `, with "${printed}"`
  const problem = { kind: 'outage', severity: 'critical', channel: channel.channel } as const
  const rest = { node: null, release, figure: null }
  const output = showOutput(witness, 'to see the errors')
  if (release === null) {
    const text = `the app fails${where}${cause}; a service that it needs may be down`
    return { ...problem, ...rest, text, remedies: [output, ...replaceVersion(witness)] }
  }
  const label = labelOf(channel, release)
  const isOpen = channel.rollout?.release === release && channel.rollout.outcome === null
  const next = isOpen ? `${label} is not blamed, and will be tried again` : 'neither is blamed'
  const text = `both ${label} and the previous version fail${where}${cause}, as in an outage; ${next}`
  const stop = { ...abort(first, release), purpose: `if ${label} has caused this` }
  return { ...problem, ...rest, text, remedies: [output, ...(isOpen ? [stop] : [])] }
}
