/**
 * An era is a change of the app's behaviour that all nodes make at the same time. This reduces the signed
 * statements that announce, date or cancel eras to one plan for each era, in order of start.
 */
import { toHex } from '../../base/bytes.ts'
import type { Era } from '../../records/authority/era.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownEra } from '../../trust/state/known-statement.ts'

/** When an era begins: unix ms, or a value of a counter that the app supplies. */
export type EraDate =
  | { readonly source: 'time'; readonly atMs: number }
  | { readonly source: 'counter'; readonly counter: string; readonly at: number }

/**
 * An era as defined by its newest statement. `void`: the date violates the notice period and is
 * ignored. `disputed`: two statements share a sequence number, and neither applies until a higher
 * one arrives.
 */
export interface EraPlan {
  readonly name: string
  /** The era's census bit, 0 to 31. */
  readonly bit: number
  readonly seq: number
  readonly status: 'announced' | 'dated' | 'cancelled' | 'void' | 'disputed'
  /** Null unless the era is dated. */
  readonly date: EraDate | null
  readonly issuedMs: number
  readonly noticeMs: number
  readonly thresholdPpm: number
  /** Hourly censuses in a row that must reach the threshold. */
  readonly censuses: number
  /** What happens if support is below the threshold at the date. */
  readonly onShort: Era['onShort']
}

/**
 * All signed eras in start order, with ties broken by name. Only the newest statement per name
 * matters, so every node gets the same list regardless of arrival order.
 */
export function eraPlans({ eras }: Pick<TrustState, 'eras'>): readonly EraPlan[] {
  const byName = new Map<string, KnownEra[]>()
  for (const era of eras) {
    const newestSoFar = byName.get(era.body.name) ?? []
    const highestSeq = newestSoFar[0]?.body.seq ?? 0
    if (era.body.seq > highestSeq) byName.set(era.body.name, [era])
    else if (era.body.seq === highestSeq) newestSoFar.push(era)
  }
  const plans = [...byName.values()].flatMap((newest) => planOf(newest))
  return plans.toSorted((a, b) =>
    compareEraStart({ plan: a, begunMs: null }, { plan: b, begunMs: null })
  )
}

function planOf(newest: readonly KnownEra[]): readonly EraPlan[] {
  // On a conflict use the lower id, so that every node shows the same terms.
  const [known, ...conflicts] = newest.toSorted((a, b) => (toHex(a.id) < toHex(b.id) ? -1 : 1))
  if (known === undefined) return []
  const { name, bit, seq, noticeMs, thresholdPpm, censuses, onShort, head } = known.body
  const status = conflicts.length > 0 ? 'disputed' : planStatus(known.body)
  const date = status === 'dated' ? dateOf(known.body) : null
  const terms = { noticeMs, thresholdPpm, censuses, onShort }
  return [{ name, bit, seq, status, date, issuedMs: head.issuedMs, ...terms }]
}

function planStatus(era: Era): EraPlan['status'] {
  if (era.action === 'announce') return 'announced'
  if (era.action === 'cancel') return 'cancelled'
  return isTooSoon(era) ? 'void' : 'dated'
}

/** Whether a time-based date falls within its own notice period. */
export function isTooSoon({ source, at, noticeMs, head }: Era): boolean {
  return source === 'time' && at < head.issuedMs + noticeMs
}

function dateOf({ source, counter, at }: Era): EraDate {
  return source === 'time' ? { source, atMs: at } : { source, counter, at }
}

/**
 * Orders eras: time-based first, then counter-based, then undated. A counter-based era that has
 * begun is placed by the time its date was signed.
 */
export function compareEraStart(a: EraStart, b: EraStart): number {
  const [x, y] = [sortKey(a), sortKey(b)]
  const at = x.findIndex((part, index) => part !== y[index])
  return at < 0 ? 0 : (x[at] ?? 0) < (y[at] ?? 0) ? -1 : 1
}

export interface EraStart {
  readonly plan: EraPlan
  /** Unix ms, or null if it has not begun. */
  readonly begunMs: number | null
}

function sortKey({ plan, begunMs }: EraStart): readonly (string | number)[] {
  const { date, name, issuedMs } = plan
  if (date === null) return [2, 0, '', name]
  if (date.source === 'time') return [0, date.atMs, '', name]
  return begunMs === null ? [1, date.at, date.counter, name] : [0, issuedMs, '', name]
}

/** A date for logs and files: `time:N` in unix ms, or `height:N`. */
export function dateText(date: EraDate): string {
  return date.source === 'time' ? `time:${date.atMs}` : `${date.counter}:${date.at}`
}
