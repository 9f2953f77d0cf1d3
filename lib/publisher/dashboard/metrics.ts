import { formatPrometheus, gauge, sample, type Metric } from '../../core/base/prometheus.ts'
import { problemKinds } from '../../core/problems/problem.ts'
import { isUnheard } from './problem-events.ts'
import type { FleetSnapshot, Rates, RolloutSummary } from '../fleet/types.ts'
import { nodeStates } from '../../core/records/status-report.ts'

const states: readonly string[] = [...nodeStates, 'offline', 'unknown']

const problemSeriesMax = 50

const seconds = (ms: number | null): number | null => ms && ms / 1_000
const optional = (value: number | null, labels = {}): Metric['values'] =>
  value === null ? [] : sample(value, labels)

/**
 * Formats the fleet's metrics. Unknown values are omitted. Only the few worst problems have labels
 * that a node can choose, so nodes cannot create series at will.
 */
export function formatFleetMetrics(fleet: FleetSnapshot): string {
  const { peers, trust, rollouts } = fleet
  return formatPrometheus([
    ...(peers === 0 && !isUnheard(fleet) ? [] : problemMetrics(fleet)),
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
    gauge(
      'fleet_serving_nodes',
      'Nodes that have just reported a working app.',
      rollouts.flatMap(({ channel, serving }) => sample(serving.serving, { channel }))
    ),
    ...(peers === 0 ? [] : [...nodeMetrics(fleet), ...rolloutMetrics(rollouts)])
  ])
}

function problemMetrics({ problems, nodes }: FleetSnapshot): readonly Metric[] {
  const members = new Set(nodes.flatMap(({ key, member }) => (member ? [key] : [])))
  const worst = problems.slice(0, problemSeriesMax).map((problem) => {
    const { kind, channel, node } = problem
    const name = node !== null && members.has(node.key) ? node.name : ''
    return { ...problem, labels: { kind, channel: channel ?? '', node: node?.key ?? '', name } }
  })
  return [
    gauge(
      'fleet_problems',
      'Current problems.',
      problemKinds.flatMap((kind) =>
        ['critical', 'warning'].flatMap((severity) => {
          const found = problems.filter((one) => one.kind === kind && one.severity === severity)
          return sample(found.length, { kind, severity })
        })
      )
    ),
    gauge(
      'fleet_problem_info',
      'The worst problems, each with its node and the command that helps.',
      worst.flatMap(({ labels, severity, remedies }) =>
        sample(1, { ...labels, severity, command: remedies[0]?.command ?? '' })
      )
    ),
    gauge(
      'fleet_problem_figure',
      'The share of failed requests, free bytes or duration of such a problem.',
      worst.flatMap(({ labels, figure }) =>
        figure === null ? [] : sample(figure.value, { ...labels, unit: figure.unit })
      )
    )
  ]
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
