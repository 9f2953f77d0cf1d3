/**
 * Builds the unsigned statements that announce, schedule and cancel an era: a change of the app's behaviour
 * that all nodes make at the same time. Each era gets a bit, with which nodes report their support hourly.
 */
import { shellQuote } from '../../core/base/shell.ts'
import { OtaError } from '../../core/base/errors.ts'
import { DAY, HOUR, PPM } from '../../core/base/units.ts'
import type { Era } from '../../core/records/authority/era.ts'
import type { Readiness } from '../../core/rollout/eras/fleet-support.ts'
import { eraPlans, type EraDate, type EraPlan } from '../../core/rollout/eras/plans.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { createDraft, type Draft } from './request.ts'
import { currentTrust, statementHead } from './control.ts'

/** Long enough for a node that is offline over a weekend to learn the date. */
const noticeMsMin = 72 * HOUR
/** A date is frozen this long before it arrives, since a change might not reach every node. */
const freezeMs = 48 * HOUR
/** Bits available to eras. Higher bits signal lock-in of the same eras. */
const bitsMax = 16
/** A bit stays reserved this long after its era begins, for nodes that were offline. */
const bitReservedMs = 7 * DAY
/** The start of a counter-based era is unknown, so its bit is reserved longer. */
const counterBitReservedMs = 365 * DAY

export const defaultEraTerms: EraTerms = { noticeMs: 7 * DAY, thresholdPpm: 950_000, censuses: 3 }

/** The support and notice period required to schedule an era. */
export interface EraTerms {
  readonly noticeMs: number
  readonly thresholdPpm: number
  readonly censuses: number
}

interface DraftOptions {
  readonly nowMs: number
  /** The era's highest sequence number signed by a local key. */
  readonly signed: number
}

/**
 * Throws `USAGE` if the name is invalid or in use, and `ERA_TOO_SOON` if the notice is too short.
 */
export function draftAnnounce(
  trustState: TrustState,
  name: string,
  { terms, ...options }: DraftOptions & { readonly terms: EraTerms }
): Draft {
  if (!/^[a-z0-9][a-z0-9.-]{0,31}$/.test(name)) {
    throw new OtaError('USAGE', `"${name}" is not a valid era name`, {
      hint: 'use at most 32 lowercase letters, digits, dots and dashes'
    })
  }
  if (terms.noticeMs < noticeMsMin) {
    throw new OtaError('ERA_TOO_SOON', 'an era needs at least 72 hours of notice', {
      hint: 'nodes that are offline over a weekend must receive the date in time'
    })
  }
  const plans = eraPlans(trustState)
  const existing = plans.find((plan) => plan.name === name)
  if (existing !== undefined && existing.status !== 'cancelled') {
    throw new OtaError('USAGE', `era "${name}" is already ${existing.status}`, {
      hint: `see: ota-publish era show`
    })
  }
  const bit = freeBit(plans, options.nowMs)
  return draftEraStatement(
    trustState,
    options,
    { ...terms, name, bit, seq: existing?.seq ?? 0 },
    {}
  )
}

export interface EraDateRequest {
  readonly date: EraDate
  /** Behaviour if support is below the threshold at the date. */
  readonly onShort: Era['onShort']
  /** Require no minimum support. */
  readonly forced: boolean
  /** Observed fleet support. */
  readonly readiness: Readiness
}

/**
 * Sets or moves an era's date. Throws `ERA_TOO_SOON` within the notice period, within 48 hours of
 * the existing date, or past trust expiry. Throws `ERA_SHARE_LOW` if support is too low, unless the
 * date is forced or left to the fleet to confirm.
 */
export function draftDate(
  trustState: TrustState,
  name: string,
  { date, onShort, forced, readiness, ...options }: DraftOptions & EraDateRequest
): Draft {
  const open = requireActiveEra(trustState, name)
  // A forced date has threshold 0; a new date needs support again.
  const plan = { ...open, thresholdPpm: open.thresholdPpm || defaultEraTerms.thresholdPpm }
  const { nowMs } = options
  checkNotFrozen(plan, nowMs, 'moved')
  if (date.source === 'time') checkDateRange(trustState, plan, date.atMs, nowMs)
  if (date.source === 'counter' && onShort !== 'force') {
    throw new OtaError('USAGE', 'only a time-based date can be confirmed by the fleet', {
      hint: 'a counter gives nodes no deadline to agree by'
    })
  }
  if (!forced && onShort === 'force') checkSupport(plan, readiness)
  const at =
    date.source === 'time'
      ? ({ source: 'time', counter: '', at: date.atMs } as const)
      : ({ source: 'counter', counter: date.counter, at: date.at } as const)
  const thresholdPpm = forced ? 0 : plan.thresholdPpm
  return draftEraStatement(trustState, options, plan, {
    action: 'date',
    ...at,
    onShort,
    thresholdPpm
  })
}

/** Throws `ERA_TOO_SOON` in the last 48 hours before its date, unless `late` is accepted. */
export function draftCancel(
  trustState: TrustState,
  name: string,
  { late, ...options }: DraftOptions & { readonly late: boolean }
): Draft {
  const plan = requireActiveEra(trustState, name)
  checkNotFrozen(plan, options.nowMs, late ? 'begun' : 'cancelled')
  return draftEraStatement(trustState, options, plan, { action: 'cancel' })
}

function draftEraStatement(
  trustState: TrustState,
  { nowMs, signed }: DraftOptions,
  plan: EraTerms & Pick<EraPlan, 'name' | 'bit' | 'seq'>,
  fields: Partial<Era>
): Draft {
  const { name, bit, noticeMs, thresholdPpm, censuses } = plan
  const era: Era = {
    head: statementHead(currentTrust(trustState), nowMs),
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
  return createDraft(trustState.network, { tag: 'era', era })
}

function requireActiveEra(trustState: TrustState, name: string): EraPlan {
  const plan = eraPlans(trustState).find((era) => era.name === name)
  if (plan !== undefined && plan.status !== 'cancelled') return plan
  const status = plan === undefined ? 'is not announced' : 'is cancelled'
  throw new OtaError('USAGE', `era "${name}" ${status}`, {
    hint: `announce it first: ota-publish era announce ${shellQuote(name)}`
  })
}

function checkNotFrozen(
  { name, date }: EraPlan,
  nowMs: number,
  change: 'moved' | 'cancelled' | 'begun'
): void {
  if (date?.source !== 'time') return
  if (date.atMs <= nowMs) {
    throw new OtaError('ERA_TOO_SOON', `era "${name}" has begun and cannot be changed`, {
      hint: 'announce a new era to revert its changes'
    })
  }
  if (change === 'begun' || date.atMs - nowMs >= freezeMs) return
  const hint = 'disconnected nodes would still begin it'
  throw new OtaError('ERA_TOO_SOON', `era "${name}" cannot be ${change} in the last 48 hours`, {
    hint: change === 'cancelled' ? `${hint}; use --force to cancel anyway` : hint
  })
}

function checkDateRange({ trust }: TrustState, plan: EraPlan, atMs: number, nowMs: number): void {
  const { noticeMs, name } = plan
  if (atMs < nowMs + noticeMs) {
    const hours = Math.round(noticeMs / HOUR)
    throw new OtaError('ERA_TOO_SOON', `era "${name}" requires ${hours} hours of notice`, {
      hint: 'allow time for signing: the notice period starts with this draft',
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

function checkSupport({ name, thresholdPpm, censuses }: EraPlan, readiness: Readiness): void {
  if (readiness.ready) return
  const { share, inRow } = readiness
  const have = share.reporters === 0 ? 'no node has reported' : `${percent(share.ppm)} support it`
  const rows = inRow > 0 ? `, in ${inRow} of ${censuses} hourly censuses in a row` : ''
  const text = `era "${name}" needs ${percent(thresholdPpm)} of the fleet: ${have}${rows}`
  throw new OtaError('ERA_SHARE_LOW', text, {
    hint:
      share.reporters === 0
        ? 'connect to peers with --peers or --bootstrap'
        : 'upgrade the remaining nodes first, or use --force',
    facts: { sharePpm: share.ppm, needPpm: thresholdPpm, voices: share.reporters }
  })
}

function percent(ppm: number): string {
  return `${Math.floor(ppm / (PPM / 1_000)) / 10} %`
}

/** Returns the lowest unused bit. Eras sharing a bit would count each other's support. */
function freeBit(plans: readonly EraPlan[], nowMs: number): number {
  const isOver = ({ status, date, issuedMs }: EraPlan): boolean => {
    if (date?.source === 'time') return date.atMs + bitReservedMs <= nowMs
    return status === 'cancelled' || (date !== null && issuedMs + counterBitReservedMs <= nowMs)
  }
  const taken = new Set(plans.filter((plan) => !isOver(plan)).map(({ bit }) => bit))
  const free = Array.from({ length: bitsMax }, (_, bit) => bit).find((bit) => !taken.has(bit))
  if (free !== undefined) return free
  throw new OtaError(
    'OVER_LIMIT',
    `the limit of ${bitsMax} active eras is reached: wait for one to end`
  )
}
