/** The one list of current problems that every view shows. It never affects a decision. */
import {
  worksAgain,
  type ChannelFacts,
  type FleetFacts,
  type NodeFacts,
  type TrustFacts
} from './facts.ts'
import { errorRates } from './error-rates.ts'
import { withOtherCopyFirst } from './machine-problems.ts'
import { nodeProblems } from './node-problems.ts'
import { withOutage } from './outage-problem.ts'
import { remedy } from './remedy.ts'
import { problemKinds, type Problem } from './types.ts'
import { formatDuration } from '../base/quantities.ts'
import { SECOND } from '../base/units.ts'
import { renewalPeriodMs } from '../trust/queries/expiry.ts'

/**
 * Worst first: by severity, kind and share of failed requests, and then in the order of the nodes.
 * `silent` adds the problems of nodes that do not answer.
 */
export function listProblems(
  { channels, trust, isLocal = false }: FleetFacts,
  silent: readonly Problem[] = []
): readonly Problem[] {
  return channels
    .flatMap((channel) => {
      const failsOnlyOldVersion = isOnlyOldVersionFailing(channel)
      const subjects = channel.nodes.map((node) => ({
        node,
        channel,
        isLocal,
        failsOnlyOldVersion
      }))
      return withOutage(
        subjects.map((subject) => ({
          subject,
          problems: nodeProblems(subject).map((problem) => withOtherCopyFirst(subject, problem))
        }))
      )
    })
    .concat(trust === undefined ? [] : trustProblems(trust), silent)
    .toSorted(
      (a, b) =>
        Number(b.severity === 'critical') - Number(a.severity === 'critical') ||
        problemKinds.indexOf(a.kind) - problemKinds.indexOf(b.kind) ||
        failedShare(b) - failedShare(a)
    )
}

function trustProblems({ version, leftMs }: TrustFacts): readonly Problem[] {
  if (leftMs > renewalPeriodMs) return []
  const time = formatDuration(Math.abs(leftMs))
  const text =
    leftMs > 0
      ? `trust ${version} expires in ${time}; no node can then be added or upgraded`
      : `trust ${version} expired ${time} ago, so no node can be added or upgraded`
  const severity = leftMs > 0 ? 'warning' : 'critical'
  const figure = { value: Math.round(leftMs / SECOND), unit: 'seconds' } as const
  const remedies = [remedy('to renew it', { kind: 'renew-trust' })]
  return [
    { kind: 'trust', severity, channel: null, node: null, release: null, text, figure, remedies }
  ]
}

function failedShare({ figure }: Problem): number {
  return figure?.unit === 'ratio' ? figure.value : 0
}

/** The mark of a migration that breaks the old version. An outage would reach the canaries too. */
function isOnlyOldVersionFailing({ nodes, rollout }: ChannelFacts): boolean {
  const canaries = nodes.filter(({ release }) => release === rollout?.release)
  const others = nodes.filter(({ release }) => release !== null && release !== rollout?.release)
  const hasTraffic = others.some(({ faults }) => faults?.errors !== undefined)
  const isDoubtful = (node: NodeFacts): boolean => {
    const { regression, diagnosis, processes } = node.faults ?? {}
    const rates = node.rates?.release === rollout?.release ? node.rates : null
    const isUnproven =
      rates === null
        ? hasTraffic && node.state !== 'running'
        : errorRates(node, rates.release).figure !== null
    return isFailing(node) || isUnproven || [regression, diagnosis, processes].some(Boolean)
  }
  if (canaries.length === 0 || canaries.some(isDoubtful)) return false
  return 2 * others.filter(isFailing).length >= others.length
}

function isFailing(node: NodeFacts): boolean {
  const { state, faults } = node
  if (worksAgain(node)) return false
  return state === 'down' || state === 'unhealthy' || faults?.errors !== undefined
}
