import type { SimulationEnding, SimulationResult } from '../../../sim/result.ts'
import type { SimulationSummary } from '../../../sim/summary.ts'
import { pluralize } from '../../../base/format-text.ts'
import { formatDuration, formatShare } from '../../../base/quantities.ts'
import { curvesPlot, exposurePlot, maxPlotLines, timesPlot } from './svg-plots.ts'
import { style } from './style.ts'
import { formatEnding, evidenceText, formatExposure, stageRows, whyLines } from './text-report.ts'

export interface RehearsalReport {
  /** The fleet and the plan, a few words each. */
  readonly facts: readonly string[]
  /** The command line that gives the same page again. */
  readonly command: string
  readonly stories: readonly SimulationResult[]
  readonly summary: SimulationSummary
}

/** Renders a rehearsal as a self-contained HTML page. */
export function rehearsalPage({ facts, command, stories, summary }: RehearsalReport): string {
  const [only] = stories
  const isOne = stories.length === 1 && only !== undefined
  const title = isOne ? formatEnding(only) : endingsWords(summary)
  return [
    '<!doctype html><html lang="en"><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width">',
    `<title>${escape(title)}</title><style>${style}</style><main>`,
    `<h1>${escape(title)}</h1>`,
    `<p class="facts">${facts.map((fact) => `<span>${escape(fact)}</span>`).join(' ')}</p>`,
    ...(isOne ? renderSingleRun(only) : renderRuns(stories, summary)),
    `<footer><p>Simulated. The same seed gives the same result:</p>`,
    `<pre>${escape(command)}</pre></footer></main></html>`,
    ''
  ].join('\n')
}

function renderSingleRun(story: SimulationResult): readonly string[] {
  const { exposed, failed, upgraded, nodes } = story
  const [head = [], ...rows] = stageRows(story)
  return [
    numbers([
      [formatExposure(story), `of the fleet had it: ${pluralize(exposed, 'node')}`],
      [String(failed), `${failed === 1 ? 'node' : 'nodes'} it failed on`],
      [String(upgraded), `of ${pluralize(nodes, 'node')} run it in the end`]
    ]),
    ...whyLines(story).map((reason) => `<p class="note">${escape(reason)}</p>`),
    '<h2>Share of the fleet on the new release</h2>',
    curvesPlot([story]),
    '<p class="note">A dotted line: a stage opens.</p>',
    '<h2>Stages</h2>',
    `<div class="wide"><table><thead>${row('th', head)}<tbody>`,
    ...rows.map((cells) => row('td', cells)),
    '</table></div>',
    `<p class="note">${evidenceText}.</p>`
  ]
}

function renderRuns(
  stories: readonly SimulationResult[],
  summary: SimulationSummary
): readonly string[] {
  const { endings, exposedPpm, endedMs, failed, runs } = summary
  const halted = stories.filter(({ ending }) => ending === 'halted')
  const drawn = runs > maxPlotLines ? `, the first ${maxPlotLines} of ${runs}` : ''
  const keys = endingsOf(endings).map(
    ([ending, count]) => `<span class="key ${ending}">${count} ${ending}</span>`
  )
  return [
    numbers([
      [exposedPpm === null ? 'none' : formatShare(exposedPpm), 'of the fleet had it at a halt'],
      [String(failed), `${failed === 1 ? 'node' : 'nodes'} it failed on`],
      [formatDuration(endedMs), 'until the rollout ended']
    ]),
    '<p class="note">Medians: half of the plays had less.</p>',
    '<h2>Share of the fleet on the new release</h2>',
    curvesPlot(stories),
    `<p class="note">${keys.join(' ')} One line a play${drawn}.</p>`,
    ...(halted.length === 0
      ? []
      : ['<h2>Share of the fleet that had it when it was halted</h2>', exposurePlot(halted)]),
    '<h2>Time until the rollout ended</h2>',
    timesPlot(stories)
  ]
}

/** `58 of 100 plays completed, 42 halted`. */
function endingsWords({ runs, endings }: SimulationSummary): string {
  const [[first, most] = ['unfinished', 0], ...others] = endingsOf(endings)
  const rest = others.map(([ending, count]) => `, ${count} ${ending}`).join('')
  return `${most} of ${pluralize(runs, 'play')} ${first}${rest}`
}

/** Lists the outcomes that occurred, most frequent first. */
function endingsOf(
  endings: SimulationSummary['endings']
): readonly (readonly [SimulationEnding, number])[] {
  const order: readonly SimulationEnding[] = ['halted', 'completed', 'stalled', 'unfinished']
  return order
    .map((ending) => [ending, endings[ending]] as const)
    .filter(([, count]) => count > 0)
    .toSorted(([, a], [, b]) => b - a)
}

function numbers(all: readonly (readonly [string, string])[]): string {
  const items = all.map(([value, what]) => `<li><b>${escape(value)}</b> ${escape(what)}</li>`)
  return `<ul class="numbers">${items.join('')}</ul>`
}

function row(tag: 'th' | 'td', cells: readonly string[]): string {
  return `<tr>${cells.map((cell) => `<${tag}>${escape(cell)}`).join('')}`
}

function escape(text: string): string {
  return text.replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`)
}
