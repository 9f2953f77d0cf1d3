/** Charts how many nodes have served the current release, and how many other versions. */
import { h, type ComponentChild } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import UPlot from 'uplot'
import type { AdoptionPoint, DashboardData, RolloutSummary } from '../../fleet/types.ts'
import { card, el, placeholder } from './elements.ts'

const title = 'Serving nodes by version'
const height = 200
/** Once a rollout has ended, the chart goes on for at least this long after the last change. */
const minTailMs = 60_000

export function adoptionCard(fleet: DashboardData, rollout: RolloutSummary): ComponentChild {
  const { release, label, headline } = rollout
  const recorded = fleet.adoption[release] ?? []
  const [first, last] = [recorded[0], recorded.at(-1)]
  if (first === undefined || last === undefined) {
    return card(title, null, placeholder('No data yet', 'The chart starts once a node serves.'))
  }
  const [lastMs, running, nodes] = last
  // A finished rollout would otherwise shrink to the left edge over time.
  const tailMs = headline.tone === 'busy' ? Infinity : Math.max(minTailMs, (lastMs - first[0]) / 4)
  const endMs = Math.max(lastMs + 1_000, Math.min(fleet.atMs, lastMs + tailMs))
  const points: readonly AdoptionPoint[] = [...recorded, [endMs, running, nodes]]
  const legend = [el('span', 'key old', 'other versions'), el('span', 'key new', label)]
  return card(
    title,
    legend,
    h(Chart, { points, label: `${running} serve ${label}, and ${nodes - running} another version` })
  )
}

function Chart({
  points,
  label
}: {
  readonly points: readonly AdoptionPoint[]
  readonly label: string
}): ComponentChild {
  const container = useRef<HTMLDivElement>(null)
  const plot = useRef<UPlot | null>(null)
  useLayoutEffect(() => {
    const element = container.current
    if (element === null) return undefined
    const chart = (plot.current = new UPlot(chartOptions(element), [[], [], []], element))
    const observer = new ResizeObserver(() => chart.setSize({ width: element.clientWidth, height }))
    observer.observe(element)
    return () => {
      observer.disconnect()
      chart.destroy()
    }
  }, [])
  useLayoutEffect(() => {
    plot.current?.setData([
      points.map(([atMs]) => atMs / 1_000),
      points.map(([, running, nodes]) => nodes - running),
      points.map(([, running]) => running)
    ])
  }, [points])
  return h('div', { ref: container, class: 'chart', role: 'img', 'aria-label': label })
}

function chartOptions(element: HTMLElement): UPlot.Options {
  const color = (name: string) => () => getComputedStyle(element).getPropertyValue(`--${name}`)
  const paths = UPlot.paths.stepped?.({ align: 1 })
  const line = { width: 2, points: { show: false }, ...(paths && { paths }) }
  const axis = {
    stroke: color('muted'),
    ticks: { show: false },
    font: '12px Inter, system-ui, sans-serif'
  }
  const wholeSteps = [1, 10, 100, 1_000, 10_000, 100_000].flatMap((n) => [n, 2 * n, 5 * n])
  return {
    width: element.clientWidth,
    height,
    legend: { show: false },
    cursor: { show: false },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(1, max) * 1.05] } },
    axes: [
      { ...axis, size: 28, space: 110, grid: { show: false }, values: timeLabels },
      { ...axis, size: 44, incrs: wholeSteps, grid: { stroke: color('line'), width: 1 } }
    ],
    series: [
      {},
      { ...line, stroke: color('old') },
      { ...line, stroke: color('busy'), fill: color('area') }
    ]
  }
}

function timeLabels(_plot: UPlot, ticks: number[]): string[] {
  const stepS = (ticks[1] ?? 0) - (ticks[0] ?? 0)
  const format = new Intl.DateTimeFormat(undefined, {
    weekday: stepS >= 4 * 3_600 ? 'short' : undefined,
    hour: '2-digit',
    minute: '2-digit',
    second: stepS < 60 ? '2-digit' : undefined,
    hourCycle: 'h23'
  })
  return ticks.map((tick) => (Number.isInteger(tick) ? format.format(tick * 1_000) : ''))
}
