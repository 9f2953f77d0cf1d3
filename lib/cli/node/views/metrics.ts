import {
  counter,
  formatPrometheus,
  gauge,
  sample,
  type Labels,
  type Metric
} from '../../../core/base/prometheus.ts'
import type { NodeStatus } from '../../../daemon/status/node-status.ts'
import {
  latencyBoundMs,
  latencyBucketsPerDoubling,
  type AppMeasurement,
  type Measurements,
  type RequestCounts
} from '../../../core/records/measurement.ts'

/** Formats a status as Prometheus text (0.0.4). Metric names and labels are a stable API. */
export function formatMetrics(status: NodeStatus): string {
  return formatPrometheus([...collectMetrics(status), ...measuredMetrics(status.measurements)])
}

function collectMetrics(status: NodeStatus): readonly Metric[] {
  const { running, app, trust, freshness, rollout } = status
  const none: Metric['values'] = []
  const isData = app === null && status.machine?.data !== undefined
  const health = app?.health ?? status.machine?.service?.health
  return [
    gauge(
      'running_info',
      'The active release.',
      running === null ? none : sample(1, { release: running.release, label: running.label })
    ),
    gauge('state_info', 'State of the upgrade.', sample(1, { state: status.state })),
    gauge('held', 'Whether the operator holds upgrades.', sample(status.held ? 1 : 0)),
    gauge('peers', 'Connected peers.', sample(status.peers)),
    gauge(
      'app_up',
      'Whether the app has a process.',
      isData ? none : sample((app?.pid ?? null) === null ? 0 : 1)
    ),
    gauge(
      'app_well',
      'Whether the app answers its probes.',
      health === undefined ? none : sample(health === 'well' ? 1 : 0)
    ),
    counter(
      'app_restarts_total',
      'Unexpected exits of the app since it was started.',
      app === null ? none : sample(app.restarts)
    ),
    counter(
      'app_requests_cut_total',
      'Connections closed with a request in flight.',
      app === null ? none : sample(app.lost)
    ),
    gauge(
      'quarantined',
      'Releases in quarantine, by reason.',
      ['host', 'own', 'fleet'].flatMap((why) =>
        sample(status.quarantine.filter((entry) => entry.why === why).length, { why })
      )
    ),
    gauge(
      'trust_expires_seconds',
      'Unix time at which the trust expires.',
      trust === null ? none : sample(Math.floor(trust.expiresMs / 1_000))
    ),
    gauge(
      'beacon_age_seconds',
      'Age of the newest beacon.',
      freshness.ageMs === null ? none : sample(Math.floor(freshness.ageMs / 1_000))
    ),
    gauge(
      'rollout_stage',
      'Stage of the live rollout.',
      rollout === null ? none : sample(rollout.stage, { phase: rollout.phase })
    ),
    gauge(
      'alarm',
      'Active alarms.',
      status.alarms.flatMap((code) => sample(1, { code }))
    )
  ]
}

export function measuredMetrics(measurements: Measurements | undefined): readonly Metric[] {
  if (measurements === undefined) return []
  const { apps, split } = measurements
  const each = (read: (app: AppMeasurement) => Metric['values'] | null): Metric['values'] =>
    apps.flatMap((app) =>
      (read(app) ?? []).map((entry) => ({
        ...entry,
        labels: { release: app.release, slot: app.slot, ...entry.labels }
      }))
    )
  const count = (key: Exclude<keyof RequestCounts, 'latency' | 'local'>): Metric['values'] =>
    each(({ http }) => http && sample(http[key]))
  return [
    counter('app_requests_total', 'Requests answered or dropped.', count('requests')),
    counter('app_server_errors_total', 'Responses with status 5xx.', count('serverErrors')),
    counter('app_resets_total', 'Requests dropped or answered incompletely.', count('resets')),
    counter('app_client_aborts_total', 'Requests that the client gave up.', count('aborted')),
    {
      name: 'app_latency_seconds',
      help: 'Time from a request to the head of its response.',
      type: 'histogram',
      values: each(({ http }) => http && histogram(http))
    },
    counter(
      'app_outcomes_total',
      'Requests and connections, by outcome.',
      each(({ outcomes }) =>
        Object.entries(outcomes ?? {}).flatMap(([outcome, total]) => sample(total, { outcome }))
      )
    ),
    counter(
      'app_output_lines_total',
      'Lines that the app printed.',
      each(({ output }) => (output === undefined ? null : sample(output.lines)))
    ),
    counter(
      'app_output_errors_total',
      'Errors that the app printed.',
      each(({ output }) => (output === undefined ? null : sample(output.errors)))
    ),
    gauge(
      'app_unmeasured',
      'Why requests are not measured.',
      each(({ unmeasured }) => unmeasured && sample(1, { reason: unmeasured }))
    ),
    counter(
      'app_cpu_seconds_total',
      'CPU time of the app.',
      each(({ cpuMs }) => (cpuMs === null ? null : sample(cpuMs / 1_000)))
    ),
    gauge(
      'app_memory_bytes',
      'Resident memory of the app.',
      each(({ memoryBytes }) => (memoryBytes === null ? null : sample(memoryBytes)))
    ),
    {
      name: 'app_metric',
      help: 'Readings of the named metrics of the app.',
      type: 'summary',
      values: each(({ metrics }) =>
        Object.entries(metrics).flatMap(([name, totals]) => sumAndCount(totals, { name }))
      )
    },
    gauge(
      'app_traffic_share',
      'Share of new traffic during a split.',
      each(({ slot }) => split && sample(slot === split.slot ? split.share : 1 - split.share))
    )
  ]
}

/** One bucket per doubling keeps the output short. */
function histogram({ latency, latencySumMs }: RequestCounts): Metric['values'] {
  let count = 0
  const buckets = latency.flatMap((inBucket, bucket) => {
    count += inBucket
    const bound = latencyBoundMs(bucket) / 1_000
    if (bucket % latencyBucketsPerDoubling !== 0 && bound !== Infinity) return []
    const le = bound === Infinity ? '+Inf' : String(bound)
    return [{ suffix: '_bucket', labels: { le }, value: count }]
  })
  return [...buckets, ...sumAndCount({ sum: latencySumMs / 1_000, count }, {})]
}

function sumAndCount(totals: { sum: number; count: number }, labels: Labels): Metric['values'] {
  return [
    { suffix: '_sum', labels, value: totals.sum },
    { suffix: '_count', labels, value: totals.count }
  ]
}
