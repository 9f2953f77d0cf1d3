import { equal, type Bytes } from '../base/bytes.ts'
import type { Code } from '../base/error-codes.ts'
import { decodeEntry } from '../records/authority/signature-entries.ts'
import type { Statement } from '../records/authority/statement.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import type { AdmissionResult } from '../trust/intake/admission.ts'

/** Maximum number of buffered statements, each at most 60 KiB. */
const maxDeferred = 64

/** Failures that another trust may resolve, by adding keys or raising the signature limit. */
const retryableCodes: ReadonlySet<Code> = new Set<Code>([
  'TRUST_GAP',
  'BELOW_CHECKPOINT',
  'WRONG_EPOCH',
  'THRESHOLD_NOT_MET',
  'OVER_LIMIT'
])

interface Arrival {
  readonly id: Bytes
  readonly bytes: Bytes
  readonly from: string
}

/**
 * A bounded in-memory buffer of statements that arrived before the trust they need. A source such
 * as a feed delivers each statement only once, and neither signatures by unknown keys nor drafts
 * signed only by retired keys are stored on disk. They are retried from here when the next trust or
 * signature arrives.
 */
export class DeferredStatements {
  #arrivals: readonly Arrival[]

  constructor(arrivals: readonly Arrival[] = []) {
    this.#arrivals = arrivals
  }

  /** Returns an independent copy, for a batch that may fail. */
  clone(): DeferredStatements {
    return new DeferredStatements(this.#arrivals)
  }

  /** When full, drops the busiest sender's oldest entry, so a flood evicts only itself. */
  add(arrival: Arrival): void {
    if (this.#arrivals.some((entry) => equal(entry.bytes, arrival.bytes))) return
    const all = [...this.#arrivals, arrival]
    const drop =
      all.length > maxDeferred ? all.findIndex(({ from }) => from === busiestSender(all)) : -1
    this.#arrivals = all.filter((_, index) => index !== drop)
  }

  /** Removes and returns the copies of one statement, which may carry further signatures. */
  takeById(id: Bytes): readonly Arrival[] {
    const taken = this.#arrivals.filter((entry) => equal(entry.id, id))
    this.#arrivals = this.#arrivals.filter((entry) => !equal(entry.id, id))
    return taken
  }

  /** Removes and returns all entries, oldest first. */
  takeAll(): readonly Arrival[] {
    const taken = this.#arrivals
    this.#arrivals = []
    return taken
  }
}

function busiestSender(arrivals: readonly Arrival[]): string {
  const counts = new Map<string, number>()
  for (const { from } of arrivals) counts.set(from, (counts.get(from) ?? 0) + 1)
  const [first] = [...counts].toSorted(([, a], [, b]) => b - a)
  return first?.[0] ?? ''
}

/**
 * Whether a statement should be retried under a later trust: it failed for a reason a trust can
 * resolve, or it carries signatures by keys not listed yet, such as those of incoming signers.
 */
export function shouldDefer(
  hex: string,
  result: AdmissionResult,
  { entries }: Statement,
  { held }: Pick<TrustState, 'held'>
): boolean {
  if (result.tag === 'refused' || result.tag === 'pending') return retryableCodes.has(result.code)
  const signers = held.get(hex)?.parsed.known.signers ?? []
  return entries.some((entry) => {
    if (signers.some((key) => startsWith(entry.bytes, key))) return false
    return decodeEntry(entry) !== null
  })
}

function startsWith(bytes: Bytes, key: Bytes): boolean {
  const { length } = key
  for (let i = 0; i < length; i++) if (bytes[i] !== key[i]) return false
  return true
}
