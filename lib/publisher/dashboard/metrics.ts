import { formatPrometheus, gauge, sample, type Metric } from '../../core/base/prometheus.ts'
import type { FleetSnapshot, Rates, RolloutSummary } from '../fleet/types.ts'
import { nodeStates } from '../../core/records/status-report.ts'

const states: readonly string[] = [...nodeStates, 'offline', 'unknown']

const seconds = (ms: number | null): number | null => ms && ms / 1_000
const optional = (value: number | null, labels = {}): Metric['values'] =>
  value === null ? [] : sample(value, labels)

/**
 * Formats the fleet's metrics. Unknown values are omitted. No label is chosen by a node, so nodes
 * cannot create series.
 */
export function formatFleetMetrics(fleet: FleetSnapshot): string {
  const { peers, trust, rollouts } = fleet
  return formatPrometheus([
    gauge('fleet_peers', 'Peers of the dashboard.', sample(peers)),
    gauge(
      'fleet_report_age_seconds',
      'Age of the newest node report.',
      optional(seconds(fleet.ageMs))
    ),
    gauge(
      'fleet_trust_expiry_timestamp_seconds',
      'When the trust expires.',
      optional(seconds(trust && trust.expiresMs))
    ),
    gauge(
      'fleet_rollout_info',
      'The current release of a channel and its state.',
      rollouts.flatMap(({ channel, release, label, state }) =>
        sample(1, { channel, release, label, state })
      )
    ),
    ...(peers === 0 ? [] : [...nodeMetrics(fleet), ...rolloutMetrics(rollouts)])
  ])
}

function nodeMetrics(fleet: FleetSnapshot): readonly Metric[] {
  const { nodes, releases } = fleet
  const reported = nodes.map(({ state }) => (states.includes(state) ? state : 'unknown'))
  return [
    gauge('fleet_size', 'Number of nodes; an estimate if sampled.', sample(fleet.total)),
    gauge(
      'fleet_sampled',
      'Whether node counts cover only a sample.',
      sample(Number(fleet.sample))
    ),
    gauge(
      'fleet_nodes',
      'Nodes by state.',
      states.flatMap((state) =>
        sample(reported.filter((other) => other === state).length, { state })
      )
    ),
    gauge(
      'fleet_release_nodes',
      'Nodes by running release.',
      releases.flatMap(({ channel, release, label }) =>
        sample(nodes.filter((node) => node.release === release).length, { channel, release, label })
      )
    )
  ]
}

function rolloutMetrics(rollouts: readonly RolloutSummary[]): readonly Metric[] {
  const byChannel = (read: (rollout: RolloutSummary) => number | null) =>
    rollouts.flatMap((rollout) => optional(read(rollout), { channel: rollout.channel }))
  const byVersion = (read: (rates: Rates) => number | null) =>
    rollouts.flatMap(({ channel, rates }) =>
      (['old', 'new'] as const).flatMap((version) =>
        optional(rates && read(rates[version]), { channel, version })
      )
    )
  return [
    gauge(
      'fleet_rollout_failures',
      'Nodes on which the release failed.',
      byChannel(({ failures }) => failures)
    ),
    gauge(
      'fleet_rollout_remaining_seconds',
      'Estimated time left.',
      byChannel(({ leftMs }) => seconds(leftMs))
    ),
    gauge(
      'fleet_error_ratio',
      'Share of failed requests on upgraded nodes.',
      byVersion(({ errors, requests }) => (requests === 0 ? null : errors / requests))
    ),
    gauge(
      'fleet_latency_p95_seconds',
      'Mean p95 latency on upgraded nodes.',
      byVersion(({ p95Ms }) => seconds(p95Ms))
    )
  ]
}
