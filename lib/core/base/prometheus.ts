/** The Prometheus text format (0.0.4). */

export type Labels = Readonly<Record<string, string>>

export interface Metric {
  readonly name: string
  readonly help: string
  readonly type: 'gauge' | 'counter' | 'histogram' | 'summary'
  readonly values: readonly {
    readonly labels: Labels
    readonly value: number
    readonly suffix?: string
  }[]
}

/** Of several values with the same labels, only the first is written, since Prometheus rejects repeats. */
export function formatPrometheus(metrics: readonly Metric[]): string {
  const lines = metrics.flatMap(({ name, help, type, values }) => {
    const series = new Map<string, string>()
    for (const { labels, value, suffix = '' } of values) {
      const id = `upswell_${name}${suffix}${formatLabels(labels)}`
      if (!series.has(id)) series.set(id, `${id} ${value}`)
    }
    return [`# HELP upswell_${name} ${help}`, `# TYPE upswell_${name} ${type}`, ...series.values()]
  })
  return `${lines.join('\n')}\n`
}

export function counter(name: string, help: string, values: Metric['values']): Metric {
  return { name, help, type: 'counter', values }
}

export function sample(value: number, labels: Labels = {}): Metric['values'] {
  return [{ labels, value }]
}

export function gauge(name: string, help: string, values: Metric['values']): Metric {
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
