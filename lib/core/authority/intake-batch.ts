import { toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { decodeStatement, type Statement } from '../records/authority/statement.ts'
import type { TrustState } from '../trust/state/trust-state.ts'
import { unlinkedAncestors } from '../trust/state/unlinked-ancestors.ts'
import { Admission, type AdmissionResult } from '../trust/intake/admission.ts'
import { shouldDefer, type DeferredStatements } from './deferred-statements.ts'
import type { StatementRequests } from './statement-exchange.ts'

/** An encoded statement, and its sender's name for the log. */
export interface IncomingStatement {
  readonly bytes: Bytes
  readonly from: string
}

export interface BatchResult {
  readonly result: AdmissionResult
  readonly from: string
}

export interface IntakeBatchOptions {
  readonly start: TrustState
  /** Releases exempt from eviction. */
  readonly inUse: readonly Bytes[]
  readonly deferred: DeferredStatements
  readonly wants: StatementRequests
  readonly nowMs: number
}

/**
 * Validates a batch of statements in memory; the caller must persist the result before using it.
 * Whenever the trust chain changes, deferred statements are retried, which may change it again.
 */
export class IntakeBatch {
  readonly #admission: Admission
  readonly #deferred: DeferredStatements
  readonly #wants: StatementRequests
  readonly #nowMs: number
  readonly #results: BatchResult[] = []
  /** The last sender of each statement, by hex id. */
  readonly #senders = new Map<string, string>()

  constructor({ start, inUse, deferred, wants, nowMs }: IntakeBatchOptions) {
    this.#admission = new Admission(start, { inUse })
    this.#deferred = deferred
    this.#wants = wants
    this.#nowMs = nowMs
  }

  /** All results in order, including those of retried statements. */
  get results(): readonly BatchResult[] {
    return this.#results
  }

  senderOf(hex: string): string | null {
    return this.#senders.get(hex) ?? null
  }

  finish(): TrustState {
    return this.#admission.finish()
  }

  take(arrival: IncomingStatement): AdmissionResult {
    let { trusts } = this.#admission.view
    let ancestors = this.#countAncestors()
    const result = this.#takeOne(arrival)
    // The list is immutable, so a new identity means that the chain changed.
    while (trusts !== this.#admission.view.trusts || ancestors < this.#countAncestors()) {
      trusts = this.#admission.view.trusts
      ancestors = this.#countAncestors()
      // More keys are eligible now, so a copy that was tried before may count.
      if (ancestors > 0) this.#wants.clear()
      for (const deferred of this.#deferred.takeAll()) this.#takeOne(deferred)
    }
    return result
  }

  #countAncestors(): number {
    const { network, trusts, held } = this.#admission.view
    return unlinkedAncestors(network, trusts, held).length
  }

  #takeOne({ bytes, from }: IncomingStatement): AdmissionResult {
    let statement: Statement
    try {
      statement = decodeStatement(bytes)
    } catch (error) {
      if (!isOtaError(error)) throw error
      const { code, message } = error
      return this.#record({ tag: 'refused', code, message, id: null }, from)
    }
    const result = this.#admission.take(statement, this.#nowMs)
    this.#record(result, from)
    const { id } = result
    if (id === null) return result
    const hex = toHex(id)
    const { view } = this.#admission
    this.#wants.recordAttempt(view, hex, statement.entries.length)
    this.#senders.set(hex, from)
    const isNewlyPending = result.tag === 'pending' && result.isNew
    const earlier = isNewlyPending ? this.#deferred.takeById(id) : []
    if (shouldDefer({ hex, result }, statement, view)) this.#deferred.add({ id, bytes, from })
    return this.#mergeDeferred(result, earlier)
  }

  /** Merges deferred copies into a newly pending statement and returns the best result. */
  #mergeDeferred(
    result: AdmissionResult,
    earlier: ReturnType<DeferredStatements['takeById']>
  ): AdmissionResult {
    let best = result
    for (const arrival of earlier) {
      const next = this.#takeOne(arrival)
      if (next.tag === 'admitted' || next.tag === 'kept') best = next
    }
    return best
  }

  #record(result: AdmissionResult, from: string): AdmissionResult {
    this.#results.push({ result, from })
    return result
  }
}
