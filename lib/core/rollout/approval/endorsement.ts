/** Checks the external endorsement that a release policy may require. */
import type { Endorsement } from '../../evidence/roles/types.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { endorserOf } from '../../records/authority/approval-extensions.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { CheckOutcome } from '../state/check-outcome.ts'

export interface EndorsementContext {
  readonly pool: Pick<PoolView, 'endorsement'>
  readonly nowMs: number
}

const stateTexts: Readonly<Record<Endorsement['state'], string>> = {
  given: 'endorses it',
  missing: 'has not endorsed it',
  over: 'endorsed it, but the endorsement has expired',
  'taken-back': 'has withdrawn its endorsement',
  contradicts: 'signed conflicting endorsements'
}

/** In addition to the quorum, a release may require endorsement by one key outside the trust. */
export function checkEndorsement(
  { pool, nowMs }: EndorsementContext,
  hex: string,
  { ext }: Policy
): CheckOutcome {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return { ok: true, text: 'no endorsement required' }
  if (endorser === 'unreadable') {
    return { ok: false, text: 'the endorser in the policy cannot be read', code: 'POLICY_INVALID' }
  }
  const { state } = pool.endorsement(hex, nowMs)
  const text = `${endorser.name} ${stateTexts[state]}`
  return state === 'given' ? { ok: true, text } : { ok: false, text, code: 'NOT_ENDORSED' }
}

/** When the current endorsement expires, or null. */
export function endorsementExpiryMs(
  { pool, nowMs }: EndorsementContext,
  hex: string
): number | null {
  const { state, untilMs } = pool.endorsement(hex, nowMs)
  return state === 'given' ? untilMs : null
}
