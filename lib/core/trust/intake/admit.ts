/**
 * The entry point for adding one signed statement, such as a release, to a node's trust state: the statements
 * that it stores, and which are in force. A trust is one version of the network's list of keys and
 * thresholds.
 */

import { toHex } from '../../base/bytes.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { TrustState } from '../state/trust-state.ts'
import { Admission, evicted, type AdmissionResult } from './admission.ts'

type ResultOf<T extends AdmissionResult['tag']> = Extract<AdmissionResult, { readonly tag: T }>

/** An admission result together with the resulting trust state. */
export type AdmissionVerdict =
  | (ResultOf<'admitted' | 'improved' | 'kept'> & { readonly trustState: TrustState })
  /** The state is null if nothing changed. */
  | (Omit<ResultOf<'pending'>, 'isNew'> & { readonly trustState: TrustState | null })
  | ResultOf<'known' | 'refused'>

/**
 * Validates one statement from any source, and adds it to the trust state. The checks are, in
 * order: network, encoding, keys, signatures, and the statement's relation to those already held.
 *
 * A permission, such as a release, needs enough distinct keys of the current trust. A refusal, such
 * as an abort, needs enough keys of the trust that it names. A statement with too few signatures
 * stays pending. Pending statements that this statement completes are admitted with it. `nowMs`
 * affects only the `TRUST_EXPIRED` alarm.
 */
export function admit(
  trustState: TrustState,
  statement: Statement,
  nowMs: number
): AdmissionVerdict {
  const admission = new Admission(trustState)
  const result = admission.take(statement, nowMs)
  return toAdmissionVerdict(result, admission.finish())
}

/**
 * Combines a result with the final state of its batch. A statement that was admitted and then
 * evicted by newer ones is reported as refused.
 */
export function toAdmissionVerdict(
  result: AdmissionResult,
  trustState: TrustState
): AdmissionVerdict {
  switch (result.tag) {
    case 'known':
    case 'refused':
      return result
    case 'pending': {
      const { isNew, ...rest } = result
      return { ...rest, trustState: isNew ? trustState : null }
    }
    case 'admitted':
      if (trustState.held.has(toHex(result.id))) return { ...result, trustState }
      return { ...evicted, id: result.id }
    case 'improved':
    case 'kept':
    default:
      return { ...result, trustState }
  }
}
