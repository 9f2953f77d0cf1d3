import { equal, toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { escapeText } from '../../core/base/format-text.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import { signingSlots } from '../keys/signing-journal.ts'
import { draftFromStatement, type Draft } from './request.ts'

/** Throws `EQUIVOCATION` if another statement in force has the draft's number. */
export function refuseTakenNumber(trustState: TrustState, draft: Draft): void {
  // Committing a published statement again only adds signatures.
  if (trustState.held.get(toHex(draft.id))?.settled === true) return
  // The first slot is the statement's own number. Admission checks draw numbers.
  const [wanted] = signingSlots(draft.network, draft.body)
  if (wanted === undefined) return
  for (const { parsed, status } of trustState.held.values()) {
    const { id, statement } = parsed.known
    // A home cannot admit a statement from before its checkpoint, but older nodes have.
    const isInForce =
      status.tag === 'admitted' ||
      (status.tag === 'pending' && status.code === 'TRUST_GAP' && status.have >= status.need)
    if (parsed.tag !== draft.body.tag || !isInForce || equal(id, draft.id)) continue
    const [taken] = signingSlots(draft.network, draftFromStatement(statement).body)
    if (taken?.slot !== wanted.slot) continue
    const label = parsed.tag === 'release' ? ` "${escapeText(parsed.known.body.label)}"` : ''
    throw new OtaError('EQUIVOCATION', `${wanted.text} is taken by ${toShortZ32(id)}${label}`, {
      hint: 'nothing was published; propose and sign it again to use the next number',
      facts: { place: wanted.text, taken: toZ32(id) }
    })
  }
}
