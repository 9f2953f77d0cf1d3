/** Drafts a trust that differs from the current one only in its dates. */
import { DAY } from '../../core/base/units.ts'
import { renewalPeriodMs } from '../../core/trust/queries/expiry.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust } from './control.ts'
import { createDraft, type Draft } from './request.ts'

export const trustLifetimeMs = 365 * DAY

/**
 * Null if no renewal is due. The dates follow from the current trust, so that homes which renew it
 * at the same time sign the same statement. Two different ones would be a fork.
 */
export function draftRenewal(trustState: TrustState, nowMs: number): Draft | null {
  const before = currentTrust(trustState).body
  if (before.expiresMs - nowMs > renewalPeriodMs) return null
  const lifetimeMs = Math.max(trustLifetimeMs, before.expiresMs - before.issuedMs)
  const dueMs = Math.max(before.issuedMs, before.expiresMs - renewalPeriodMs)
  const everyMs = lifetimeMs - renewalPeriodMs
  const issuedMs = dueMs + everyMs * Math.max(0, Math.floor((nowMs - dueMs) / everyMs))
  const trust = {
    ...before,
    version: before.version + 1,
    issuedMs,
    expiresMs: issuedMs + lifetimeMs
  }
  return createDraft(trustState.network, { tag: 'trust', trust })
}
