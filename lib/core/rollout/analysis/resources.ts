/**
 * Looks for a gross rise in memory, CPU time or error output. Such a rise may be intended or
 * harmless, so it only blocks the rollout. Exceptions and a worker's errors are also judged by
 * `error-output.ts`.
 */
import { formatSize, MIB, MINUTE, SECOND } from '../../base/units.ts'
import type { AppMeasurement, OutputCounts } from '../../records/measurement.ts'
import { recordBlock, samplesOf, type History } from './baseline.ts'
import type { AnalysisSettings } from '../plan/analysis-settings.ts'

/** What one version used during some time. */
export interface Usage {
  readonly durationMs: number
  readonly requests: number
  readonly cpuMs: number
  /** Lines of output that report an error; null with a launcher that does not count them. */
  readonly errorLines: number | null
  /** Those of them that the release's `processes` printed. */
  readonly processErrorLines: number
  /** Of each of those two counts, the lines that only have a word such as "failed". */
  readonly wordLines: number
  readonly processWordLines: number
  /** The exceptions with a stack trace that the `start` process printed. */
  readonly stackTraces: number
  readonly droppedStreams: number
  /** The highest readings. */
  readonly openStreams: number
  readonly memoryBytes: number
}

export interface ResourceCheck {
  /** The old version: all of its history, and the highest rates per millisecond of any block. */
  readonly baseline: Usage
  readonly peakCpu: number
  readonly peakErrorLines: number
  /** How long the new version has been observed. */
  readonly ageMs: number
  /** The new version since the last comparison. */
  readonly recent: Usage
  /** Whether the last comparison found a rise. */
  readonly isRising: boolean
  /** The rise that holds the rollout, in words. */
  readonly hold: string | null
}

export const noUsage: Usage = {
  durationMs: 0,
  requests: 0,
  cpuMs: 0,
  errorLines: 0,
  processErrorLines: 0,
  wordLines: 0,
  processWordLines: 0,
  stackTraces: 0,
  droppedStreams: 0,
  openStreams: 0,
  memoryBytes: 0
}

const memoryMargins = { ratio: 2, bytes: 64 * MIB }
const cpuMargins = { ratio: 3, cores: 0.05 }
const errorLineMargins = { ratio: 5, lines: 10 }
/** Periodic jobs may repeat the old version's busiest block with this margin. */
const peakRatio = 1.5
/** A version says little about the memory of one that has run this many times as long. */
const comparableAge = 3

type Counters = Pick<
  AppMeasurement,
  'cpuMs' | 'memoryBytes' | 'output' | 'processOutput' | 'streams'
>

/** The difference between two readings of one series; null unless a process ran at both. */
export function usageBetween(
  before: Counters,
  after: Counters,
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

/** An older launcher does not tell errors apart, so all of its errors are definite. */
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

function addUsage(a: Usage, b: Usage): Usage {
  return {
    durationMs: a.durationMs + b.durationMs,
    requests: a.requests + b.requests,
    cpuMs: a.cpuMs + b.cpuMs,
    errorLines: a.errorLines === null || b.errorLines === null ? null : a.errorLines + b.errorLines,
    processErrorLines: a.processErrorLines + b.processErrorLines,
    wordLines: a.wordLines + b.wordLines,
    processWordLines: a.processWordLines + b.processWordLines,
    stackTraces: a.stackTraces + b.stackTraces,
    droppedStreams: a.droppedStreams + b.droppedStreams,
    openStreams: Math.max(a.openStreams, b.openStreams),
    memoryBytes: Math.max(a.memoryBytes, b.memoryBytes)
  }
}

export function recordUsage(
  history: History<Usage>,
  release: string,
  usage: Usage,
  nowMs: number
): History<Usage> {
  return recordBlock(history, { release, fromMs: nowMs }, (sum) => addUsage(sum ?? noUsage, usage))
}

/** Null if the old version was observed too briefly. */
export function beginResourceCheck(
  history: History<Usage>,
  previous: string,
  settings: AnalysisSettings
): ResourceCheck | null {
  const blocks = samplesOf(history, previous)
  const baseline = blocks.reduce(addUsage, noUsage)
  if (baseline.durationMs < Math.min(settings.watchWindowMs, 30 * SECOND)) return null
  const peak = (count: (usage: Usage) => number): number =>
    Math.max(...blocks.map((block) => count(block) / Math.max(block.durationMs, MINUTE)))
  return {
    baseline,
    peakCpu: peak(({ cpuMs }) => cpuMs),
    peakErrorLines: peak(({ errorLines }) => errorLines ?? 0),
    ageMs: 0,
    recent: noUsage,
    isRising: false,
    hold: null
  }
}

/**
 * Memory holds at once. CPU time and error output must be high in two comparisons in a row, and one
 * comparison without a rise ends the hold.
 */
export function observeUsage(
  before: ResourceCheck,
  usage: Usage,
  settings: AnalysisSettings
): ResourceCheck {
  const ageMs = before.ageMs + usage.durationMs
  if (before.ageMs < settings.minWarmUpMs) return { ...before, ageMs }
  const check = { ...before, ageMs, recent: addUsage(before.recent, usage) }
  const memory = memoryRise(check)
  // Timers are not exact, so a window that is a little short completes a comparison too.
  if (check.recent.durationMs < 0.9 * settings.watchWindowMs) {
    return { ...check, hold: check.hold ?? memory }
  }
  const rise = errorOutputRise(check) ?? cpuRise(check)
  const hold = memory ?? (check.isRising ? rise : null)
  return { ...check, recent: noUsage, isRising: rise !== null, hold }
}

/** Whether CPU time or error output is high without holding yet, even in an unfinished comparison. */
export function isRiseUndecided(check: ResourceCheck): boolean {
  if (check.hold !== null) return false
  if (check.isRising) return true
  return check.recent.durationMs > 0 && (errorOutputRise(check) ?? cpuRise(check)) !== null
}

/** Requests a second, and never zero. */
export function loadOf({ requests, durationMs }: Pick<Usage, 'requests' | 'durationMs'>): number {
  return (requests * SECOND) / durationMs + 0.1
}

/** How many times as many requests the new version serves, and at least 1. */
function loadRatio({ baseline, recent }: ResourceCheck): number {
  return Math.max(1, loadOf(recent) / loadOf(baseline))
}

function memoryRise(check: ResourceCheck): string | null {
  const { baseline, recent, ageMs, hold } = check
  const age = hold === null ? ageMs / (comparableAge * baseline.durationMs) : 1
  const ratio = memoryMargins.ratio * Math.max(1, age, loadRatio(check) / 2)
  const limit = Math.max(ratio * baseline.memoryBytes, baseline.memoryBytes + memoryMargins.bytes)
  if (baseline.memoryBytes === 0 || recent.memoryBytes <= limit) return null
  return `memory rose from ${formatSize(baseline.memoryBytes)} to ${formatSize(recent.memoryBytes)}`
}

function cpuRise(check: ResourceCheck): string | null {
  const { baseline, recent, peakCpu } = check
  const [old, now] = [baseline.cpuMs / baseline.durationMs, recent.cpuMs / recent.durationMs]
  const limit = Math.max(cpuMargins.ratio * old, peakRatio * peakCpu, old + cpuMargins.cores)
  if (now <= limit * loadRatio(check)) return null
  if (baseline.requests === 0 || recent.requests === 0) {
    return `CPU use rose from ${figure(100 * old)} to ${figure(100 * now)} % of a core`
  }
  const [from, to] = [baseline.cpuMs / baseline.requests, recent.cpuMs / recent.requests]
  return `CPU time per request rose from ${figure(from)} to ${figure(to)} ms`
}

function errorOutputRise(check: ResourceCheck): string | null {
  const { baseline, recent, peakErrorLines } = check
  if (baseline.errorLines === null || recent.errorLines === null) return null
  const [old, now] = [
    baseline.errorLines / baseline.durationMs,
    recent.errorLines / recent.durationMs
  ]
  const rates = { usualRate: old, peakRate: peakErrorLines }
  if (now <= errorLineLimit(rates, recent.durationMs, loadRatio(check))) return null
  return `error output rose ${describeErrorRise(old, now)}`
}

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
