/**
 * Looks for a lasting rise in the errors that an app prints, and in the connections that it drops. For a
 * queue worker, output is the only sign that its jobs fail. The limits come from the old version's history.
 * The rate is compared with them about once per `watchWindowMs`, and several rises in a row count.
 */
import { MINUTE } from '../../../../base/units.ts'
import type { AnalysisSettings } from '../../../plan/analysis-settings.ts'
import {
  describeErrorRise,
  errorLineLimit,
  loadOf,
  addUsage,
  noUsage,
  type Usage,
  isComparisonDue
} from '../../usage.ts'
import * as json from '../../../../records/json-format.ts'

/** What a check counts, with its signal in the table of blame and its name in messages. */
export const outputKinds = {
  /** ERROR lines, stack traces, and a queue library's reports of failed jobs. */
  errors: { signal: 'error-lines', unit: 'errors' },
  /** The stack traces of a web process. */
  exceptions: { signal: 'error-lines', unit: 'exceptions' },
  connections: { signal: 'connections', unit: 'dropped connections' },
  /** Errors, and all other lines with a word such as "failed". */
  words: { signal: 'failure-words', unit: 'lines about failures' }
} as const

const kinds = Object.keys(outputKinds) as readonly (keyof typeof outputKinds)[]

/** How the old version treated WebSockets and connections of unknown protocols. */
const heldFormat = json.struct({
  /** The most that were open at once. */
  open: json.count,
  /** Those that it closed at once, per millisecond. */
  dropRate: json.number
})

export const outputFormat = json.struct({
  kind: json.withDefault(json.oneOf(...kinds), 'errors'),
  /** Whether the `start` process counts as a worker, because its requests are not measured. */
  includesMain: json.boolean,
  /** The old version's mean rate, and the highest rate that is normal for it. */
  usualRate: json.number,
  peakRate: json.number,
  held: json.orNull(heldFormat),
  /** The old version's requests a second, if the limit grows with the load. */
  usualLoad: json.orNull(json.number),
  requests: json.withDefault(json.count, 0),
  /** How long the serving version has been observed. */
  ageMs: json.number,
  /** Since the last comparison. */
  lines: json.count,
  durationMs: json.number,
  /** The number of comparisons in a row that found a rise, and the rate at the last of them. */
  rises: json.count,
  risenRate: json.number,
  /** Whether the last window alone was above the limit, even at the start. */
  isHigh: json.withDefault(json.boolean, false),
  /** How long the old version stayed above the limit after its own restart, and its highest rate then. */
  noisyStart: json.orNull(json.struct({ forMs: json.number, rate: json.number }))
})

/** Rates are in lines per millisecond. */
export type OutputCheck = json.Infer<typeof outputFormat>

/** The rises in a row that count. More are needed after the period, when one outage would hit all nodes. */
const risesNeeded = { inPeriod: 2, later: 6 }
/**
 * The next attempt may repeat the old version's start-up errors, at these multiples of their time and rate.
 */
const noisyStartSlack = { time: 2, rate: 3 }
const noCounts = { lines: 0, requests: 0, durationMs: 0 }

type Source = Pick<OutputCheck, 'kind' | 'includesMain'>

/** Every line about a failure from the processes that a check covers. */
function failureLines({ kind, includesMain }: Source, usage: Usage): number {
  if (kind === 'connections') return 0
  if (kind === 'exceptions') return (usage.errorLines ?? 0) - usage.processErrorLines
  return includesMain ? (usage.errorLines ?? 0) : usage.processErrorLines
}

function countedLines(source: Source, usage: Usage): number {
  if (source.kind === 'exceptions') return usage.stackTraces
  const words = source.includesMain ? usage.wordLines : usage.processWordLines
  return failureLines(source, usage) - (source.kind === 'errors' ? words : 0)
}

/** `blocks` are those of the old version. There are no checks if its output was not counted. */
export function beginOutputChecks(
  blocks: readonly Usage[],
  includesMain: boolean
): readonly OutputCheck[] {
  if (blocks.length === 0 || blocks.some(({ errorLines }) => errorLines === null)) return []
  const whole = blocks.reduce(addUsage, noUsage)
  const { durationMs, openStreams: open, droppedStreams } = whole
  const held = open < minOpen ? null : { open, dropRate: droppedStreams / durationMs }
  const applies = { errors: true, exceptions: !includesMain, connections: !!held, words: true }
  return kinds
    .filter((kind) => applies[kind])
    .map((kind) => {
      const source = { kind, includesMain }
      // A release may report the same failures at a higher level, so the peak includes all of them.
      const all = (block: Usage): number => failureLines(source, block)
      const rates = blocks.map((block) => all(block) / Math.max(block.durationMs, MINUTE))
      return restarted({
        ...source,
        usualRate: countedLines(source, whole) / durationMs,
        peakRate: Math.max(...rates, (2 * all(whole)) / durationMs),
        usualLoad: kind === 'exceptions' ? loadOf(whole) : null,
        held: kind === 'connections' ? held : null,
        risenRate: 0,
        noisyStart: null
      })
    })
}

/** The same limits, for a process that has just started. */
export function restarted(
  check: Omit<OutputCheck, keyof typeof noCounts | 'ageMs' | 'rises' | 'isHigh'>
): OutputCheck {
  return { ...check, ...noCounts, ageMs: 0, rises: 0, isHigh: false }
}

function add(check: OutputCheck, usage: Usage): OutputCheck {
  return {
    ...check,
    lines: check.lines + countedLines(check, usage) + unusualDrops(check, usage),
    requests: check.requests + usage.requests,
    durationMs: check.durationMs + usage.durationMs
  }
}

/** The highest rate that is no rise, in a comparison that lasts `comparisonMs`. */
function limitOf(check: OutputCheck, comparisonMs = check.durationMs): number {
  const load = check.usualLoad === null ? 1 : Math.max(1, loadOf(check) / check.usualLoad)
  return errorLineLimit(check, comparisonMs, load)
}

/** Whether a block of the history exceeds the check's limit by this factor. */
function exceedsLimit(check: OutputCheck, usage: Usage, factor: number): boolean {
  const block = add({ ...check, ...noCounts }, usage)
  const durationMs = Math.max(block.durationMs, MINUTE)
  return block.lines / durationMs > factor * limitOf(block, durationMs)
}

function rateOf({ lines, durationMs }: OutputCheck): number {
  return lines / durationMs
}

/** Half a comparison is left out, so that warnings at the start cause one rise at most. */
export function observeOutput(
  before: OutputCheck,
  usage: Usage,
  settings: AnalysisSettings
): OutputCheck {
  const ageMs = before.ageMs + usage.durationMs
  const isStarting = ageMs - usage.durationMs / 2 < settings.watchWindowMs / 2
  const window = add({ ...before, ...noCounts }, usage)
  const isHigh = rateOf(window) > limitOf(window, settings.watchWindowMs)
  const check = { ...(isStarting ? before : add(before, usage)), ageMs, isHigh }
  if (!isComparisonDue(check, settings.watchWindowMs)) return check
  const isStartNoise =
    ageMs <= noisyStartMs(check, settings) &&
    rateOf(check) <= noisyStartSlack.rate * (check.noisyStart?.rate ?? 0)
  return rateOf(check) > limitOf(check) && !isStartNoise
    ? { ...check, ...noCounts, rises: check.rises + 1, risenRate: rateOf(check) }
    : { ...check, ...noCounts, rises: 0 }
}

/** The age up to which output like that of the old version's own restart is no rise. */
function noisyStartMs({ noisyStart }: OutputCheck, { periodMs }: AnalysisSettings): number {
  return Math.min(2 * periodMs, noisyStartSlack.time * (noisyStart?.forMs ?? 0))
}

/** Whether a young version prints too many errors, but not yet for long enough to count. */
export function isOutputUndecided(check: OutputCheck, settings: AnalysisSettings): boolean {
  const { isHigh, rises, ageMs } = check
  const youngMs =
    noisyStartMs(check, settings) + (risesNeeded.inPeriod + 2) * settings.watchWindowMs
  return (isHigh || rises > 0) && ageMs < youngMs
}

/** Whether enough comparisons in a row have found a rise. */
export function hasRisen(check: OutputCheck, settings: AnalysisSettings): boolean {
  const { rises, ageMs, durationMs } = check
  const foundMs = ageMs - durationMs - (rises - risesNeeded.inPeriod) * settings.watchWindowMs
  const isInPeriod = foundMs <= settings.periodMs + noisyStartMs(check, settings)
  return rises >= risesNeeded[isInPeriod ? 'inPeriod' : 'later']
}

/** A burst of a few seconds can fall into two comparisons, but not into three. */
export function mayHaveEnded({ rises, isHigh }: OutputCheck): boolean {
  return !isHigh && rises <= risesNeeded.inPeriod
}

interface OutputRecovery {
  readonly check: OutputCheck
  /**
   * Whether the rate is nearer to its limit than to the regression, on a log scale. Null between
   * comparisons, and while the output may come from the start.
   */
  readonly recovery: 'recovered' | 'affected' | null
  readonly isAboveLimit: boolean
}

/** Observes the old version after the rollback. */
export function checkOutputRecovery(
  before: OutputCheck,
  usage: Usage,
  settings: AnalysisSettings
): OutputRecovery {
  const added = { ...add(before, usage), ageMs: before.ageMs + usage.durationMs }
  if (!isComparisonDue(added, settings.watchWindowMs))
    return { check: added, recovery: null, isAboveLimit: false }
  const isAboveLimit = rateOf(added) > limitOf(added)
  const { ageMs, noisyStart } = added
  const noise = {
    forMs: Math.max(ageMs, noisyStart?.forMs ?? 0),
    rate: Math.max(rateOf(added), noisyStart?.rate ?? 0)
  }
  const check = { ...added, ...noCounts, noisyStart: isAboveLimit ? noise : noisyStart }
  if (rateOf(added) <= Math.sqrt(limitOf(added) * check.risenRate))
    return { check, recovery: 'recovered', isAboveLimit }
  const recovery = check.rises === 0 ? null : 'affected'
  return { check: { ...check, rises: check.rises + 1 }, recovery, isAboveLimit }
}

export function describeOutput({ usualRate, risenRate, kind }: OutputCheck): string {
  return describeErrorRise(usualRate, risenRate, outputKinds[kind].unit)
}

export function describeOutputRise(check: OutputCheck): string {
  return `error output rose ${describeOutput(check)}`
}

/** Dropped connections are checked only if the old version held this many long ones, such as WebSockets. */
const minOpen = 3
/** A version that holds this share of the usual connections refuses only some clients. */
const heldShare = 1 / 4
const dropRatio = 5

/** Clients that have moved to another server do not count, since they do not try again here. */
function unusualDrops({ held }: OutputCheck, usage: Usage): number {
  if (held === null || usage.openStreams >= heldShare * held.open) return 0
  const usual = dropRatio * held.dropRate * usage.durationMs
  return Math.max(0, Math.floor(usage.droppedStreams - usual))
}

export function printsMore(usual: readonly Usage[], blocks: readonly Usage[], factor = 1): boolean {
  return [true, false]
    .flatMap((includesMain) => beginOutputChecks(usual, includesMain))
    .some((check) => blocks.some((block) => exceedsLimit(check, block, factor)))
}
