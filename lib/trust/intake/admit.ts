import { toHex } from '../../base/bytes.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { Believed } from '../belief/believed.ts'
import { Admission, forgotten, type Ruling } from './admission.ts'

type ResultOf<T extends Ruling['tag']> = Extract<Ruling, { readonly tag: T }>

/** An admission result together with the resulting trust state. */
export type Verdict =
  | (ResultOf<'admitted' | 'improved' | 'kept'> & { readonly believed: Believed })
  /** The state is null if nothing changed. */
  | (Omit<ResultOf<'pending'>, 'isNew'> & { readonly believed: Believed | null })
  | ResultOf<'known' | 'refused'>

/**
 * Validates one statement from any source: network, encoding, keys, signatures, then its relation
 * to the statements held. Permissions count under the current trust and refusals under the trust
 * they reference, by distinct key. An incomplete statement stays pending, and any that this one
 * completes are admitted with it. `nowMs` affects only the `TRUST_EXPIRED` alarm.
 */
export function admit(trustState: Believed, statement: Statement, nowMs: number): Verdict {
  const admission = new Admission(trustState)
  const result = admission.take(statement, nowMs)
  return verdictOf(result, admission.believed())
}

/**
 * Combines a result with the final state of its batch. A statement that was admitted and then
 * evicted by newer ones is reported as refused.
 */
export function verdictOf(result: Ruling, trustState: Believed): Verdict {
  switch (result.tag) {
    case 'known':
    case 'refused':
      return result
    case 'pending': {
      const { isNew, ...rest } = result
      return { ...rest, believed: isNew ? trustState : null }
    }
    case 'admitted':
      if (trustState.held.has(toHex(result.id))) return { ...result, believed: trustState }
      return { tag: 'refused', code: 'OVER_LIMIT', message: forgotten, id: result.id }
    case 'improved':
    case 'kept':
    default:
      return { ...result, believed: trustState }
  }
}
