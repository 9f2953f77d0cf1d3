/**
 * Takes signed statements into a node's trust state (its statements, and which are in force): verifies and
 * merges signatures, enforces limits, and drops what has become redundant. A trust is one version of the
 * network's list of keys. A statement is pending while it lacks signatures. The ledger is the mutable state.
 */

import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { lowerBound } from '../../base/collections.ts'
import type { Code } from '../../base/error-codes.ts'
import { attempt, isOtaError } from '../../base/errors.ts'
import { channelsMax, pendingPerKeyMax, trustForksMax } from '../../base/limits.ts'
import type { Statement } from '../../records/authority/statement.ts'
import { keyPartOf, supersededParts } from '../private/held-records.ts'
import { isTrustExpired } from '../state/derive-state.ts'
import { countUnderCurrent } from '../state/evaluate-statement.ts'
import type { KnownRelease, ParsedStatement } from '../state/known-statement.ts'
import { Ledger } from '../state/ledger.ts'
import { trustKeys } from '../state/quorum.ts'
import { conflictingReleases, retires } from '../state/release-order.ts'
import type { StatementStatus } from '../state/statement-status.ts'
import type { RetainedStatement, TrustState } from '../state/trust-state.ts'
import { unlinkedAncestors } from '../state/unlinked-ancestors.ts'
import { obsoleteChanges } from '../state/variable-changes.ts'
import {
  evictStatements,
  exceedsQuota,
  issuedMs,
  redundantRevokes,
  replacedRevokes,
  type Retention
} from './eviction.ts'
import { readStatement } from './read-statement.ts'
import {
  eligibleKeys,
  mergeSignatures,
  sameEntries,
  withEntries,
  type MergedSignatures
} from './signatures.ts'

/**
 * Hex ids of the pending statements to discard. A pending statement is discarded if it is now
 * refused, if no current key of its role has signed it, or if it is not among the 16 newest of any
 * of its signers. Keeping the newest ensures that abandoned drafts never block a new draft. Trusts
 * that may complete the chain are kept.
 */
export function excessPending(ledger: Ledger): ReadonlySet<string> {
  const { trust } = ledger
  const drop = new Set<string>(ledger.waiting)
  const byKey = new Map<string, RetainedStatement[]>()
  for (const hex of ledger.waiting) {
    const entry = ledger.held.get(hex)
    if (entry === undefined || entry.status.tag === 'refused' || trust === null) continue
    for (const { key } of countUnderCurrent(entry.parsed, trust).signers) {
      const list = byKey.get(toHex(key)) ?? []
      byKey.set(toHex(key), [...list, entry])
    }
  }
  for (const list of byKey.values()) {
    for (const { parsed } of list.toSorted(newestFirst).slice(0, pendingPerKeyMax)) {
      drop.delete(toHex(parsed.known.id))
    }
  }
  for (const { id } of unlinkedAncestors(ledger.network, ledger.trusts, ledger.held)) {
    drop.delete(toHex(id))
  }
  return drop
}

function newestFirst(a: RetainedStatement, b: RetainedStatement): number {
  return issuedMs(b.parsed) - issuedMs(a.parsed) || compare(a.parsed.known.id, b.parsed.known.id)
}

/** The result of submitting one statement. */
export type AdmissionResult =
  /** Now in force. `alarm` reports a related problem, such as expiry or equivocation. */
  | { readonly tag: 'admitted'; readonly id: Bytes; readonly alarm: Code | null }
  /** Added signatures to a statement that was already admitted or kept. */
  | { readonly tag: 'improved'; readonly id: Bytes }
  | { readonly tag: 'known'; readonly id: Bytes }
  /** Has its quorum and is stored and relayed, but not acted on. */
  | (Extract<StatementStatus, { tag: 'kept' }> & { readonly id: Bytes })
  /** Waits for more signatures, draw values or trusts. `isNew` is false if this copy added nothing. */
  | (Extract<StatementStatus, { tag: 'pending' }> & { readonly id: Bytes; readonly isNew: boolean })
  /** Discarded. `id` is null if it could not be decoded. */
  | (Extract<StatementStatus, { tag: 'refused' }> & { readonly id: Bytes | null })

/**
 * Applies a sequence of statements to a trust state. Each one is verified and applied
 * incrementally, without re-evaluating the whole state.
 */
export class Admission {
  readonly #retention: Retention
  #trustState: TrustState
  /** Null when no update is in progress; the ledger is then free for reuse. */
  #openLedger: Ledger | null = null

  constructor(start: TrustState, retention: Retention = {}) {
    this.#trustState = start
    this.#retention = retention
  }

  /** A live view of the state, which changes with each statement. */
  get view(): TrustState {
    return this.#openLedger ?? this.#trustState
  }

  /** Enforces the storage limits and returns the resulting immutable state. */
  finish(): TrustState {
    if (this.#openLedger === null) return this.#trustState
    evictStatements(this.#openLedger, this.#retention)
    this.#trustState = this.#openLedger.close()
    this.#openLedger = null
    return this.#trustState
  }

  get #ledger(): Ledger {
    this.#openLedger ??= Ledger.of(this.#trustState)
    return this.#openLedger
  }

  /** Validates and applies one statement; see `admit`. */
  take(statement: Statement, nowMs: number): AdmissionResult {
    const ledger = this.#ledger
    const parsed = attempt(() => readStatement(ledger.network, statement))
    if (isOtaError(parsed))
      return { tag: 'refused', code: parsed.code, message: parsed.message, id: null }
    const { id } = parsed.known
    const hex = toHex(id)
    const before = ledger.held.get(hex) ?? null
    const start = before?.parsed ?? parsed
    if (!canVerify(ledger, start)) {
      const message = 'no trust is available to verify the signers'
      return { tag: 'refused', code: 'TRUST_GAP', message, id }
    }
    // Limit the number of signatures before verifying any.
    const eligible = eligibleKeys(ledger, start)
    const max = Math.max(minEntryLimit, 2 * eligible.size)
    if (statement.entries.length > max) {
      return overLimit(id, `${statement.entries.length} signatures, at most ${max} allowed`)
    }
    const merged = mergeSignatures(ledger, start, statement.entries, eligible)
    if (before !== null && sameEntries(merged.entries, before.parsed.known.statement.entries)) {
      return unchanged(before, merged, id)
    }
    const possessionError = checkPossession(ledger, start, merged)
    if (possessionError !== null)
      return { tag: 'refused', code: 'BAD_TRUST', message: possessionError, id }
    return this.#store(withEntries(start, merged), { hex, id, before, merged }, nowMs)
  }

  #store(parsed: ParsedStatement, change: Change, nowMs: number): AdmissionResult {
    const { hex, id, before } = change
    const ledger = this.#ledger
    // A statement with no eligible signer is never stored.
    if (parsed.known.signers.length === 0)
      return this.#toResult(change, ledger.preview(parsed), false)
    const limitError = before === null ? checkLimits(ledger, parsed) : null
    if (limitError !== null) return overLimit(id, limitError)
    const { trust } = ledger
    const held = ledger.put(hex, parsed)
    const affectsPending =
      ledger.waiting.has(hex) || parsed.tag === 'release' || trust !== ledger.trust
    if (affectsPending && ledger.waiting.size > 0) ledger.drop(excessPending(ledger))
    if (parsed.tag === 'revoke' && held.status.tag === 'admitted')
      ledger.drop(replacedRevokes(ledger, parsed.known))
    else if (trust !== ledger.trust) ledger.drop(redundantRevokes(ledger))
    if (keyPartOf(parsed) !== null) ledger.drop(supersededParts(ledger))
    if (parsed.tag === 'variables' || trust !== ledger.trust) ledger.drop(obsoleteChanges(ledger))
    evictStatements(ledger, this.#retention, false)
    const isHeld = ledger.held.has(hex)
    const isAdmitted = held.status.tag === 'admitted'
    const alarm = isAdmitted ? detectAlarm(ledger, parsed, nowMs) : null
    return this.#toResult(change, held, isHeld, alarm)
  }

  #toResult(
    { id, before, merged }: Change,
    held: RetainedStatement,
    isHeld: boolean,
    alarm: Code | null = null
  ): AdmissionResult {
    const { status } = held
    switch (status.tag) {
      case 'admitted':
        if (!isHeld) return { ...evicted, id }
        if (before?.status.tag === 'admitted') return { tag: 'improved', id }
        return { tag: 'admitted', id, alarm }
      case 'kept':
        if (before?.status.tag === 'kept') return { tag: 'improved', id }
        return { ...status, id }
      case 'pending': {
        const { code, message } = refineError(status, merged)
        if (isHeld) return { ...status, code, message, id, isNew: true }
        const { trust } = this.#ledger
        const counted = trust !== null && countUnderCurrent(held.parsed, trust).have > 0
        if (!counted) return { tag: 'refused', code, message, id }
        return overLimit(id, 'its signers have 16 newer drafts waiting')
      }
      case 'refused':
      default:
        return { ...status, id }
    }
  }
}

/** Entries always allowed, so that a single-signer release tolerates a few unknown keys. */
const minEntryLimit = 4

/** The refusal of a valid statement that was evicted immediately. */
export const evicted = {
  tag: 'refused',
  code: 'OVER_LIMIT',
  message: 'older than all retained statements',
  isObsolete: true
} as const

interface Change {
  readonly hex: string
  readonly id: Bytes
  readonly before: RetainedStatement | null
  readonly merged: MergedSignatures
}

function overLimit(id: Bytes, message: string): AdmissionResult {
  return { tag: 'refused', code: 'OVER_LIMIT', message, id }
}

/** Until a trust is adopted, only trusts known by id can be verified. */
function canVerify(
  { trust, network, checkpoint, adopted }: TrustState,
  parsed: ParsedStatement
): boolean {
  if (trust !== null) return true
  const knownIds = [network, checkpoint?.id, adopted?.id].filter((id) => id !== undefined)
  return parsed.tag === 'trust' && knownIds.some((id) => equal(id, parsed.known.id))
}

/** Trust 1 must be signed by every key it lists, as proof of possession. */
function checkPossession(
  { network }: TrustState,
  parsed: ParsedStatement,
  merged: MergedSignatures
): string | null {
  if (parsed.tag !== 'trust' || !equal(parsed.known.id, network)) return null
  const listed = trustKeys(parsed.known.body)
  const have = merged.signers.length
  if (have >= listed.length) return null
  return `trust 1 has ${have} signatures, need one from each of its ${listed.length} keys`
}

/** Returns an error message if adding the statement would exceed a limit, otherwise null. */
function checkLimits(ledger: Ledger, parsed: ParsedStatement): string | null {
  if (exceedsQuota(ledger, parsed)) return 'too many statements of this type under its trust'
  if (parsed.tag === 'trust') {
    const { version } = parsed.known.body
    const rivals = [...ledger.held.values()].filter(
      (held) =>
        held.parsed.tag === 'trust' && held.parsed.known.body.version === version && held.settled
    )
    return rivals.length < trustForksMax
      ? null
      : `trust ${version} has ${rivals.length} rivals already`
  }
  if (parsed.tag !== 'release') return null
  const { channel } = parsed.known.body
  const { releases } = ledger
  if (releases[channelEnd(releases, channel) - 1]?.body.channel === channel) return null
  const isRetired = ledger.controls.some(({ body }) => retires(body, parsed.known.body))
  const full = !isRetired && countChannels(releases) >= channelsMax
  return full ? `channel ${channel} exceeds the limit of ${channelsMax} channels` : null
}

/** Counts the channels in a list sorted by channel. */
function countChannels(releases: readonly KnownRelease[]): number {
  let count = 0
  for (let index = 0; index < releases.length; count++) {
    index = channelEnd(releases, releases[index]?.body.channel ?? '')
  }
  return count
}

/** The index after the last release of a channel. */
function channelEnd(releases: readonly KnownRelease[], channel: string): number {
  return lowerBound(releases, ({ body }) => body.channel <= channel)
}

function unchanged(
  before: RetainedStatement,
  merged: MergedSignatures,
  id: Bytes
): AdmissionResult {
  if (before.status.tag !== 'pending') return { tag: 'known', id }
  const { code, message } = refineError(before.status, merged)
  return { ...before.status, code, message, id, isNew: false }
}

/** Gives a more specific error if the sender supplied invalid signatures or proofs. */
function refineError(
  status: { readonly code: Code; readonly message: string },
  { signers, bad, badProofs }: MergedSignatures
): { readonly code: Code; readonly message: string } {
  if (status.code === 'DRAW_INCOMPLETE' && badProofs > 0) {
    const message = `${status.message}; a draw proof does not match its root`
    return { code: 'DRAW_INVALID', message }
  }
  if (signers.length === 0 && bad > 0) {
    return { code: 'BAD_SIGNATURE', message: `${status.message}; ${bad} failed verification` }
  }
  return status
}

function detectAlarm(trustState: TrustState, parsed: ParsedStatement, nowMs: number): Code | null {
  if (parsed.tag === 'era') {
    const { name, seq } = parsed.known.body
    const rivals = trustState.eras.filter(({ body }) => body.name === name && body.seq === seq)
    if (rivals.length > 1) return 'EQUIVOCATION'
  }
  if (parsed.tag !== 'release') return null
  if (conflictingReleases(trustState, parsed.known).length > 0) return 'EQUIVOCATION'
  return isTrustExpired(trustState, nowMs) ? 'TRUST_EXPIRED' : null
}
