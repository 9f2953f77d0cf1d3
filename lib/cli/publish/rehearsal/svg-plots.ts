/** SVG plots for the rehearsal report. */
import { DAY, HOUR, MINUTE } from '../../../core/base/units.ts'
import type { SimulationResult } from '../../../publisher/sim/result.ts'
import { binned } from './bins.ts'
import { roundAbove } from './text-charts.ts'

/** Lines and bars are drawn in a square of this side, which the page stretches. */
const side = 1_000
const steps = [5 * MINUTE, 15 * MINUTE, 30 * MINUTE, HOUR, 2 * HOUR, 3 * HOUR, 6 * HOUR, 12 * HOUR]
const maxTicks = 6
/** More lines are unreadable and slow to render. */
export const maxPlotLines = 200

/** An axis label at a position from 0 to 1. */
interface Tick {
  readonly at: number
  readonly text: string
}

/** Plots adoption over time, one line per run, coloured by outcome. */
export function curvesPlot(all: readonly SimulationResult[]): string {
  const results = all.slice(0, maxPlotLines)
  const longestMs = Math.max(...results.map(({ restedMs }) => restedMs), HOUR)
  const top = roundAbove(Math.max(...results.map(highest)))
  const lines = results.map(({ curve, nodes, ending }) => {
    const points = curve.map(({ atMs, upgraded }) => {
      return `${x(atMs / longestMs)} ${y(upgraded / nodes / top)}`
    })
    const line = `<path class="line ${ending}" d="M${points.join('L')}"/>`
    if (results.length > 1 || points.length === 0) return line
    const right = x((curve.at(-1)?.atMs ?? 0) / longestMs)
    const below = `M0 ${side}L${points.join('L')}L${right} ${side}Z`
    return `<path class="area ${ending}" d="${below}"/>${line}`
  })
  const [only] = results
  const opened = results.length === 1 && only !== undefined ? stagesPath(only, longestMs) : ''
  return plot([opened, ...lines], timeTicks(longestMs), shareTicks(top))
}

function highest({ curve, nodes }: SimulationResult): number {
  return Math.max(0, ...curve.map(({ upgraded }) => upgraded)) / nodes
}

/** A thin line where each stage opened. */
function stagesPath({ moments }: SimulationResult, longestMs: number): string {
  const first = new Map<number, number>()
  for (const { stage, atMs } of moments) if (!first.has(stage)) first.set(stage, atMs)
  first.delete(0)
  const lines = [...first.values()].map((atMs) => `M${x(atMs / longestMs)} 0V${side}`)
  return `<path class="stage" d="${lines.join('')}"/>`
}

/** Histogram of exposure at the halt. */
export function exposurePlot(results: readonly SimulationResult[]): string {
  const shares = results.map(({ exposed, nodes }) => exposed / nodes)
  const top = roundAbove(Math.max(0, ...shares))
  return histogram(
    shares.map((share) => share / top),
    shareTicks(top)
  )
}

/** Histogram of run durations. */
export function timesPlot(results: readonly SimulationResult[]): string {
  const longestMs = Math.max(...results.map(({ endedMs }) => endedMs), HOUR)
  return histogram(
    results.map(({ endedMs }) => endedMs / longestMs),
    timeTicks(longestMs)
  )
}

function histogram(shares: readonly number[], xTicks: readonly Tick[]): string {
  const counts = binned(shares)
  const max = Math.max(...counts, 1)
  const step = side / counts.length
  const bars = counts.map((count, i) => {
    const top = y(count / max)
    return `<path class="bar" d="M${i * step + 1} ${side}V${top}H${(i + 1) * step - 1}V${side}Z"/>`
  })
  return plot(bars, xTicks, [
    { at: 0, text: '0' },
    { at: 1, text: String(max) }
  ])
}

/** The plot stretches to the available width; its labels keep their size. */
function plot(parts: readonly string[], xTicks: readonly Tick[], yTicks: readonly Tick[]): string {
  const grid = yTicks.map(({ at }) => `M0 ${y(at)}H${side}`).join('')
  return [
    '<figure>',
    `<div class="up">${yTicks.map((tick) => mark(tick, 'bottom')).join('')}</div>`,
    `<svg viewBox="0 0 ${side} ${side}" preserveAspectRatio="none" aria-hidden="true">`,
    `<path class="grid" d="${grid}"/>${parts.join('')}</svg>`,
    `<div class="across">${xTicks.map((tick) => mark(tick, 'left')).join('')}</div>`,
    '</figure>'
  ].join('')
}

function mark({ at, text }: Tick, edge: 'bottom' | 'left'): string {
  return `<span style="${edge}:${Math.round(at * 1_000) / 10}%">${text}</span>`
}

function shareTicks(top: number): readonly Tick[] {
  return [0, 0.5, 1].map((at) => ({ at, text: `${Math.round(at * top * 1_000) / 10} %` }))
}

/** Returns zero and up to six round times, all in one unit. */
function timeTicks(longestMs: number): readonly Tick[] {
  const days = Math.ceil(longestMs / DAY / maxTicks) * DAY
  const stepMs = steps.find((step) => longestMs / step <= maxTicks) ?? days
  const [unitMs, unit] = stepMs < HOUR ? [MINUTE, 'min'] : stepMs < DAY ? [HOUR, 'h'] : [DAY, 'd']
  return Array.from({ length: Math.floor(longestMs / stepMs) + 1 }, (_, i) => ({
    at: (i * stepMs) / longestMs,
    text: i === 0 ? '0' : `${(i * stepMs) / unitMs} ${unit}`
  }))
}

function x(share: number): number {
  return Math.round(side * share)
}

function y(share: number): number {
  return Math.round(side * (1 - share))
}
