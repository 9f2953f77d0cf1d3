/** Formats rehearsal results as text. */
import { PPM } from '../../../core/base/units.ts'
import type { Effect } from '../../../publisher/sim/failure-model.ts'
import { goodWorkloads } from '../../../publisher/sim/workloads.ts'
import type {
  PhaseSnapshot,
  SimulationResult,
  SimulationSummary
} from '../../../publisher/sim/result.ts'
import { pluralize } from '../../../core/base/format-text.ts'
import { formatDuration, formatShare } from '../../../core/base/quantities.ts'
import { describeWait, describeWaits, type Wait } from '../../../core/rollout/state/wait.ts'

/** Describes how a run ended: `halted in stage 1 of 18 after 4.1 h`. */
export function formatEnding({
  ending,
  stage,
  stages,
  endedMs,
  isBlocked
}: SimulationResult): string {
  const inStage = stage === 0 ? ' in its first shadows' : ` in stage ${stage} of ${stages}`
  const where = ending === 'completed' || stages <= 1 ? '' : inStage
  return `${isBlocked ? 'blocked' : ending}${where} after ${formatDuration(endedMs)}`
}

/** The share of the fleet that ever had the new release. */
export function formatExposure({ exposed, nodes }: SimulationResult): string {
  return formatShare(Math.round((exposed * PPM) / nodes))
}

/** Summarises one run. */
export function runSummaryLine(result: SimulationResult): string {
  const { seed, exposed, failed } = result
  const nodes = `${formatExposure(result)} exposed (${pluralize(exposed, 'node')})`
  return `seed ${seed}: ${formatEnding(result)}: ${nodes}, ${pluralize(failed, 'failure')}${followerText(result)}`
}

function followerText({ followers }: SimulationResult): string {
  if (followers === undefined) return ''
  const { total, exposed, firstMs, lastMs, peakPerMinute } = followers
  const times =
    firstMs === null
      ? ''
      : `, from ${formatDuration(firstMs)} to ${formatDuration(lastMs ?? firstMs)}, at most ${peakPerMinute} in a minute`
  return `; ${exposed} of ${pluralize(total, 'follower')} started it${times}`
}

/** Describes the final state. */
export function finalStateLine({ ending, upgraded, nodes }: SimulationResult): string {
  const rest = `${upgraded} of ${pluralize(nodes, 'node')} run the new release`
  return ending === 'halted' ? `after the rollback ${rest}` : `at the end ${rest}`
}

/** Explains why a rollout did not finish and how to continue. */
export function unfinishedReasonLines(result: SimulationResult): readonly string[] {
  const { ending } = result
  if (ending === 'halted' || ending === 'completed') return []
  const reasons = describeWaits(lastWaits(result))
  const lines = reasons.length === 0 ? [] : [`why: ${reasons.join('; ')}`]
  if (ending !== 'stalled') return lines
  const widen = result.stages > 1 || result.isBlocked ? 'widen advances it, ' : ''
  return [...lines, `next steps: resume measures again, ${widen}abort ends it`]
}

/** Lists the reasons runs stalled, most frequent first, each with the figures of its first run. */
export function stallLines(results: readonly SimulationResult[]): readonly string[] {
  const kinds = new Map<Wait['kind'], { readonly first: Wait; readonly count: number }>()
  for (const wait of results.filter(({ ending }) => ending === 'stalled').flatMap(lastWaits)) {
    const { first = wait, count = 0 } = kinds.get(wait.kind) ?? {}
    kinds.set(wait.kind, { first, count: count + 1 })
  }
  return [...kinds.values()]
    .toSorted((a, b) => b.count - a.count)
    .map(({ first, count }) => `stalled, ${count} of ${results.length}: ${describeWait(first)}`)
}

function lastWaits({ moments }: SimulationResult): readonly Wait[] {
  return moments.findLast(({ waits }) => waits.length > 0)?.waits ?? []
}

/** Legend for the E column. */
export const evidenceText =
  'E: strength of the evidence that the release is worse than tolerated; 10 blocks, 100 halts'

/** Reports the first shadow results unless all passed. */
export function shadowLines({ shadows }: SimulationResult): readonly string[] {
  const { ok, failed, unable } = shadows
  if (failed + unable === 0) return []
  return [`first shadows: ${ok} passed, ${failed} failed, ${unable} could not run`]
}

/** Returns a header and one row per opened stage, with the counts at the end of that stage. */
export function stageRows({ moments }: SimulationResult): readonly (readonly string[])[] {
  const numbers = new Set(moments.map(({ stage }) => stage).filter((stage) => stage > 0))
  const rows = [...numbers].map((stage) => stageRow(moments, stage)).filter((row) => row !== null)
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
  const isGood = effect.tag === 'workload' && Object.hasOwn(goodWorkloads, effect.name)
  if (isGood || effect.tag === 'none' || effect.tag === 'restart') {
    const share = formatShare(Math.round((halted * PPM) / runs))
    lines.push(`false halts: ${halted} of ${runs} (${share})`)
  }
  return lines
}

function stageRow(moments: readonly PhaseSnapshot[], stage: number): readonly string[] | null {
  const snapshots = moments.filter((moment) => moment.stage === stage)
  const [opened] = snapshots
  const last = moments.find((moment) => moment.stage > stage) ?? snapshots.at(-1)
  if (opened === undefined || last === undefined) return null
  const baked = snapshots.find(({ phase }) => phase === 'baking')
  const after = snapshots.map(({ phase }) => phase).filter((phase) => !routinePhases.has(phase))
  return [
    String(stage),
    hours(opened.atMs),
    baked === undefined ? '-' : hours(baked.atMs),
    hours(last.atMs),
    String(last.exposed),
    `${last.treatedFailed} of ${last.treated}`,
    `${last.controlsFailed} of ${last.controls}`,
    last.e < 1_000 ? last.e.toFixed(2) : String(Math.round(last.e)),
    (last.stage > stage ? [...after, 'on'] : after).join(', ')
  ]
}

const routinePhases: ReadonlySet<string> = new Set(['filling', 'baking'])

function hours(ms: number): string {
  return `${(ms / 3_600_000).toFixed(1)} h`
}
