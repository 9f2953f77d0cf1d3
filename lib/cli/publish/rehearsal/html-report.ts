import type {
  SimulationEnding,
  SimulationResult,
  SimulationSummary
} from '../../../publisher/sim/result.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import { DAY, HOUR, MINUTE } from '../../../core/base/units.ts'
import {
  formatEnding,
  evidenceText,
  formatExposure,
  stageRows,
  unfinishedReasonLines
} from './text-report.ts'
import { binned, roundAbove } from './text-charts.ts'

export interface RehearsalReport {
  /** Short descriptions of the fleet and plan. */
  readonly facts: readonly string[]
  /** The command line that reproduces the report. */
  readonly command: string
  readonly results: readonly SimulationResult[]
  readonly summary: SimulationSummary
}

/** Renders a rehearsal as a self-contained HTML page. */
export function rehearsalPage({ facts, command, results, summary }: RehearsalReport): string {
  const [only] = results
  const isOne = results.length === 1 && only !== undefined
  const title = isOne ? formatEnding(only) : formatEndings(summary)
  return [
    '<!doctype html><html lang="en"><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width">',
    `<title>${escape(title)}</title><style>${style}</style><main>`,
    `<h1>${escape(title)}</h1>`,
    `<p class="facts">${facts.map((fact) => `<span>${escape(fact)}</span>`).join(' ')}</p>`,
    ...(isOne ? renderSingleRun(only) : renderRuns(results, summary)),
    `<footer><p>Simulated. The same seed gives the same result:</p>`,
    `<pre>${escape(command)}</pre></footer></main></html>`,
    ''
  ].join('\n')
}

function renderSingleRun(result: SimulationResult): readonly string[] {
  const { exposed, failed, upgraded, nodes } = result
  const [head = [], ...rows] = stageRows(result)
  return [
    renderFigures([
      [formatExposure(result), `of the fleet exposed: ${pluralize(exposed, 'node')}`],
      [String(failed), `${failed === 1 ? 'node' : 'nodes'} failed`],
      [String(upgraded), `of ${pluralize(nodes, 'node')} run it in the end`]
    ]),
    ...unfinishedReasonLines(result).map((reason) => `<p class="note">${escape(reason)}</p>`),
    '<h2>Share of the fleet on the new release</h2>',
    curvesPlot([result]),
    '<p class="note">Dotted lines mark the start of each stage.</p>',
    '<h2>Stages</h2>',
    `<div class="wide"><table><thead>${row('th', head)}<tbody>`,
    ...rows.map((cells) => row('td', cells)),
    '</table></div>',
    `<p class="note">${evidenceText}.</p>`
  ]
}

function renderRuns(
  results: readonly SimulationResult[],
  summary: SimulationSummary
): readonly string[] {
  const { endings, exposedPpm, endedMs, failed, runs } = summary
  const halted = results.filter(({ ending }) => ending === 'halted')
  const drawn = runs > maxPlotLines ? `, the first ${maxPlotLines} of ${runs}` : ''
  const keys = sortedEndings(endings).map(
    ([ending, count]) => `<span class="key ${ending}">${count} ${ending}</span>`
  )
  return [
    renderFigures([
      [exposedPpm === null ? 'none' : formatShare(exposedPpm), 'of the fleet exposed at a halt'],
      [String(failed), `${failed === 1 ? 'node' : 'nodes'} failed`],
      [formatDuration(endedMs), 'until the rollout ended']
    ]),
    '<p class="note">Values are medians across runs.</p>',
    '<h2>Share of the fleet on the new release</h2>',
    curvesPlot(results),
    `<p class="note">${keys.join(' ')} One line per run${drawn}.</p>`,
    ...(halted.length === 0
      ? []
      : ['<h2>Share of the fleet exposed at the halt</h2>', exposurePlot(halted)]),
    '<h2>Time until the rollout ended</h2>',
    timesPlot(results)
  ]
}

/** For example, `58 of 100 runs completed, 42 halted`. */
function formatEndings({ runs, endings }: SimulationSummary): string {
  const [[first, firstCount] = ['unfinished', 0], ...others] = sortedEndings(endings)
  const rest = others.map(([ending, count]) => `, ${count} ${ending}`).join('')
  return `${firstCount} of ${pluralize(runs, 'run')} ${first}${rest}`
}

/** Lists the outcomes that occurred, most frequent first. */
function sortedEndings(
  endings: SimulationSummary['endings']
): readonly (readonly [SimulationEnding, number])[] {
  const order: readonly SimulationEnding[] = ['halted', 'completed', 'stalled', 'unfinished']
  return order
    .map((ending) => [ending, endings[ending]] as const)
    .filter(([, count]) => count > 0)
    .toSorted(([, a], [, b]) => b - a)
}

function renderFigures(all: readonly (readonly [string, string])[]): string {
  const items = all.map(([value, caption]) => `<li><b>${escape(value)}</b> ${escape(caption)}</li>`)
  return `<ul class="numbers">${items.join('')}</ul>`
}

function row(tag: 'th' | 'td', cells: readonly string[]): string {
  return `<tr>${cells.map((cell) => `<${tag}>${escape(cell)}`).join('')}`
}

function escape(text: string): string {
  // oxlint-disable-next-line messages/no-matching -- It only escapes characters.
  return text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`)
}

/** Lines and bars are drawn in a square of this side, which the page stretches. */
const side = 1_000
const steps = [5 * MINUTE, 15 * MINUTE, 30 * MINUTE, HOUR, 2 * HOUR, 3 * HOUR, 6 * HOUR, 12 * HOUR]
const maxTicks = 6
/** More lines are unreadable and slow to render. */
const maxPlotLines = 200

/** An axis label at a position from 0 to 1. */
interface Tick {
  readonly at: number
  readonly text: string
}

/** Plots adoption over time, one line per run, coloured by outcome. */
function curvesPlot(all: readonly SimulationResult[]): string {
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
function exposurePlot(results: readonly SimulationResult[]): string {
  const shares = results.map(({ exposed, nodes }) => exposed / nodes)
  const top = roundAbove(Math.max(0, ...shares))
  return histogram(
    shares.map((share) => share / top),
    shareTicks(top)
  )
}

/** Histogram of run durations. */
function timesPlot(results: readonly SimulationResult[]): string {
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

/** Report stylesheet, colour-blind safe in light and dark modes. */
const style = `
:root{color-scheme:light dark;--text:#1c2024;--soft:#60646c;--line:#dfe1e6;--back:#fff;
--halted:#c8400f;--completed:#0b68cb;--stalled:#7552c4;--unfinished:#80838d}
@media(prefers-color-scheme:dark){:root{--text:#eceef0;--soft:#a0a6ae;--line:#33383f;--back:#111418;
--halted:#ff8f61;--completed:#6cb6ff;--stalled:#b69cf0;--unfinished:#8b949e}}
.halted{--own:var(--halted)}.completed{--own:var(--completed)}
.stalled{--own:var(--stalled)}.unfinished{--own:var(--unfinished)}
body{margin:0;background:var(--back);color:var(--text);font:16px/1.5 system-ui,sans-serif}
main{max-width:46rem;margin:0 auto;padding:2.5rem 1.25rem}
h1{font-size:1.9rem;line-height:1.2;margin:0 0 .6rem;text-wrap:balance}
h1::first-letter,.note::first-letter{text-transform:uppercase}
h2{font-size:1.05rem;margin:2.5rem 0 1rem}
.facts,.note,footer{color:var(--soft)}
.facts{margin:0 0 2rem}.facts span{white-space:nowrap}
.facts span:not(:last-child)::after{content:" ·"}
.note,footer{font-size:.875rem}
.numbers{display:grid;grid-template-columns:repeat(auto-fit,minmax(10rem,1fr));gap:1rem 2rem;
list-style:none;margin:0;padding:0;color:var(--soft);line-height:1.35}
.numbers b{display:block;color:var(--text);font-size:1.9rem;line-height:1.2;font-weight:600}
figure{display:grid;grid-template-columns:3.5rem 1fr;margin:0;font-size:.8rem;color:var(--soft)}
figure svg{display:block;width:100%;height:15rem;overflow:visible}
.up,.across{position:relative}.across{grid-column:2;height:1.75rem}
.up span,.across span{position:absolute;white-space:nowrap}
.up span{right:.6rem;transform:translateY(50%)}
.across span{top:.4rem;transform:translateX(-50%)}
path{fill:none;stroke:none;vector-effect:non-scaling-stroke}
.grid,.stage{stroke:var(--line)}.stage{stroke-dasharray:2 3;stroke:var(--soft);opacity:.6}
.line{stroke:var(--own);stroke-width:2;stroke-linejoin:round}.line:not(.area+.line){opacity:.45}
.area{fill:var(--own);opacity:.15}.bar{fill:var(--completed)}
.key{margin-right:1rem;white-space:nowrap}
.key::before{content:"";display:inline-block;width:.7em;height:.7em;margin-right:.4em;
border-radius:50%;background:var(--own)}
.wide{overflow-x:auto}table{border-collapse:collapse;font-size:.875rem;width:100%}
th,td{text-align:left;padding:.4rem .9rem .4rem 0;border-bottom:1px solid var(--line);
font-variant-numeric:tabular-nums}
td{white-space:nowrap}th{color:var(--soft);font-weight:500;vertical-align:bottom}
footer{margin-top:3rem}pre{white-space:pre-wrap;overflow-wrap:anywhere;margin:0}
`
