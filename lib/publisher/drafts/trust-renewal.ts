/** Drafts a trust that differs from the current one only in its dates. */
import { DAY } from '../../core/base/units.ts'
import { renewalPeriodMs } from '../../core/trust/queries/expiry.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust } from './control.ts'
import { createDraft, type Draft } from './request.ts'

export const trustLifetimeMs = 365 * DAY

/**
 * Null if no renewal is due. It lasts as long as the current trust, from which its dates follow, so
 * that homes which renew at the same time sign the same statement. Two different ones would be a fork.
 */
export function draftRenewal(trustState: TrustState, nowMs: number): Draft | null {
  const before = currentTrust(trustState).body
  const lifetimeMs = before.expiresMs - before.issuedMs
  // A short trust would otherwise be due from its first day.
  const periodMs = Math.min(renewalPeriodMs, Math.floor(lifetimeMs / 3))
  const dueMs = before.expiresMs - periodMs
  if (nowMs < dueMs || lifetimeMs <= 0) return null
  const everyMs = lifetimeMs - periodMs
  const issuedMs = dueMs + everyMs * Math.floor((nowMs - dueMs) / everyMs)
  const trust = {
    ...before,
    version: before.version + 1,
    issuedMs,
    expiresMs: issuedMs + lifetimeMs
  }
  return createDraft(trustState.network, { tag: 'trust', trust })
}
