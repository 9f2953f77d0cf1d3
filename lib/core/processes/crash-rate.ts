/**
 * Compares the crashes of a process with those of its previous version. Some workers exit with an
 * error code in order to be replaced, so a number of crashes alone says nothing about a release.
 */
import { MINUTE, SECOND } from '../base/units.ts'

export interface Crash {
  /** How long the process had run since the crash before, across any planned exits. */
  readonly afterMs: number
  /** The exit code as text, or the name of a signal or an error. */
  readonly exit: string
}

/** The crashes of one instance of a process. Only time in which it ran counts. */
export interface CrashHistory {
  /** Newest last. */
  readonly crashes: readonly Crash[]
  /** How long it has run since the last one. */
  readonly quietMs: number
}

/** `suspect`: the next minutes will show whether an unusual crash begins a loop. */
export type CrashVerdict = 'usual' | 'suspect' | 'worse'

export const noCrashes: CrashHistory = { crashes: [], quietMs: 0 }
/** Laravel's workers exit with this code at their memory limit. */
export const recycleExit = '12'
/** Fewer crashes are never a loop. */
const loopCrashes = 3

const keptMax = 32
/** A process that runs no longer than this on average has only loaded. */
const loadMs = 2 * SECOND
/** The load, and with it the rate of exits, may rise this much for reasons of its own. */
const toleratedRise = 2
/** The p-value of each verdict at the tolerated rate. They are low because each crash repeats the test. */
const significance = { worse: 1e-4, suspect: 0.1 }
/** Runs this short are a loop, however briefly the previous version was observed. */
const shortRunMs = 4 * MINUTE
/** With longer runs, the previous version must have lasted this many of them. */
const provenRuns = 8
/** Crashes that are further apart than this on average are no loop. */
const longRunMs = 15 * MINUTE
/**
 * After runs of at least this mean length, these exits are recycling, even if they are new: Laravel's
 * at its memory limit, and that of timeout(1).
 */
const recyclingRunMs: ReadonlyMap<string, number> = new Map([
  [recycleExit, shortRunMs],
  ['124', 20 * SECOND]
])
/**
 * After unusual crashes, a process stays `suspect` until it has run at least this long for each, up to the
 * maximum.
 */
const suspectMs = 30 * SECOND
const suspectMaxMs = 5 * MINUTE

export function addRunTime(history: CrashHistory, ms: number): CrashHistory {
  return { ...history, quietMs: history.quietMs + ms }
}

export function addCrash({ crashes, quietMs }: CrashHistory, exit: string): CrashHistory {
  return { crashes: [...crashes, { afterMs: quietMs, exit }].slice(-keptMax), quietMs: 0 }
}

/** Pass `noCrashes` as `before` if there is no previous version. */
export function compareCrashes(now: CrashHistory, before: CrashHistory): CrashVerdict {
  const known = new Set(before.crashes.map(({ exit }) => exit))
  const rate = toleratedRise * usualRate(before)
  const observedMs = runTime(before.crashes) + before.quietMs
  let verdict: CrashVerdict = 'usual'
  for (let last = 1; last <= now.crashes.length; last++) {
    const ranMs = runTime(now.crashes.slice(-last))
    const recent = now.crashes
      .slice(-last)
      .filter(({ exit }) => ranMs / last < (recyclingRunMs.get(exit) ?? Infinity))
    const count = recent.length
    const meanMs = ranMs / count
    if (count === 0 || meanMs > longRunMs || now.quietMs >= Math.max(MINUTE, 3 * meanMs)) continue
    // An exit that the previous version never had is unusual at any rate.
    const isProven = observedMs >= provenRuns * meanMs || meanMs < loadMs
    const novel = recent.filter(
      ({ exit }) => !known.has(exit) && (isProven || (meanMs <= shortRunMs && exit !== recycleExit))
    ).length
    const chance = known.size === 0 ? 1 : poissonTail(count, rate * Math.max(SECOND, ranMs))
    if (novel >= loopCrashes || (count >= loopCrashes && chance < significance.worse))
      return 'worse'
    const waitMs = Math.min(suspectMaxMs, Math.max(count * suspectMs, 2 * meanMs))
    // One or two earlier crashes are no habit, so a new version's first ones are still awaited.
    const isRare = now.crashes.length < loopCrashes && before.crashes.length < loopCrashes
    const isEarly =
      isRare && meanMs <= shortRunMs && recent.every(({ exit }) => exit !== recycleExit)
    const isUnusual = novel === count || isEarly || chance < significance.suspect
    if (isUnusual && now.quietMs < waitMs) verdict = 'suspect'
  }
  return verdict
}

/** Whether the last runs were too short for any work. */
export function crashesAtOnce({ crashes }: CrashHistory): boolean {
  return (
    crashes.length >= loopCrashes && runTime(crashes.slice(-loopCrashes)) < loopCrashes * loadMs
  )
}

/** Whether the process has yet to run longer than before its last crash, for at most half a minute. */
export function mayCrashAsBefore({ crashes, quietMs }: CrashHistory): boolean {
  const last = crashes.at(-1)
  return last !== undefined && quietMs <= Math.min(suspectMs, last.afterMs) + loadMs
}

/**
 * Whether the process has now run much longer than between its last crashes. `compareCrashes` waits
 * longer still, since its means include the run before a loop.
 */
export function hasOutlastedLoop({ crashes, quietMs }: CrashHistory): boolean {
  const runsMs = crashes.slice(1 - loopCrashes).map(({ afterMs }) => afterMs)
  return quietMs >= Math.max(MINUTE, 2 * Math.max(...runsMs))
}

/** Whether the last crash followed another one closely enough to be part of a loop. */
export function hasCrashedAgain({ crashes }: CrashHistory): boolean {
  return crashes.length > 1 && runTime(crashes.slice(-1)) <= longRunMs
}

/**
 * Crashes per millisecond, over the period up to the handover in which they were most frequent. A
 * worker may have begun to recycle itself only with today's load.
 */
function usualRate({ crashes, quietMs }: CrashHistory): number {
  let highest = 0
  for (let count = Math.min(loopCrashes, crashes.length); count <= crashes.length; count++) {
    const ranMs = runTime(crashes.slice(-count)) + quietMs
    // One is added, since a few crashes can understate the rate.
    highest = Math.max(highest, (count + 1) / Math.max(SECOND, ranMs))
  }
  return highest
}

function runTime(crashes: readonly Crash[]): number {
  return crashes.reduce((sum, { afterMs }) => sum + afterMs, 0)
}

/**
 * The probability of at least `count` events, where `expected` occur on average; 1 if that many are
 * to be expected. The terms of the series add up to the exponential that divides them.
 */
function poissonTail(count: number, expected: number): number {
  if (expected >= count) return 1
  let [term, all, tail] = [1, 0, 0]
  for (let events = 0; events <= count || term > Number.EPSILON * all; events++) {
    all += term
    if (events >= count) tail += term
    term *= expected / (events + 1)
  }
  return tail / all
}
