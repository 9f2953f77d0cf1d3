/** What a version uses and prints, from which several checks take their measurements. */
import type { AppMeasurement, OutputCounts } from '../../records/measurement.ts'
import * as json from '../../records/json-format.ts'
import { MINUTE, SECOND } from '../../base/units.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'

const fields = {
  durationMs: json.number,
  requests: json.count,
  cpuMs: json.number,
  /** Lines of output that report an error; null with a launcher that does not count them. */
  errorLines: json.nullable(json.count),
  /** Those of them that the release's `processes` printed. */
  processErrorLines: json.withDefault(json.count, 0),
  /** Of each of those two counts, the lines that only have a word such as "failed". */
  wordLines: json.withDefault(json.count, 0),
  processWordLines: json.withDefault(json.count, 0),
  /** The exceptions with a stack trace that the `start` process printed. */
  stackTraces: json.withDefault(json.count, 0),
  droppedStreams: json.withDefault(json.count, 0),

  openStreams: json.withDefault(json.count, 0),
  memoryBytes: json.number
}

/** Of these, a longer time has the highest reading. The other fields are added up. */
const levels: readonly (keyof Usage)[] = ['openStreams', 'memoryBytes']

export const usageFormat = json.struct(fields)

/** What one version used during some time. */
export type Usage = json.Infer<typeof usageFormat>

export const noUsage: Usage = mapFields(fields, () => 0)

type UsageCounters = Pick<
  AppMeasurement,
  'cpuMs' | 'memoryBytes' | 'output' | 'processOutput' | 'streams'
>

/** The difference between two readings of one series; null unless a process ran at both. */
export function usageBetween(
  before: UsageCounters,
  after: UsageCounters,
  { durationMs, requests }: Pick<Usage, 'durationMs' | 'requests'>
): Usage | null {
  if (before.cpuMs === null || after.cpuMs === null || durationMs <= 0) return null
  const main = errorsBetween(before.output, after.output)
  const workers = errorsBetween(before.processOutput, after.processOutput)
  return {
    durationMs,
    requests,
    cpuMs: Math.max(0, after.cpuMs - before.cpuMs),
    errorLines: after.output === undefined ? null : main.errors + workers.errors,
    processErrorLines: workers.errors,
    wordLines: main.words + workers.words,
    processWordLines: workers.words,
    stackTraces: main.stackTraces,
    droppedStreams: Math.max(0, (after.streams?.dropped ?? 0) - (before.streams?.dropped ?? 0)),
    openStreams: after.streams?.open ?? 0,
    memoryBytes: after.memoryBytes ?? 0
  }
}

/** A launcher that does not tell errors apart has only definite ones. */
function errorsBetween(
  before: OutputCounts | undefined,
  after: OutputCounts | undefined
): Record<'errors' | 'words' | 'stackTraces', number> {
  const increase = (key: keyof OutputCounts): number =>
    Math.max(0, (after?.[key] ?? 0) - (before?.[key] ?? 0))
  const errors = increase('errors')
  const definite = after?.definiteErrors === undefined ? errors : increase('definiteErrors')
  return { errors, words: Math.max(0, errors - definite), stackTraces: increase('stackTraces') }
}

/** A number for each field of a format. */
export function mapFields<K extends string>(
  shape: Record<K, unknown>,
  valueOf: (key: K) => number
): Record<K, number> {
  const values = {} as Record<K, number>
  for (const key in shape) values[key] = valueOf(key)
  return values
}

export function addUsage(a: Usage, b: Usage): Usage {
  const sum = mapFields(fields, (key) => {
    const [one, other] = [a[key] ?? 0, b[key] ?? 0]
    return levels.includes(key) ? Math.max(one, other) : one + other
  })
  return a.errorLines === null || b.errorLines === null ? { ...sum, errorLines: null } : sum
}

/** Requests a second, and never zero. */
export function loadOf({ requests, durationMs }: Pick<Usage, 'requests' | 'durationMs'>): number {
  return (requests * SECOND) / durationMs + 0.1
}

const errorLineMargins = { ratio: 5, lines: 10 }

/** Periodic jobs may repeat the old version's busiest block with this margin. */
export const peakRatio = 1.5

/** The most error lines per millisecond that are no rise, in a comparison of `durationMs`. */
export function errorLineLimit(
  { usualRate, peakRate }: { readonly usualRate: number; readonly peakRate: number },
  durationMs: number,
  load = 1
): number {
  const usual = Math.max(errorLineMargins.ratio * usualRate, peakRatio * peakRate)
  return Math.max(usual * load, usualRate + errorLineMargins.lines / durationMs)
}

export function describeErrorRise(oldRate: number, newRate: number, what = 'errors'): string {
  return `from ${figure(oldRate * MINUTE)} to ${figure(newRate * MINUTE)} ${what} a minute`
}

/** Two or three significant digits, but always the whole part: a rounded height would look stalled. */
export function figure(value: number): number {
  if (Math.abs(value) >= 100) return Math.round(value)
  return Number(value.toPrecision(Math.abs(value) < 10 ? 2 : 3))
}

/** Timers are not exact, so a window that is a little short completes a comparison too. */
export function isComparisonDue(
  counted: { readonly durationMs: number },
  lengthMs: number
): boolean {
  return counted.durationMs >= 0.9 * lengthMs
}

/** Whether a version was observed for long enough to be compared with. */
export function hasEnoughUsage(blocks: readonly Usage[], settings: AnalysisSettings): boolean {
  const { durationMs } = blocks.reduce(addUsage, noUsage)
  return durationMs >= Math.min(settings.watchWindowMs, 30 * SECOND)
}
