/** How a request or connection ended, in a form that is cheap to send between processes. */
import { isGrpcServerFault } from '../../../core/records/grpc-status.ts'

/** The value of a header, whose name is in lower case. */
export type HeaderOf = (name: string) => string | null | undefined

const redirectStatuses = new Set([301, 302, 303, 307, 308])
/** A client follows a redirect at once. Later, the same address may be answered differently. */
const followMs = 2_000
const rememberedMax = 256
const loopLengthMax = 5

export function isRedirect(status: number): boolean {
  return redirectStatuses.has(status)
}

export class RedirectLoops {
  /** By the client's credentials and the address that it has asked for. */
  readonly #recent = new Map<string, { readonly to: string; readonly atMs: number }>()

  /** Records a redirect of a GET request. One that sets a cookie changes the next request, so it is no loop. */
  closesLoop(target: string, request: HeaderOf, response: HeaderOf, nowMs: number): boolean {
    const first = (name: string): string | undefined => request(name)?.split(',', 1)[0]?.trim()
    const host =
      first('x-forwarded-host') ?? request('host') ?? request(':authority') ?? 'localhost'
    const from = URL.parse(target, `${first('x-forwarded-proto') ?? 'http'}://${host}`)
    const location = response('location')
    const to = from && location ? URL.parse(location, from.href) : null
    if (from === null || to === null || response('set-cookie')) return false
    const client = [request('cookie'), request('authorization')].join()
    const keyOf = ({ origin, pathname, search }: URL): string =>
      `${client} ${origin}${pathname}${search}`
    if (this.#recent.size >= rememberedMax) this.#recent.clear()
    let key = keyOf(to)
    this.#recent.set(keyOf(from), { to: key, atMs: nowMs })
    for (let length = 1; length <= loopLengthMax; length++) {
      if (key === keyOf(from)) return true
      const next = this.#recent.get(key)
      if (next === undefined || nowMs - next.atMs > followMs) break
      key = next.to
    }
    return false
  }
}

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
