import { toHex } from '../../base/bytes.ts'
import type { Statement } from '../../records/authority/statement.ts'
import type { Believed } from '../belief/believed.ts'
import { Admission, forgotten, type Ruling } from './admission.ts'

type RulingOf<T extends Ruling['tag']> = Extract<Ruling, { readonly tag: T }>

/** What became of one statement from one carrier, and what is believed after it. */
export type Verdict =
  | (RulingOf<'admitted' | 'improved' | 'kept'> & { readonly believed: Believed })
  /** `believed` is null if nothing was new. */
  | (Omit<RulingOf<'pending'>, 'isNew'> & { readonly believed: Believed | null })
  | RulingOf<'known' | 'refused'>

/**
 * Judges one statement, wherever it came from: network, form, keys, signatures, then its place
 * among everything held. Permission is counted under the current trust, refusal under the trust it
 * names; keys are counted, never signatures. Nothing is lost on the way: what was short waits, and
 * what this statement makes whole is admitted with it. `nowMs` only raises `TRUST_EXPIRED` as an
 * alarm: no clock decides what is believed.
 */
export function admit(believed: Believed, statement: Statement, nowMs: number): Verdict {
  const admission = new Admission(believed)
  const ruling = admission.take(statement, nowMs)
  return verdictOf(ruling, admission.believed())
}

/**
 * A ruling as its carrier hears it, beside what is believed in the end: what was in force on the
 * way and found no place beside newer ones is refused.
 */
export function verdictOf(ruling: Ruling, believed: Believed): Verdict {
  switch (ruling.tag) {
    case 'known':
    case 'refused':
      return ruling
    case 'pending': {
      const { isNew, ...rest } = ruling
      return { ...rest, believed: isNew ? believed : null }
    }
    case 'admitted':
      if (believed.held.has(toHex(ruling.id))) return { ...ruling, believed }
      return { tag: 'refused', code: 'OVER_LIMIT', message: forgotten, id: ruling.id }
    case 'improved':
    case 'kept':
    default:
      return { ...ruling, believed }
  }
}
