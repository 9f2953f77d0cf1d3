/**
 * The HTTP proxy's side of one client connection: parsing, pipelining, backpressure, upgrades and closing.
 */

import { STATUS_CODES } from 'node:http'
import type { Socket } from 'node:net'
import {
  maxHeadBytes,
  MessageParser,
  type MessageHead,
  type MessageHandler,
  type HttpParseError
} from '../http/http1.ts'
import { bytesOf, keptFrom, withSharedReads, type Chunk, type ProxySocket } from '../sockets/io.ts'
import { plainAddress } from '../sockets/proxy-protocol.ts'
import {
  bufferedBytesMax,
  clientIdleMs,
  HeaderFields,
  rejectionOf,
  ProxiedRequest,
  requestTrailers,
  type ClientAddress,
  type TrustedProxies
} from './message.ts'

/** The exchange that serves a connection's current request. */
export interface ClientListener {
  /** Whether the app reads more slowly than the client sends. */
  readonly isCongested: boolean
  /** Whether the client has received part of a final response. */
  readonly hasResponded: boolean
  /** The request's output has grown, or the client has ended an upgraded connection. */
  onClientData(): void
  onClientDrain(): void
  onClientGone(): void
}

const parserOptions = { headBytesMax: maxHeadBytes, isLenient: false }
const requestLine = /^([A-Z][A-Z_-]{0,31}) \S+ HTTP\/1\.[01]\r\n/
/** Closing with unread input resets the connection, and the client could lose the response. */
const lingerMs = 2_000
/** Some clients read the response only after their whole upload. */
const lingerMaxMs = 30_000

/** Parses a client's requests and hands them out one at a time, in order. */
export class ClientConnection implements MessageHandler, ClientAddress {
  readonly socket: ProxySocket
  readonly address: string
  /** When the client sent FIN. It may have left, or still be reading. */
  endedMs: number | null = null
  listener: ClientListener | null = null
  isClosed = false
  /** Whether its first request came from a client on this machine; null before that. */
  isLocal: boolean | null = null
  readonly #onRequest: (request: ProxiedRequest) => void
  #parser: MessageParser
  #heads = 0
  /** Of the request that is being parsed, if the parser was given another in its place. */
  #method: string | null = null
  /** The request that is being served, and those pipelined behind it. */
  #current: ProxiedRequest | null = null
  readonly #pipelined: ProxiedRequest[] = []
  /** The request whose body is arriving; null while the body of an answered one is discarded. */
  #incoming: ProxiedRequest | null = null
  /** The status to send once the requests before an invalid one are answered. */
  #rejection: number | null = null
  /** `upgrading`: keep further bytes until the app agrees; `done`: discard them. */
  #input: 'http' | 'upgrading' | 'tunnel' | 'done' = 'http'
  readonly #early: Chunk[] = []
  #isPaused = false
  #idleSinceMs = performance.now()
  #timer: NodeJS.Timeout
  #lingerUntilMs = 0
  #trust: { readonly proxies: TrustedProxies; readonly isTrusted: boolean } | null = null

  /** `accepted` must be paused. */
  constructor(accepted: Socket, onRequest: (request: ProxiedRequest) => void) {
    const socket = withSharedReads(accepted, (bytes) => this.#onData(bytes))
    this.socket = socket
    this.address = plainAddress(socket.remoteAddress ?? 'unknown')
    this.#onRequest = onRequest
    this.#parser = new MessageParser('REQUEST', this, parserOptions)
    this.#timer = setTimeout(() => this.#checkIdle(), clientIdleMs).unref()
    socket.on('drain', () => this.listener?.onClientDrain())
    socket.on('error', () => socket.destroy())
    socket.on('close', () => this.#stop())
    socket.on('end', () => {
      this.endedMs = performance.now()
      if (this.#current?.isComplete === true) this.listener?.onClientData()
      else this.#close()
    })
    socket.resume()
  }

  /** Whether the client has sent FIN, and nothing between the current request and that. */
  get hasEnded(): boolean {
    return this.endedMs !== null && this.#pipelined.length === 0
  }

  isAmong(proxies: TrustedProxies): boolean {
    if (this.#trust?.proxies !== proxies)
      this.#trust = { proxies, isTrusted: proxies.includes(this.address) }
    return this.#trust.isTrusted
  }

  onHead(parsed: MessageHead): boolean {
    const head = this.#method === null ? parsed : { ...parsed, method: this.#method }
    this.#method = null
    this.#heads++
    const fields = new HeaderFields(head)
    const rejection = rejectionOf(head, fields)
    if (rejection === null) {
      this.#incoming = new ProxiedRequest(head, fields, this)
      this.#pipelined.push(this.#incoming)
    } else this.#onInvalid(rejection)
    return true
  }

  onBody(bytes: Chunk): void {
    this.#incoming?.output.addBody(bytes, this.#incoming.isChunked)
  }

  onEnd(trailers: readonly string[]): void {
    const request = this.#incoming
    if (request === null) return
    this.#incoming = null
    request.isComplete = true
    if (request.isChunked) request.output.endChunks(requestTrailers(trailers))
    if (request.keepAlive) return
    this.#input = request.isUpgrade ? 'upgrading' : 'done'
    this.#parser.close()
  }

  /** From now on the client's bytes go to the current request's output unparsed. */
  startTunnel(): void {
    this.#input = 'tunnel'
    this.#parser.close()
    for (const bytes of this.#early.splice(0)) this.#current?.output.addBody(bytes, false)
  }

  /** The current response is complete: serves the next request or closes. */
  finish(nowMs: number): void {
    const request = this.#current
    const isLast = this.endedMs !== null && this.#pipelined[0]?.isComplete !== true
    if (request?.keepAlive !== true || isLast) {
      this.#close()
      return
    }
    if (this.#incoming === request) this.#incoming = null
    this.#current = null
    this.#idleSinceMs = nowMs
    this.#serveNext()
    this.updateReading()
  }

  /** Answers with an empty error response and closes. `lines` are additional header lines. */
  reject(status: number, lines = ''): void {
    if (this.isClosed) return
    const start = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`
    this.socket.write(`${start}${lines}connection: close\r\ncontent-length: 0\r\n\r\n`)
    this.#close()
  }

  /** Closes in the middle of a response. */
  abort(how: 'close' | 'reset'): void {
    this.#stop()
    if (how === 'reset' && this.socket.writable) this.socket.resetAndDestroy()
    else this.socket.destroy()
  }

  /** Reads only while there is room for more. */
  updateReading(): void {
    const isFull =
      this.#pipelined.length + this.#early.length > 0 ||
      (this.#current?.output.bodyBytes ?? 0) >= bufferedBytesMax ||
      this.listener?.isCongested === true
    const shouldPause = isFull && !this.isClosed
    if (shouldPause === this.#isPaused) return
    this.#isPaused = shouldPause
    if (shouldPause) this.socket.pause()
    else this.socket.resume()
  }

  #onData(bytes: Chunk): void {
    if (this.isClosed && performance.now() < this.#lingerUntilMs) this.#timer.refresh()
    let offset = 0
    while (this.#input === 'http' && offset < bytes.length) {
      const consumed = this.#parse(offset === 0 ? bytes : bytesOf(bytes).subarray(offset))
      if (typeof consumed === 'number') offset += consumed
      else this.#onInvalid(consumed === 'too-large' ? 431 : 400)
    }
    if (this.#input === 'tunnel') this.#current?.output.addBody(keptFrom(bytes, 0), false)
    else if (this.#input === 'upgrading' && offset < bytes.length) {
      this.#early.push(keptFrom(bytes, offset))
    }
    if (this.#current === null) this.#serveNext()
    else this.listener?.onClientData()
    this.updateReading()
  }

  /** llhttp rejects methods that it does not know, so such a request is parsed again as a POST. */
  #parse(chunk: Chunk): number | HttpParseError {
    const { isAtStart } = this.#parser
    const heads = this.#heads
    const consumed = this.#parser.parse(chunk)
    const mayBeMethod = consumed === 'invalid' && isAtStart && this.#heads === heads
    if (!mayBeMethod) return consumed
    const bytes = bytesOf(chunk)
    const method = requestLine.exec(bytes.toString('latin1'))?.[1]
    if (method === undefined) return consumed
    this.#method = method
    this.#parser = new MessageParser('REQUEST', this, parserOptions)
    this.#parser.parse(Buffer.from('POST'))
    const rest = this.#parser.parse(bytes.subarray(method.length))
    return typeof rest === 'number' ? rest + method.length : rest
  }

  #onInvalid(status: number): void {
    if (this.#input === 'done') return
    this.#input = 'done'
    this.#parser.close()
    this.#rejection = status
    if (this.#incoming === null) return
    if (this.#incoming !== this.#current) this.#pipelined.pop()
    else if (this.listener?.hasResponded === true) this.abort('reset')
    else this.reject(status)
  }

  #serveNext(): void {
    if (this.isClosed) return
    const request = this.#pipelined.shift()
    if (request === undefined) {
      if (this.#rejection !== null) this.reject(this.#rejection)
      return
    }
    this.#current = request
    this.#onRequest(request)
  }

  #checkIdle(): void {
    const idleMs = this.#current === null ? performance.now() - this.#idleSinceMs : 0
    // A client may reuse the connection just before the announced timeout.
    const leftMs = clientIdleMs + lingerMs - idleMs
    if (leftMs <= 0) this.#close()
    else this.#timer = setTimeout(() => this.#checkIdle(), leftMs).unref()
  }

  #close(): void {
    if (this.isClosed) return
    this.#stop()
    this.socket.end()
    this.updateReading()
    this.#lingerUntilMs = performance.now() + lingerMaxMs
    this.#timer = setTimeout(() => this.socket.destroy(), lingerMs).unref()
  }

  #stop(): void {
    clearTimeout(this.#timer)
    this.isClosed = true
    this.#input = 'done'
    this.#parser.close()
    this.listener?.onClientGone()
  }
}
