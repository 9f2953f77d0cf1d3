import type { BrakeStore, BrakeGroup } from './brake-store.ts'
import type { RoleContext } from './role-context.ts'
import type { Brakes, BrakeView } from './types.ts'

/** The half-open interval, starting at receipt, in which one key brakes a release. */
interface Span {
  readonly group: BrakeGroup
  readonly startMs: number
  readonly endMs: number
}

const none: Brakes = { live: [], acts: false, untilMs: null, lastEndMs: null }

/** The combined effect of all brakes on one release at `nowMs` (S104). */
export function evaluateBrakes(
  store: BrakeStore,
  context: RoleContext,
  hex: string,
  nowMs: number
): Brakes {
  const groups = store.groupsOf(hex)
  if (groups.length === 0) return none
  const keys = new Set(groups.map(({ signer }) => signer))
  const spansByKey = [...keys].map((key) =>
    spansOf(
      store,
      groups.filter(({ signer }) => signer === key)
    )
  )
  const live = spansByKey.flatMap((spans) => spans.filter((span) => contains(span, nowMs)))
  const need = context.brakesNeeded
  const acts = live.length >= need
  const ends = live.map(({ endMs }) => endMs).toSorted((a, b) => b - a)
  return {
    live: live.flatMap((span) => toBrakeView(span, context)).toSorted(byLabel),
    acts,
    untilMs: acts ? (ends[need - 1] ?? null) : null,
    lastEndMs: findLastEnd(spansByKey, need, nowMs)
  }
}

/** The spans of one key. A brake with a higher sequence number replaces the previous one. */
function spansOf(store: BrakeStore, groups: readonly BrakeGroup[]): readonly Span[] {
  const spans: Span[] = []
  let highest = -1
  const byReceipt = groups.toSorted((a, b) => a.receivedMs - b.receivedMs || b.seq - a.seq)
  for (const group of byReceipt) {
    if (group.seq <= highest) continue
    highest = group.seq
    const startMs = group.receivedMs
    const previous = spans.pop()
    if (previous !== undefined)
      spans.push({ ...previous, endMs: Math.min(previous.endMs, startMs) })
    if (store.isLifted(group)) continue
    const lastsMs = Math.min(...group.records.map(({ payload }) => payload.lastsMs))
    spans.push({ group, startMs, endMs: startMs + lastsMs })
  }
  return spans
}

/** The last time up to now at which the number of braking keys fell below the threshold. */
function findLastEnd(
  spansByKey: readonly (readonly Span[])[],
  need: number,
  nowMs: number
): number | null {
  const count = (isLive: (span: Span) => boolean) =>
    spansByKey.filter((spans) => spans.some(isLive)).length
  const ends = spansByKey
    .flatMap((spans) => spans.map(({ endMs }) => endMs))
    .filter((endMs) => endMs <= nowMs)
    .filter((at) => count(({ startMs, endMs }) => startMs < at && at <= endMs) >= need)
    .filter((at) => count((span) => contains(span, at)) < need)
  return ends.length === 0 ? null : Math.max(...ends)
}

function contains({ startMs, endMs }: Span, atMs: number): boolean {
  return startMs <= atMs && atMs < endMs
}

function toBrakeView({ group, endMs }: Span, { brakers }: RoleContext): readonly BrakeView[] {
  const member = brakers.get(group.signer)
  const [record] = group.records
  if (member === undefined || record === undefined) return []
  const { reason, note } = record.payload
  const { key, label } = member
  const { receivedMs } = group
  return [{ id: record.id, key, label, receivedMs, untilMs: endMs, reason, note }]
}

function byLabel(a: BrakeView, b: BrakeView): number {
  return a.label < b.label ? -1 : 1
}
