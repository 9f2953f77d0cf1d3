import type { NodeStatus } from '../../../daemon/status/node-status.ts'

type Labels = Readonly<Record<string, string>>

interface Metric {
  readonly name: string
  readonly help: string
  readonly type: 'gauge' | 'counter'
  readonly values: readonly { readonly labels: Labels; readonly value: number }[]
}

/** Formats a status as Prometheus text (0.0.4). Metric names and labels are a stable API. */
export function formatMetrics(status: NodeStatus): string {
  const lines = collectMetrics(status).flatMap(({ name, help, type, values }) => [
    `# HELP upswell_${name} ${help}`,
    `# TYPE upswell_${name} ${type}`,
    ...values.map(({ labels, value }) => `upswell_${name}${formatLabels(labels)} ${value}`)
  ])
  return `${lines.join('\n')}\n`
}

function collectMetrics(status: NodeStatus): readonly Metric[] {
  const { running, app, trust, freshness, rollout } = status
  const none: Metric['values'] = []
  return [
    gauge(
      'running_info',
      'The active release.',
      running === null ? none : sample(1, { release: running.release, label: running.label })
    ),
    gauge('state_info', 'State of the upgrade.', sample(1, { state: status.state })),
    gauge('held', 'Whether the operator holds upgrades.', sample(status.held ? 1 : 0)),
    gauge('peers', 'Connected peers.', sample(status.peers)),
    gauge('app_up', 'Whether the app has a process.', sample((app?.pid ?? null) === null ? 0 : 1)),
    gauge(
      'app_well',
      'Whether the app answers its probes.',
      app?.health === undefined ? none : sample(app.health === 'well' ? 1 : 0)
    ),
    {
      name: 'app_restarts_total',
      help: 'Unexpected exits of the app since it was started.',
      type: 'counter',
      values: app === null ? none : sample(app.restarts)
    },
    {
      name: 'app_requests_cut_total',
      help: 'Connections closed with a request in flight.',
      type: 'counter',
      values: app === null ? none : sample(app.lost)
    },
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

function sample(value: number, labels: Labels = {}): Metric['values'] {
  return [{ labels, value }]
}

function gauge(name: string, help: string, values: Metric['values']): Metric {
  return { name, help, type: 'gauge', values }
}

/** Escapes label values, which may come from a release. */
function formatLabels(labels: Labels): string {
  const parts = Object.entries(labels).map(([name, value]) => {
    const safe = value
      .replaceAll('\\', '\\\\')
      .replaceAll('"', '\\"')
      .replaceAll(/\p{Cc}/gu, ' ')
    return `${name}="${safe}"`
  })
  return parts.length === 0 ? '' : `{${parts.join(',')}}`
}
