/** Formats rehearsal results as text. */
import { PPM } from '../../../base/units.ts'
import type { Effect } from '../../../sim/failure-model.ts'
import type { PhaseSnapshot, SimulationResult } from '../../../sim/result.ts'
import type { SimulationSummary } from '../../../sim/summary.ts'
import { pluralize } from '../../../base/format-text.ts'
import { formatDuration, formatShare } from '../../../base/quantities.ts'

/** How one play ended: `halted in stage 1 of 18 after 4.1 h`. */
export function formatEnding({ ending, stage, stages, endedMs }: SimulationResult): string {
  const inStage = stage === 0 ? ' in its first shadows' : ` in stage ${stage} of ${stages}`
  const where = ending === 'completed' || stages <= 1 ? '' : inStage
  return `${ending}${where} after ${formatDuration(endedMs)}`
}

/** The share of the fleet that ever had the new release. */
export function formatExposure({ exposed, nodes }: SimulationResult): string {
  return formatShare(Math.round((exposed * PPM) / nodes))
}

/** Summarises one run. */
export function storyLine(story: SimulationResult): string {
  const { seed, exposed, failed } = story
  const nodes = `${formatExposure(story)} exposed (${pluralize(exposed, 'node')})`
  return `seed ${seed}: ${formatEnding(story)}: ${nodes}, ${pluralize(failed, 'failure')}`
}

/** Describes the final state. */
export function restLine({ ending, upgraded, nodes }: SimulationResult): string {
  const rest = `${upgraded} of ${pluralize(nodes, 'node')} run the new release`
  return ending === 'halted' ? `after the take-back ${rest}` : `at the end ${rest}`
}

/** Explains why a rollout did not finish and how to continue. */
export function whyLines(story: SimulationResult): readonly string[] {
  const { ending } = story
  if (ending === 'halted' || ending === 'completed') return []
  const reasons = lastReasons(story)
  const lines = reasons.length === 0 ? [] : [`why: ${reasons.join('; ')}`]
  if (ending !== 'stalled') return lines
  const widen = story.stages > 1 ? 'widen lets it go on, ' : ''
  return [...lines, `then people decide: resume measures anew, ${widen}abort ends it`]
}

/** The reasons that many plays stalled for, the most frequent first. */
export function stallLines(stories: readonly SimulationResult[]): readonly string[] {
  const counts = new Map<string, number>()
  for (const story of stories) {
    if (story.ending !== 'stalled') continue
    // Group reasons that differ only in numbers.
    for (const reason of lastReasons(story)) {
      const kind = reason.replaceAll(/\d+/g, 'n')
      counts.set(kind, (counts.get(kind) ?? 0) + 1)
    }
  }
  const all = [...counts].toSorted(([, a], [, b]) => b - a)
  return all.map(([reason, count]) => `stalled, ${count} of ${stories.length}: ${reason}`)
}

function lastReasons({ moments }: SimulationResult): readonly string[] {
  return moments.findLast(({ reasons }) => reasons.length > 0)?.reasons ?? []
}

/** Legend for the E column. */
export const evidenceText =
  'E: how strongly the reports say that it is worse than tolerated; 10 holds, 100 halts'

/** What the first shadows found, where not all of them passed. */
export function shadowLines({ shadows }: SimulationResult): readonly string[] {
  const { ok, failed, unable } = shadows
  if (failed + unable === 0) return []
  return [`first shadows: ${ok} passed, ${failed} failed, ${unable} could not look`]
}

/** A head, and a row per stage that opened; counts are those of the moment it ended. */
export function stageRows({ moments }: SimulationResult): readonly (readonly string[])[] {
  const rows = stagesOf(moments).map(({ stage, opened, baked, last, phases }) => [
    String(stage),
    hours(opened.atMs),
    baked === undefined ? '-' : hours(baked.atMs),
    hours(last.atMs),
    String(last.exposed),
    `${last.treatedFailed} of ${last.treated}`,
    `${last.controlsFailed} of ${last.controls}`,
    last.e < 1_000 ? last.e.toFixed(2) : String(Math.round(last.e)),
    phases.join(', ')
  ])
  const head = ['stage', 'opened', 'baked', 'ended', 'exposed', 'treated failed']
  return [[...head, 'controls failed', 'E', 'then'], ...rows]
}

export function summaryLines(
  { runs, endings, exposedPpm, endedMs }: SimulationSummary,
  effect: Effect
) {
  const { halted, completed, stalled, unfinished } = endings
  const counts = `${halted} halted, ${completed} completed, ${stalled} stalled`
  const more = unfinished === 0 ? '' : `, ${unfinished} unfinished`
  const lines = [`${pluralize(runs, 'run')}: ${counts}${more}; median ${formatDuration(endedMs)}`]
  if (exposedPpm !== null) lines.push(`exposed at the halt, median: ${formatShare(exposedPpm)}`)
  if (effect.tag === 'none' || effect.tag === 'restart') {
    const share = formatShare(Math.round((halted * PPM) / runs))
    lines.push(`false halts: ${halted} of ${runs} (${share})`)
  }
  return lines
}

interface StageRow {
  readonly stage: number
  readonly opened: PhaseSnapshot
  readonly baked: PhaseSnapshot | undefined
  readonly last: PhaseSnapshot
  readonly phases: readonly string[]
}

function stagesOf(moments: readonly PhaseSnapshot[]): readonly StageRow[] {
  const numbers = new Set(moments.map(({ stage }) => stage).filter((stage) => stage > 0))
  return [...numbers].flatMap((stage) => {
    const own = moments.filter((moment) => moment.stage === stage)
    const [opened] = own
    const last = moments.find((moment) => moment.stage > stage) ?? own[own.length - 1]
    if (opened === undefined || last === undefined) return []
    const baked = own.find(({ phase }) => phase === 'baking')
    const after = own.map(({ phase }) => phase).filter((phase) => !quiet.has(phase))
    return [{ stage, opened, baked, last, phases: last.stage > stage ? [...after, 'on'] : after }]
  })
}

const quiet: ReadonlySet<string> = new Set(['filling', 'baking'])

function hours(ms: number): string {
  return `${(ms / 3_600_000).toFixed(1)} h`
}
