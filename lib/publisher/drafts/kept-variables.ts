/** Lets variables outlast the keys that signed them. */
import { OtaError } from '../../core/base/errors.ts'
import { keptChangesOf, withKeptChanges } from '../../core/records/authority/kept-changes.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { KnownChange } from '../../core/trust/state/known-statement.ts'
import { countSigners, hasQuorum } from '../../core/trust/state/quorum.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { allChanges, changeRef } from '../../core/trust/state/variable-changes.ts'

function withoutQuorum(trustState: TrustState, next: Trust): readonly KnownChange[] {
  return allChanges(trustState).filter((known) => !hasQuorum(countSigners(next, 'release', known)))
}

/** A raised epoch keeps none, since its purpose is to end what stolen keys have signed. */
export function keepChanges(trustState: TrustState, next: Trust): Trust {
  const isNewEpoch = next.epoch !== trustState.trust?.body.epoch
  const kept = withKeptChanges(
    next,
    isNewEpoch ? [] : withoutQuorum(trustState, next).map(({ id }) => id)
  )
  if (kept !== null) return kept
  throw new OtaError('OVER_LIMIT', 'the trust cannot keep so many changes of variables', {
    hint: 'set them again in fewer changes, with: ota-publish env import FILE'
  })
}

/** The changes that are in force now, and would not be under `next`. */
export function lapsingChanges(trustState: TrustState, next: Trust): readonly KnownChange[] {
  return withoutQuorum(trustState, next).filter(
    (known) => !keptChangesOf(next).has(changeRef(known))
  )
}
