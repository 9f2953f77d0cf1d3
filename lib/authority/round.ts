import { toHex, type Bytes } from '../base/bytes.ts'
import { isOtaError } from '../base/errors.ts'
import { decodeStatement, type Statement } from '../records/authority/statement.ts'
import type { Believed } from '../trust/belief/believed.ts'
import { Admission, type Ruling } from '../trust/intake/admission.ts'
import { isEarly, type Parked } from './parked.ts'
import type { Wants } from './wants.ts'

/** An encoded statement, and its sender's name for the log. */
export interface Arrival {
  readonly bytes: Bytes
  readonly from: string
}

export interface Said {
  readonly ruling: Ruling
  readonly from: string
}

export interface RoundParts {
  readonly start: Believed
  /** Releases exempt from eviction. */
  readonly inUse: readonly Bytes[]
  readonly parked: Parked
  readonly wants: Wants
  readonly nowMs: number
}

/**
 * Validates a batch of statements in memory; the caller must persist the result before using it.
 * Whenever the trust chain changes, deferred statements are retried, which may change it again.
 */
export class Round {
  readonly #admission: Admission
  readonly #deferred: Parked
  readonly #wants: Wants
  readonly #nowMs: number
  readonly #results: Said[] = []
  /** The last sender of each statement, by hex id. */
  readonly #senders = new Map<string, string>()

  constructor({ start, inUse, parked, wants, nowMs }: RoundParts) {
    this.#admission = new Admission(start, { inUse })
    this.#deferred = parked
    this.#wants = wants
    this.#nowMs = nowMs
  }

  /** All results in order, including those of retried statements. */
  get said(): readonly Said[] {
    return this.#results
  }

  carrierOf(hex: string): string | null {
    return this.#senders.get(hex) ?? null
  }

  believed(): Believed {
    return this.#admission.believed()
  }

  take(arrival: Arrival): Ruling {
    let { trusts } = this.#admission.view
    const ruling = this.#takeOne(arrival)
    // The list is immutable, so a new identity means that the chain changed.
    while (trusts !== this.#admission.view.trusts) {
      trusts = this.#admission.view.trusts
      for (const deferred of this.#deferred.take()) this.#takeOne(deferred)
    }
    return ruling
  }

  #takeOne({ bytes, from }: Arrival): Ruling {
    let statement: Statement
    try {
      statement = decodeStatement(bytes)
    } catch (error) {
      if (!isOtaError(error)) throw error
      const { code, message } = error
      return this.#record({ tag: 'refused', code, message, id: null }, from)
    }
    const ruling = this.#admission.take(statement, this.#nowMs)
    this.#record(ruling, from)
    const { id } = ruling
    if (id === null) return ruling
    const hex = toHex(id)
    const { view } = this.#admission
    this.#wants.note(view, hex, statement.entries.length)
    this.#senders.set(hex, from)
    const isNewlyPending = ruling.tag === 'pending' && ruling.isNew
    const earlier = isNewlyPending ? this.#deferred.takeOf(id) : []
    if (isEarly({ hex, ruling }, statement, view)) this.#deferred.add({ id, bytes, from })
    return this.#mergeDeferred(ruling, earlier)
  }

  /** Merges deferred copies into a newly pending statement and returns the best result. */
  #mergeDeferred(ruling: Ruling, earlier: ReturnType<Parked['takeOf']>): Ruling {
    let best = ruling
    for (const arrival of earlier) {
      const next = this.#takeOne(arrival)
      if (next.tag === 'admitted' || next.tag === 'kept') best = next
    }
    return best
  }

  #record(ruling: Ruling, from: string): Ruling {
    this.#results.push({ ruling, from })
    return ruling
  }
}
