import type { Head } from '../http/head.ts'
import { requestHead, type Fields, type Peer } from './headers.ts'
import { Output } from './output.ts'

/** Reading stops when this much of a request's body waits in memory. */
export const bufferedBytesMax = 16_384
/** The size of one read. */
const queuedBodyBytesMax = 65_536

const idempotentMethods = new Set(['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'])

/** A client's request, rewritten for the app. */
export class Request {
  readonly head: Head
  readonly fields: Fields
  /** The bytes that have not been sent to the app yet. */
  readonly output = new Output()
  readonly isChunked: boolean
  /** `Upgrade` is ignored with a chunked body, which the app could mistake for tunnelled bytes. */
  readonly isUpgrade: boolean
  readonly #client: Peer
  readonly #headText: string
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
    this.#headText = requestHead(head, fields, client, this.isUpgrade)
    this.output.addText(this.#headText)
  }

  /** Bodies are not kept, so a request with one cannot be repeated. */
  get isRepeatable(): boolean {
    const hasBody = this.isChunked || Number(this.fields.length) > 0
    return !hasBody && idempotentMethods.has(this.head.method)
  }

  /** Prepares a second attempt. */
  repeat(): void {
    this.isRepeated = true
    this.output.addText(this.#headText)
  }

  /** The address of the original client, also behind a load balancer. Not authenticated. */
  get origin(): string {
    const chain = this.fields.forwardedFor
    return chain === '' ? this.#client.address : chain.slice(0, chain.indexOf(','))
  }

  /** Approximate memory use while it is queued, in bytes. */
  get queuedSize(): number {
    const body = this.isChunked ? Infinity : Number(this.fields.length)
    return this.#headText.length + Math.min(body, queuedBodyBytesMax)
  }
}
