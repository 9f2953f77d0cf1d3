import type { Socket } from 'node:net'
import type { Head } from '../http/message-parser.ts'
import { requestHead, type Fields } from './headers.ts'
import { Output } from './output.ts'

/** Reading stops when this much of a request's body waits in memory. */
export const bufferedBytesMax = 16_384
/** The size of one read. */
const queuedBodyBytesMax = 65_536

/** A client's request, rewritten for the app. */
export class Request {
  readonly head: Head
  readonly fields: Fields
  /** The bytes that have not been sent to the app yet. */
  readonly output = new Output()
  readonly isChunked: boolean
  /** `Upgrade` is ignored with a chunked body, which the app could mistake for tunnelled bytes. */
  readonly isUpgrade: boolean
  readonly #client: Socket
  readonly #headBytes: number
  keepAlive: boolean
  isComplete = false

  constructor(head: Head, fields: Fields, client: Socket) {
    this.head = head
    this.fields = fields
    this.#client = client
    this.isChunked = fields.isChunked
    this.isUpgrade = head.isUpgrade && !this.isChunked
    this.keepAlive = head.keepAlive && !this.isUpgrade
    const text = requestHead(head, fields, client, this.isUpgrade)
    this.#headBytes = text.length
    this.output.addText(text)
  }

  /** The address of the original client, also behind a load balancer. Not authenticated. */
  get origin(): string {
    const chain = this.fields.forwardedFor
    return chain === '' ? (this.#client.remoteAddress ?? '') : chain.slice(0, chain.indexOf(','))
  }

  /** Approximate memory use while it is queued, in bytes. */
  get queuedSize(): number {
    const body = this.isChunked ? Infinity : Number(this.fields.length)
    return this.#headBytes + Math.min(body, queuedBodyBytesMax)
  }
}
