import type { Endorsement } from '../../crowd/acts/types.ts'
import type { PoolView } from '../../crowd/pool-view.ts'
import { endorserOf } from '../../records/authority/assent.ts'
import type { Policy } from '../../records/authority/policy.ts'
import type { Answer } from '../decide/against.ts'

export interface EndorseSight {
  readonly pool: Pick<PoolView, 'endorsement'>
  readonly nowMs: number
}

const texts: Readonly<Record<Endorsement['state'], string>> = {
  given: 'endorses it',
  missing: 'has not endorsed it',
  over: 'endorsed it for a time that is over',
  'taken-back': 'has taken its endorsement back',
  contradicts: 'says two things under one number'
}

/** Beside the quorum a release may name one key outside of the trust that must endorse it. */
export function endorsedNow({ pool, nowMs }: EndorseSight, hex: string, { ext }: Policy): Answer {
  const endorser = endorserOf(ext)
  if (endorser === 'none') return { ok: true, text: 'no endorsement asked for' }
  if (endorser === 'unreadable') {
    return { ok: false, text: 'who must endorse it cannot be read', code: 'POLICY_INVALID' }
  }
  const { state } = pool.endorsement(hex, nowMs)
  const text = `${endorser.name} ${texts[state]}`
  return state === 'given' ? { ok: true, text } : { ok: false, text, code: 'NOT_ENDORSED' }
}

/** When an endorsement that counts now ends by itself, or null. */
export function endorsedTurnMs({ pool, nowMs }: EndorseSight, hex: string): number | null {
  const { state, untilMs } = pool.endorsement(hex, nowMs)
  return state === 'given' ? untilMs : null
}
