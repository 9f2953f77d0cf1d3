import type { Head } from '../http/head.ts'
import { maxHeadBytes, MessageParser, type MessageHandler } from '../http/message-parser.ts'
import { AppSocket, keptFrom, type Chunk } from '../socket-io.ts'

/**
 * `stale`: a reused connection closed before any answer, so the app may have closed it as idle.
 * `too-large`: the head exceeds the proxy's limit.
 */
export type GoneCause = 'stale' | 'too-large' | 'app'

/** The exchange that uses a connection to the app. */
export interface AppListener {
  /** The connection is established or has drained. */
  onAppWritable(): void
  onHead(head: Head): boolean
  onBody(bytes: Chunk): void
  onEnd(trailers: readonly string[]): void
  /** Everything from one read has been delivered. */
  onAppRead(): void
  /** The connection ended, or its bytes are not valid HTTP. */
  onAppGone(cause: GoneCause): void
}

const parserOptions = { headBytesMax: maxHeadBytes, isLenient: false, allowsBareLf: true }

/** A connection to the app that carries one request at a time. */
export class AppConnection implements MessageHandler {
  readonly socket: AppSocket
  isConnected = false
  /** Whether it carried a request before the current one. */
  isReused = false
  idleSinceMs = 0
  /** Whether it has been in the pool, and nothing has arrived since. */
  #mayBeStale = false
  readonly #parser: MessageParser
  #listener: AppListener | null = null
  #state: 'idle' | 'waiting' | 'body' | 'tunnel' | 'closed' = 'idle'

  constructor(port: number, host = '127.0.0.1') {
    this.#parser = new MessageParser('RESPONSE', this, parserOptions)
    this.socket = new AppSocket((bytes) => this.#onData(bytes), false)
    this.socket.connect({ host, port })
    this.socket.on('connect', () => {
      this.isConnected = true
      this.#listener?.onAppWritable()
    })
    this.socket.on('drain', () => this.#listener?.onAppWritable())
    this.socket.on('error', () => this.#onGone())
    this.socket.on('end', () => {
      this.#parser.finish()
      this.#onGone()
    })
  }

  /**
   * Open, with nothing received beyond its last response. An LF alone may come from a client's text
   * that the app copied into a header, and what follows it could reach the next client.
   */
  get isReusable(): boolean {
    return this.#state === 'idle' && !this.#parser.hasBareLf
  }

  attach(listener: AppListener): void {
    this.#listener = listener
    this.isReused = this.isConnected
    this.#mayBeStale = this.isReused
    this.#state = 'waiting'
  }

  detach(): void {
    this.#listener = null
  }

  close(): void {
    this.#state = 'closed'
    this.#parser.close()
    this.socket.destroy()
  }

  /** Closes once the kernel has everything that was written. */
  closeAfterWrites(): void {
    this.#state = 'closed'
    this.#parser.close()
    this.socket.destroySoon()
  }

  onBegin(): void {
    // A response that nobody asked for must not reach the next client.
    if (this.#state !== 'waiting') this.close()
  }

  onHead(head: Head): boolean {
    if (head.status >= 200) this.#state = 'body'
    else if (head.status === 101) this.#state = 'tunnel'
    return this.#listener?.onHead(head) ?? false
  }

  onBody(bytes: Chunk): void {
    this.#listener?.onBody(bytes)
  }

  onEnd(trailers: readonly string[]): void {
    if (this.#state !== 'body') return
    this.#state = 'idle'
    this.#listener?.onEnd(trailers)
  }

  #onData(bytes: Chunk): void {
    this.#mayBeStale = false
    const consumed = this.#state === 'tunnel' ? 0 : this.#parser.parse(bytes)
    if (this.#state === 'tunnel' && typeof consumed === 'number') {
      this.onBody(keptFrom(bytes, consumed))
    } else if (consumed !== bytes.length) this.#onGone(consumed === 'too-large' ? consumed : 'app')
    this.#listener?.onAppRead()
  }

  #onGone(cause: GoneCause = this.#mayBeStale ? 'stale' : 'app'): void {
    this.close()
    this.#listener?.onAppGone(cause)
  }
}
