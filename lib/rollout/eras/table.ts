import { toHex } from '../../base/bytes.ts'
import type { Era } from '../../records/authority/era.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import type { KnownEra } from '../../trust/belief/known.ts'

/** When an era begins: unix ms, or a value of a counter that the app supplies. */
export type EraDate =
  | { readonly source: 'time'; readonly atMs: number }
  | { readonly source: 'counter'; readonly counter: string; readonly at: number }

/**
 * An era as its newest statement has it; plain JSON. `void`: its date comes sooner than the notice
 * it promises, so that nobody follows it. `disputed`: two statements have one number, and neither
 * counts until a higher one comes.
 */
export interface EraPlan {
  readonly name: string
  /** Its place in the bits of a census, 0 to 31. */
  readonly bit: number
  readonly seq: number
  readonly stand: 'announced' | 'dated' | 'cancelled' | 'void' | 'disputed'
  /** Of a dated one, else null. */
  readonly date: EraDate | null
  readonly issuedMs: number
  readonly noticeMs: number
  readonly thresholdPpm: number
  /** Hourly censuses in a row that must reach the threshold. */
  readonly censuses: number
  /** What follows where the share is not there at the date. */
  readonly onShort: Era['onShort']
}

/**
 * All eras that a quorum speaks of, in the order in which they begin, and by name where nothing
 * tells them apart. A function of the newest statement of each name alone: who has just joined
 * reads the same list as who was there from the start, whatever the order of arrival (S81).
 */
export function erasOf({ eras }: Pick<Believed, 'eras'>): readonly EraPlan[] {
  const byName = new Map<string, KnownEra[]>()
  for (const era of eras) {
    const held = byName.get(era.body.name) ?? []
    const top = held[0]?.body.seq ?? 0
    if (era.body.seq > top) byName.set(era.body.name, [era])
    else if (era.body.seq === top) held.push(era)
  }
  const plans = [...byName.values()].flatMap((newest) => planOf(newest))
  return plans.toSorted((a, b) =>
    byBeginning({ plan: a, begunMs: null }, { plan: b, begunMs: null })
  )
}

function planOf(newest: readonly KnownEra[]): readonly EraPlan[] {
  // Of two with one number the terms are those of the lower id: every node shows the same.
  const [known, ...rivals] = newest.toSorted((a, b) => (toHex(a.id) < toHex(b.id) ? -1 : 1))
  if (known === undefined) return []
  const { name, bit, seq, noticeMs, thresholdPpm, censuses, onShort, head } = known.body
  const stand = rivals.length > 0 ? 'disputed' : standOf(known.body)
  const date = stand === 'dated' ? dateOf(known.body) : null
  const terms = { noticeMs, thresholdPpm, censuses, onShort }
  return [{ name, bit, seq, stand, date, issuedMs: head.issuedMs, ...terms }]
}

function standOf(era: Era): EraPlan['stand'] {
  if (era.action === 'announce') return 'announced'
  if (era.action === 'cancel') return 'cancelled'
  return isTooSoon(era) ? 'void' : 'dated'
}

/** Whether a date by time leaves less than its own notice from when it was issued (S82). */
export function isTooSoon({ source, at, noticeMs, head }: Era): boolean {
  return source === 'time' && at < head.issuedMs + noticeMs
}

function dateOf({ source, counter, at }: Era): EraDate {
  return source === 'time' ? { source, atMs: at } : { source, counter, at }
}

/**
 * The order in which eras begin: by time, then by counter, then those without a date. A counter
 * tells no time, so that what it has begun stands by the day on which its date was signed.
 */
export function byBeginning(a: Begins, b: Begins): number {
  const [x, y] = [keyOf(a), keyOf(b)]
  const at = x.findIndex((part, index) => part !== y[index])
  return at < 0 ? 0 : (x[at] ?? 0) < (y[at] ?? 0) ? -1 : 1
}

export interface Begins {
  readonly plan: EraPlan
  /** Unix ms; null: not yet. */
  readonly begunMs: number | null
}

function keyOf({ plan, begunMs }: Begins): readonly (string | number)[] {
  const { date, name, issuedMs } = plan
  if (date === null) return [2, 0, '', name]
  if (date.source === 'time') return [0, date.atMs, '', name]
  return begunMs === null ? [1, date.at, date.counter, name] : [0, issuedMs, '', name]
}

/** A date for logs and files: `time:N` in unix ms, or `height:N`. */
export function dateText(date: EraDate): string {
  return date.source === 'time' ? `time:${date.atMs}` : `${date.counter}:${date.at}`
}
