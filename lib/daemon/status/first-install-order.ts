/** Lets the nodes of a new fleet run the release command one at a time, by their status reports. */
import { compare, type Bytes } from '../../core/base/bytes.ts'
import type { CommandPhase } from '../../host/deploy/install/release-command.ts'
import type { KnownStatus } from '../../net/gossip/status/status-table.ts'
import type { StatusReport } from '../../core/records/status-report.ts'

const code = 'release-command'
const phases = {
  queued: { state: 'waiting', text: 'another node may run the release command first' },
  running: { state: 'upgrading', text: 'running the release command' }
} as const

export function withCommandPhase(report: StatusReport, phase: CommandPhase | null): StatusReport {
  if (phase === null) return report
  const { state, text } = phases[phase]
  return { ...report, state, reason: { code, text, exitCode: null, signal: null } }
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
