/** The one list of current problems that every view shows. It never affects a decision. */
import type { FleetFacts, TrustFacts } from './facts.ts'
import { withOtherCopyFirst } from './machine-problems.ts'
import { nodeProblems } from './node-problems.ts'
import { findOldVersionFailure } from './old-version-failure.ts'
import { withOutage } from './outage-problem.ts'
import { remedy } from './remedy.ts'
import { problemKinds, type Problem } from './types.ts'
import { formatDuration } from '../base/quantities.ts'
import { SECOND } from '../base/units.ts'
import { renewalPeriodMs } from '../trust/queries/trust-dates.ts'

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
      const oldVersionFailure = findOldVersionFailure(channel)
      const subjects = channel.nodes.map((node) => ({ node, channel, isLocal, oldVersionFailure }))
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
