/** Evaluates weekly maintenance windows across time zones and daylight saving changes. */
import { DAY, HOUR, MINUTE } from '../../base/units.ts'
import type { Window } from '../../records/authority/policy.ts'

/**
 * A zone's UTC offset at a given time in ms, or null for an unknown zone. Injected because it
 * depends on the host's time zone data.
 */
export type ZoneOffset = (tz: string, atMs: number) => number | null

/** Whether windows are open at a moment, and when that changes. */
export interface WindowState {
  readonly open: boolean
  /** The next opening or closing time. Null if there is none within eight days, and so never. */
  readonly changesMs: number | null
  /** A zone that this machine does not know: its window never opens. */
  readonly unknownZone: string | null
}

interface Span {
  readonly startMs: number
  readonly endMs: number
}

/** Days to search in each direction. A window lasts at most a week. */
const searchDays = 9
const knownDays = 8
/** Upper bound for any zone's UTC offset. */
const maxOffsetMs = 15 * HOUR

/**
 * An empty list is always open. A window opens when the zone's clock first reaches its start time:
 * at the jump if daylight saving skips that time, and at the first occurrence if it repeats. Its
 * length is elapsed time, unaffected by midnight or clock changes.
 */
export function windowsAt(
  windows: readonly Window[],
  nowMs: number,
  zone: ZoneOffset
): WindowState {
  if (windows.length === 0) return { open: true, changesMs: null, unknownZone: null }
  const unknown = windows.find(({ tz }) => zone(tz, nowMs) === null)
  const spans = windows
    .flatMap((window) => occurrences(window, nowMs, zone))
    .toSorted((a, b) => a.startMs - b.startMs)
  const unknownZone = unknown?.tz ?? null
  const endMs = openUntil(spans, nowMs)
  if (endMs !== null) {
    // Windows repeat weekly, so more than a week without a gap means always open. The end found is
    // then just the edge of the search range.
    const changesMs = endMs > nowMs + knownDays * DAY ? null : endMs
    return { open: true, changesMs, unknownZone }
  }
  const next = spans.find(({ startMs }) => startMs > nowMs)
  return { open: false, changesMs: next?.startMs ?? null, unknownZone }
}

/** When the open window and any adjoining ones end. Null if none is open. */
function openUntil(spans: readonly Span[], nowMs: number): number | null {
  let endMs: number | null = null
  for (const span of spans) {
    const hasStarted = span.startMs <= (endMs ?? nowMs)
    if (hasStarted && span.endMs > (endMs ?? nowMs)) endMs = span.endMs
  }
  return endMs
}

function occurrences(
  { days, startMinute, lengthMs, tz }: Window,
  nowMs: number,
  zone: ZoneOffset
): readonly Span[] {
  const offset = (atMs: number): number | null => zone(tz, atMs)
  const currentOffset = offset(nowMs)
  if (currentOffset === null) return []
  const today = Math.floor((nowMs + currentOffset) / DAY)
  const spans: Span[] = []
  for (let day = today - searchDays; day <= today + searchDays; day++) {
    if ((days & (1 << weekday(day))) === 0) continue
    const startMs = wallTimeToUtc(day * DAY + startMinute * MINUTE, offset)
    if (startMs !== null) spans.push({ startMs, endMs: startMs + lengthMs })
  }
  return spans
}

/** Monday is 0. Day 0, the first of January 1970, was a Thursday. */
function weekday(day: number): number {
  return (((day + 3) % 7) + 7) % 7
}

/** The first moment at which a clock of the zone shows `wallMs` or later. */
function wallTimeToUtc(wallMs: number, offset: (atMs: number) => number | null): number | null {
  const before = offset(wallMs - maxOffsetMs)
  const after = offset(wallMs + maxOffsetMs)
  if (before === null || after === null) return null
  // If the wall time occurs twice, use the first occurrence.
  const byBefore = wallMs - before
  if (before === after || offset(byBefore) === before) return byBefore
  const byAfter = wallMs - after
  if (before > after || offset(byAfter) === after) return byAfter
  return findClockJump({ fromMs: byAfter, toMs: byBefore }, wallMs, offset)
}

/** Binary search for the instant at which the clock jumps forward over `wallMs`. */
function findClockJump(
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
  wallMs: number,
  offset: (atMs: number) => number | null
): number {
  let [low, high] = [fromMs, toMs]
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2)
    if (middle + (offset(middle) ?? 0) >= wallMs) high = middle
    else low = middle
  }
  return high
}
