/**
 * Orders the release commands (such as database migrations) of a new fleet, so that they run one at a time.
 * Each node publishes its command's phase in its status, and reads the others' to see who goes first.
 * `findOtherCommands` tells whether this node's failed command may have met another node's database lock.
 */
import { compare, equal, type Bytes } from '../../core/base/bytes.ts'
import { isWithdrawn, type Reporter } from '../../core/evidence/reports/reporter.ts'
import type { OtherCommands } from '../../core/blame/release-command-rows.ts'
import type { CommandPhase } from '../../host/deploy/install/release-command.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import type { StatusReport } from '../../core/records/status-report.ts'
import { statusReason } from '../../core/records/status-reason.ts'

const code = 'release-command'
const phases = {
  queued: { state: 'waiting', text: 'another node may run the release command first' },
  running: { state: 'upgrading', text: 'running the release command' },
  waiting: { state: 'upgrading', text: 'the release command waits for an outage to end' }
} as const

export function withCommandPhase(report: StatusReport, phase: CommandPhase | null): StatusReport {
  if (phase === null) return report
  const { state, text } = phases[phase]
  return { ...report, state, reason: statusReason(code, text) }
}

/**
 * The members that are running the command, or wait to and have a lower key. None once a member
 * runs a release, since its command has then succeeded.
 */
export function countNodesAhead(
  own: { readonly key: Bytes; readonly channel: string },
  members: readonly Pick<KnownStatus, 'key' | 'report'>[]
): number {
  const others = members.filter(
    ({ key, report }) => report.channel === own.channel && compare(key, own.key) !== 0
  )
  if (others.some(({ report }) => report.running !== null)) return 0
  return others.filter(
    ({ key, report: { state, reason } }) =>
      reason?.code === code && (state === phases.running.state || compare(key, own.key) < 0)
  ).length
}

export function findOtherCommands(
  own: { readonly key: Bytes; readonly channel: string; readonly release: Bytes },
  members: readonly Pick<KnownStatus, 'key' | 'report'>[],
  reporters: readonly Reporter[]
): OtherCommands {
  const reports = members.filter(({ key }) => !equal(key, own.key)).map(({ report }) => report)
  const hasBegun = (node: Reporter): boolean =>
    node.arm === 'canary' &&
    !equal(node.key, own.key) &&
    node.result.kind !== 'failed' &&
    !isWithdrawn(node)
  const busy = reports.filter(
    ({ state, reason }) => reason?.code === code && state === phases.running.state
  )
  return {
    running: busy.length,
    runsInChannel: busy.some(({ channel }) => channel === own.channel),
    hasPredecessor:
      reporters.some(hasBegun) ||
      reports.some(({ running }) => running !== null && equal(running, own.release))
  }
}
