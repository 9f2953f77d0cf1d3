import type { SimulationEnding, SimulationResult } from '../../../publisher/sim/result.ts'
import type { SimulationSummary } from '../../../publisher/sim/summary.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import { curvesPlot, exposurePlot, maxPlotLines, timesPlot } from './svg-plots.ts'
import { style } from './style.ts'
import {
  formatEnding,
  evidenceText,
  formatExposure,
  stageRows,
  unfinishedReasonLines
} from './text-report.ts'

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
  return text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`)
}
