/** How a request or connection ended, in a form that is cheap to send between processes. */
import { isGrpcServerFault } from '../../../core/records/grpc-status.ts'
import { isRedirect } from './redirects.ts'

export const outcomes = {
  /** A success that sends the client elsewhere. A launcher of 0.34.0 takes this number for a success too. */
  redirect: -1,
  success: 0,
  /** A success with status 200 and a body. */
  content: 1,
  /** Status 200 without a body. */
  empty: 2,
  refusal: 3,
  /** The refusal that scanners usually get. */
  notFound: 4,
  failure: 5,
  unanswered: 6,
  /** Precedes the outcome of a request that was counted as unanswered. */
  late: 7,
  /** The app broke off an event stream, which was counted as a success when it began. */
  broken: 8
} as const

export type RequestOutcome = (typeof outcomes)[keyof typeof outcomes]

export interface OutcomeSink {
  /** `key` is a `requestKey`, `TCP name` or `TLS name`. `bucket` is a `latencyBucket`. */
  count(key: string, outcome: RequestOutcome, bucket: number, nowMs: number): void
  /** Counts a gRPC call that did not succeed, with the name of its status. */
  countCall?(key: string, outcome: RequestOutcome, status: string, nowMs: number): void
}

/** By key, each outcome followed by its bucket. */
export type OutcomeBatch = readonly (readonly [key: string, codes: readonly number[]])[]

/** Collects outcomes in the hold proxy until they are sent to the launcher. */
export class OutcomeBuffer implements OutcomeSink {
  readonly #codes = new Map<string, number[]>()

  count(key: string, outcome: RequestOutcome, bucket: number): void {
    const codes = this.#codes.get(key)
    if (codes === undefined) this.#codes.set(key, [outcome, bucket])
    else codes.push(outcome, bucket)
  }

  take(): OutcomeBatch {
    const batch = [...this.#codes]
    this.#codes.clear()
    return batch
  }
}

export function replay(batch: OutcomeBatch, sink: OutcomeSink, nowMs: number): void {
  for (const [key, codes] of batch) {
    for (let i = 0; i < codes.length; i += 2) {
      // Written by `OutcomeBuffer`.
      sink.count(key, codes[i] as RequestOutcome, codes[i + 1] ?? 0, nowMs)
    }
  }
}

export function outcomeOfStatus(status: number, hasBody: boolean): RequestOutcome {
  if (status === 200) return hasBody ? outcomes.content : outcomes.empty
  if (isRedirect(status)) return outcomes.redirect
  if (status < 400 || status > 599) return outcomes.success
  if (status >= 500) return outcomes.failure
  return status === 404 ? outcomes.notFound : outcomes.refusal
}

/** `status` is a `grpcStatusName`. A call that ends without one has failed. */
export function outcomeOfGrpcStatus(status: string | undefined): RequestOutcome {
  if (status === 'OK') return outcomes.success
  if (status === undefined || isGrpcServerFault(status)) return outcomes.failure
  return status === 'UNIMPLEMENTED' ? outcomes.notFound : outcomes.refusal
}
