import { OtaError } from '../../base/errors.ts'
import { DAY, HOUR, PPM } from '../../base/units.ts'
import type { Era } from '../../records/authority/era.ts'
import type { Readiness } from '../../rollout/eras/share.ts'
import { erasOf, type EraDate, type EraPlan } from '../../rollout/eras/table.ts'
import type { Believed } from '../../trust/belief/believed.ts'
import { draftOf, type Draft } from '../papers/request.ts'
import { currentTrust, headOf } from './control.ts'

/** Who is offline for a weekend must have heard of a date before it comes. */
const noticeMsMin = 72 * HOUR
/** From here on a date stays as it is: a late word would reach only some. */
const fixedMs = 48 * HOUR
/** Bits that eras may have; those above say "locked in" of the same eras. */
const bitsMax = 16
/** A bit is told for so long after its era began, for nodes that were away. */
const bitStaysMs = 7 * DAY
/** Nobody here knows when a counter gets there. */
const countedBitStaysMs = 365 * DAY

/** What an announcement asks for unless told otherwise. */
export const usualTerms: EraTerms = { noticeMs: 7 * DAY, thresholdPpm: 950_000, censuses: 3 }

/** What the share must be before a date, and how long everybody is told of it. */
export interface EraTerms {
  readonly noticeMs: number
  readonly thresholdPpm: number
  readonly censuses: number
}

interface Drafting {
  readonly nowMs: number
  /** The highest number that a key here has signed of this era; it signs none of them again. */
  readonly signed: number
}

/** Throws `USAGE` for an era that is under way already, and for terms out of range. */
export function draftAnnounce(
  believed: Believed,
  name: string,
  { terms, ...drafting }: Drafting & { readonly terms: EraTerms }
): Draft {
  if (!/^[a-z0-9][a-z0-9.-]{0,31}$/.test(name)) {
    throw new OtaError('USAGE', `"${name}" is no name of an era`, {
      hint: 'write it in small letters, digits, dots and dashes, at most 32'
    })
  }
  if (terms.noticeMs < noticeMsMin) {
    throw new OtaError('ERA_TOO_SOON', 'the notice of an era is 72 hours or more', {
      hint: 'nodes that are switched off over a weekend must hear of it in time'
    })
  }
  const plans = erasOf(believed)
  const held = plans.find((plan) => plan.name === name)
  if (held !== undefined && held.stand !== 'cancelled') {
    throw new OtaError('USAGE', `era "${name}" is ${held.stand} already`, {
      hint: `see: ota-publish era show`
    })
  }
  const bit = freeBit(plans, drafting.nowMs)
  return draftWord(believed, drafting, { ...terms, name, bit, seq: held?.seq ?? 0 }, {})
}

export interface DateWish {
  readonly date: EraDate
  /** What the fleet does where the share is not there at the date. */
  readonly onShort: Era['onShort']
  /** The quorum asks for no share. */
  readonly forced: boolean
  /** How much of the fleet supports it, as seen from here. */
  readonly readiness: Readiness
}

/**
 * The date of an announced era, or another one. Throws `ERA_TOO_SOON` within its notice, in the
 * last 48 hours before the date that stands, and beyond the trust; `ERA_SHARE_LOW` where too few
 * support it, unless it is forced or the fleet itself is to confirm the date.
 */
export function draftDate(
  believed: Believed,
  name: string,
  { date, onShort, forced, readiness, ...drafting }: Drafting & DateWish
): Draft {
  const open = openEra(believed, name)
  // A date that was forced asked for no share: the next one is judged again.
  const plan = { ...open, thresholdPpm: open.thresholdPpm || usualTerms.thresholdPpm }
  const { nowMs } = drafting
  refuseLate(plan, nowMs, 'moved')
  if (date.source === 'time') refuseEarly(believed, plan, date.atMs, nowMs)
  if (date.source === 'counter' && onShort !== 'force') {
    throw new OtaError('USAGE', 'only a date by time can be left to the fleet', {
      hint: 'a counter tells nobody how long there is to agree'
    })
  }
  if (!forced && onShort === 'force') refuseShort(plan, readiness)
  const at =
    date.source === 'time'
      ? ({ source: 'time', counter: '', at: date.atMs } as const)
      : ({ source: 'counter', counter: date.counter, at: date.at } as const)
  const thresholdPpm = forced ? 0 : plan.thresholdPpm
  return draftWord(believed, drafting, plan, { action: 'date', ...at, onShort, thresholdPpm })
}

/** Throws `ERA_TOO_SOON` in the last 48 hours before its date, unless `late` is accepted. */
export function draftCancel(
  believed: Believed,
  name: string,
  { late, ...drafting }: Drafting & { readonly late: boolean }
): Draft {
  const plan = openEra(believed, name)
  refuseLate(plan, drafting.nowMs, late ? 'begun' : 'cancelled')
  return draftWord(believed, drafting, plan, { action: 'cancel' })
}

function draftWord(
  believed: Believed,
  { nowMs, signed }: Drafting,
  plan: EraTerms & Pick<EraPlan, 'name' | 'bit' | 'seq'>,
  fields: Partial<Era>
): Draft {
  const { name, bit, noticeMs, thresholdPpm, censuses } = plan
  const era: Era = {
    head: headOf(currentTrust(believed), nowMs),
    action: 'announce',
    name,
    bit,
    seq: Math.max(plan.seq, signed) + 1,
    source: 'time',
    counter: '',
    at: 0,
    noticeMs,
    thresholdPpm,
    censuses,
    onShort: 'postpone',
    ext: [],
    ...fields
  }
  return draftOf(believed.network, { tag: 'era', era })
}

function openEra(believed: Believed, name: string): EraPlan {
  const plan = erasOf(believed).find((one) => one.name === name)
  if (plan !== undefined && plan.stand !== 'cancelled') return plan
  const what = plan === undefined ? 'is not announced' : 'is cancelled'
  throw new OtaError('USAGE', `era "${name}" ${what}`, {
    hint: `announce it first: ota-publish era announce ${name}`
  })
}

function refuseLate(
  { name, date }: EraPlan,
  nowMs: number,
  what: 'moved' | 'cancelled' | 'begun'
): void {
  if (date?.source !== 'time') return
  if (date.atMs <= nowMs) {
    throw new OtaError('ERA_TOO_SOON', `era "${name}" has begun: no word ends it`, {
      hint: 'undo what it changed with an era of its own'
    })
  }
  if (what === 'begun' || date.atMs - nowMs >= fixedMs) return
  const hint = 'who is cut off now would begin it all the same'
  throw new OtaError('ERA_TOO_SOON', `era "${name}" is not ${what} in its last 48 hours`, {
    hint: what === 'cancelled' ? `${hint}; --force accepts that` : hint
  })
}

function refuseEarly({ trust }: Believed, plan: EraPlan, atMs: number, nowMs: number): void {
  const { noticeMs, name } = plan
  if (atMs < nowMs + noticeMs) {
    const hours = Math.round(noticeMs / HOUR)
    throw new OtaError('ERA_TOO_SOON', `era "${name}" promises ${hours} hours of notice`, {
      hint: 'give signers time too: the notice counts from this draft',
      facts: { earliest: nowMs + noticeMs }
    })
  }
  const expiresMs = trust?.body.expiresMs ?? 0
  if (atMs < expiresMs) return
  throw new OtaError('ERA_TOO_SOON', `the trust expires before era "${name}" would begin`, {
    hint: 'renew it first: ota-publish trust propose',
    facts: { expires: expiresMs }
  })
}

function refuseShort({ name, thresholdPpm, censuses }: EraPlan, readiness: Readiness): void {
  if (readiness.ready) return
  const { share, inRow } = readiness
  const have = share.voices === 0 ? 'nobody was heard' : `${percent(share.ppm)} support it`
  const rows = inRow > 0 ? `, in ${inRow} of ${censuses} hourly censuses in a row` : ''
  const text = `era "${name}" needs ${percent(thresholdPpm)} of the fleet: ${have}${rows}`
  throw new OtaError('ERA_SHARE_LOW', text, {
    hint:
      share.voices === 0
        ? 'say how peers are reached: --peers or --bootstrap'
        : 'upgrade the others first, or let the quorum sign it with --force',
    facts: { sharePpm: share.ppm, needPpm: thresholdPpm, voices: share.voices }
  })
}

function percent(ppm: number): string {
  return `${Math.floor(ppm / (PPM / 1_000)) / 10} %`
}

/** The lowest bit that no era needs: two with one bit would count for each other. */
function freeBit(plans: readonly EraPlan[], nowMs: number): number {
  const isOver = ({ stand, date, issuedMs }: EraPlan): boolean => {
    if (date?.source === 'time') return date.atMs + bitStaysMs <= nowMs
    return stand === 'cancelled' || (date !== null && issuedMs + countedBitStaysMs <= nowMs)
  }
  const taken = new Set(plans.filter((plan) => !isOver(plan)).map(({ bit }) => bit))
  const free = Array.from({ length: bitsMax }, (_, bit) => bit).find((bit) => !taken.has(bit))
  if (free !== undefined) return free
  throw new OtaError('OVER_LIMIT', `${bitsMax} eras are under way: one of them has to end first`)
}
