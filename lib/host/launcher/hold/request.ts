import type { Head } from '../http/head.ts'
import type { Fields, Peer } from './headers.ts'
import { Output } from './output.ts'

/** Reading stops when this much of a request's body waits in memory. */
export const bufferedBytesMax = 16_384
/** The size of one read. */
const queuedBodyBytesMax = 65_536

const idempotentMethods = ['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE']

/** A client's request. */
export class Request {
  readonly head: Head
  readonly fields: Fields
  /** The part of the body that has not been sent to the app yet. */
  readonly output = new Output()
  readonly isChunked: boolean
  /** `Upgrade` is ignored with a chunked body, which the app could mistake for tunnelled bytes. */
  readonly isUpgrade: boolean
  readonly #client: Peer
  /** Idempotent (RFC 9110, 9.2.2) and without a body, because bodies are not kept. */
  readonly isRepeatable: boolean
  keepAlive: boolean
  isComplete = false
  /** Set for a second attempt, which gets a new connection. */
  isRepeated = false

  constructor(head: Head, fields: Fields, client: Peer) {
    this.head = head
    this.fields = fields
    this.#client = client
    this.isChunked = fields.isChunked
    this.isUpgrade = head.isUpgrade && !this.isChunked
    this.keepAlive = head.keepAlive && !this.isUpgrade
    const hasBody = this.isChunked || (fields.length !== null && Number(fields.length) > 0)
    this.isRepeatable = !hasBody && idempotentMethods.includes(head.method)
  }

  /** The address of the original client, also behind a load balancer. Not authenticated. */
  get origin(): string {
    const chain = this.fields.forwardedFor
    return chain === '' ? this.#client.address : chain.slice(0, chain.indexOf(','))
  }

  /** Approximate memory use while it is queued, in bytes. */
  get queuedSize(): number {
    const body = this.isChunked ? Infinity : Number(this.fields.length)
    const { lines, hopLines, forwardingLines, forwardedFor } = this.fields
    const head = this.head.url + lines + hopLines + forwardingLines + forwardedFor
    return head.length + Math.min(body, queuedBodyBytesMax)
  }
}
