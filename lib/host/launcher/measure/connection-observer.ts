import { latencyBucket } from '../../../core/records/measurement.ts'
import { offeredProtocols } from '../http/client-hello.ts'
import { llhttp } from '../http/http1.ts'
import { bytesOf, type Chunk } from '../sockets/io.ts'
import { FrameReader } from '../http/http2-reader.ts'
import { Http1Observer } from './http1-observer.ts'
import { Http2Observer } from './http2-observer.ts'
import { MeasuredStream } from './measured-request.ts'
import {
  PendingOutcome,
  type ConnectionActivity,
  type ProtocolObserver,
  type RequestMeter
} from './request-meter.ts'
import { outcomes } from './outcomes.ts'

const http2Preface = Buffer.from('PRI * HTTP/2.0')
const httpResponse = Buffer.from('HTTP/')
const [tlsAlert, tlsHandshake] = [0x15, 0x16]
const maxGreetingBytes = 4_096
const nothing: Buffer = Buffer.alloc(0)

export type HiddenHttp2 = 'certain' | 'possible' | null

/** Recognises the protocol of a relayed connection by the client's first bytes, and measures it. */
export class ConnectionObserver {
  readonly #meter: RequestMeter
  readonly #listenName: string
  #observer: ProtocolObserver | null = null
  /** Runs beside the HTTP/1 observer until that has seen a request. */
  #unknown: StreamObserver | null = null
  /** The observer, once it has seen an HTTP/1 request. */
  #http: Http1Observer | null = null
  #stream: MeasuredStream | null = null
  /** What each side sent before the protocol was known. */
  #opening = nothing
  #greeting = nothing
  #clientEndedMs: number | null = null
  #hasAppSpoken = false
  #isHttp = false
  #isStopped = false
  /** The app has ended the connection, and what that lost has been reported. */
  #isSettled = false

  constructor(meter: RequestMeter, listenName: string) {
    this.#meter = meter
    this.#listenName = listenName
  }

  /** Null if the protocol does not show whether a request is in progress. */
  get activity(): ConnectionActivity | null {
    return this.#isSettled ? 'idle' : (this.#current?.activity ?? null)
  }

  /** Only HTTP/1 keeps no state from one request to the next. */
  get isBetweenRequests(): boolean {
    return this.#http?.isBetweenRequests === true
  }

  /** Set if the connection is cleartext HTTP/2 from its first byte. */
  get http2(): Http2Observer | null {
    return this.#observer instanceof Http2Observer ? this.#observer : null
  }

  /** Whether it carries HTTP/2 whose frames the proxy cannot follow, as inside TLS. */
  get hiddenHttp2(): HiddenHttp2 {
    if (this.#isSettled) return null
    if (this.#http?.isUpgradedToHttp2 === true || this.http2?.activity === null) return 'certain'
    const offered = this.#observer instanceof TlsObserver ? this.#observer.protocols : []
    // TLS 1.3 hides the server's choice. gRPC clients offer no alternative.
    if (!offered.includes('h2')) return null
    return offered.some((name) => name.startsWith('http/1')) ? 'possible' : 'certain'
  }

  /** Whether the proxy cannot see where its requests begin and end. A WebSocket has none. */
  get isOpaque(): boolean {
    return this.hiddenHttp2 !== null || (this.#http === null && this.http2 === null)
  }

  /** Whether a response may pause for long, even if `activity` cannot follow it. */
  get mayPause(): boolean {
    return this.#isHttp
  }

  fromClient(chunk: Chunk, nowMs: number): void {
    if (this.#http !== null) this.#http.fromClient(chunk, nowMs)
    else if (!this.#isStopped) this.#fromClient(bytesOf(chunk), nowMs)
  }

  fromApp(chunk: Chunk, nowMs: number): void {
    if (this.#http !== null) this.#http.fromApp(chunk, nowMs)
    else if (!this.#isStopped) this.#fromApp(bytesOf(chunk), nowMs)
    if (this.#http?.isTunnel === true) this.#stream ??= new MeasuredStream(this.#meter, nowMs)
  }

  /** The proxy has stopped or resumed reading from the app, because the client is slow. */
  setBlocked(isBlocked: boolean, nowMs: number): void {
    this.#http?.setBlocked(isBlocked, nowMs)
  }

  #fromClient(bytes: Buffer, nowMs: number): void {
    if (this.#observer === null) this.#recognise(bytes, nowMs)
    else this.#observer.fromClient(bytes, nowMs)
    const observer = this.#observer
    if (observer instanceof Http1Observer && observer.isRecognised) {
      this.#unknown?.stop()
      this.#unknown = null
      this.#http = observer
      this.#isHttp = true
    } else this.#unknown?.fromClient(bytes, nowMs)
  }

  #fromApp(bytes: Buffer, nowMs: number): void {
    const observer = this.#observer
    if (observer === null) this.#onGreeting(bytes)
    else if (this.#unknown === null) {
      if (observer instanceof TlsObserver) this.#onTls(bytes)
      observer.fromApp(bytes, nowMs)
    } else if (startsLike(bytes, httpResponse)) {
      this.#isHttp = true
      this.stop()
    } else {
      this.#meter.unreadable('not-http')
      this.#stream = new MeasuredStream(this.#meter, nowMs)
      this.#unknown.fromApp(bytes, nowMs)
      this.stop()
    }
  }

  /** The client sent FIN. It may still read a response, but the app may take it for an abort. */
  clientEnded(nowMs: number): void {
    this.#clientEndedMs ??= nowMs
  }

  clientClosed(nowMs: number): void {
    this.#stream?.ended()
    this.#current?.clientClosed(this.#clientEndedMs ?? nowMs)
    this.stop()
  }

  /** The app sent FIN. Returns whether that lost a request; null if the protocol does not show it. */
  appEnded(nowMs: number): boolean | null {
    return this.#appClosed(nowMs, true)
  }

  appFailed(nowMs: number): boolean | null {
    return this.#appClosed(nowMs, false)
  }

  /** Frees the parsers and counts nothing more. */
  stop(): void {
    this.#isStopped = true
    this.#unknown?.stop()
    this.#observer?.stop()
  }

  get #current(): ProtocolObserver | null {
    return this.#isStopped ? null : (this.#unknown ?? this.#observer)
  }

  #appClosed(nowMs: number, isOrderly: boolean): boolean | null {
    const isUnanswered = this.#unknown !== null && !this.#isStopped
    if (isUnanswered) this.#stream ??= new MeasuredStream(this.#meter, nowMs)
    if (this.#clientEndedMs === null) this.#stream?.endedByApp(nowMs)
    // A client may still send a TLS closing alert, or the rest of an upload that was refused.
    if (this.#isSettled) return false
    const isLost = this.#current?.appClosed(nowMs, isOrderly, this.#clientEndedMs) ?? null
    this.#isSettled = isLost !== null
    this.#isHttp = false
    this.stop()
    return isLost
  }

  #recognise(latest: Buffer, nowMs: number): void {
    const meter = this.#meter
    const bytes = this.#opening.length === 0 ? latest : Buffer.concat([this.#opening, latest])
    const isHttp2 = startsLike(bytes, http2Preface)
    if (isHttp2 && bytes.length < http2Preface.length) {
      this.#opening = Buffer.from(bytes)
      return
    }
    if (isHttp2) {
      this.#observer = new Http2Observer(meter)
      this.#observer.fromApp(this.#greeting, nowMs)
      if (this.#greeting.length === maxGreetingBytes) this.#observer.stop()
    } else if (bytes[0] === tlsHandshake && this.#greeting.length === 0) {
      this.#observer = new TlsObserver(meter, this.#listenName, nowMs)
    } else if (llhttp() === null) {
      meter.unreadable('no-parser')
      this.stop()
      return
    }
    this.#greeting = nothing
    this.#observer ??= new Http1Observer(meter)
    const observer = this.#observer
    observer.fromClient(bytes, nowMs)
    if (!(observer instanceof Http1Observer) || observer.isRecognised) return
    this.#unknown = new StreamObserver(meter, this.#listenName, nowMs)
  }

  /** An HTTP/2 server may send its settings before the client's preface; they begin with 0. */
  #onGreeting(bytes: Buffer): void {
    const isFirst = this.#greeting.length === 0
    if (isFirst && bytes[0] !== 0 && !startsLike(bytes, httpResponse)) {
      this.#meter.unreadable('not-http')
    }
    const length = Math.min(this.#greeting.length + bytes.length, maxGreetingBytes)
    this.#greeting = Buffer.concat([this.#greeting, bytes], length)
  }

  /** An HTTP server answers a stray handshake in plain text. */
  #onTls(bytes: Buffer): void {
    if (this.#hasAppSpoken) return
    this.#hasAppSpoken = true
    if (bytes[0] === tlsHandshake) this.#meter.unreadable('tls')
    else if (bytes[0] !== tlsAlert) {
      this.#isSettled = true
      this.stop()
    }
  }
}

/** Whether both begin alike, as far as the shorter one goes. */
function startsLike(bytes: Buffer, prefix: Buffer): boolean {
  const length = Math.min(bytes.length, prefix.length)
  return bytes[0] === prefix[0] && bytes.compare(prefix, 0, length, 0, length) === 0
}

/** Counts a connection of an unknown protocol by whether the client's first bytes are answered. */
class StreamObserver implements ProtocolObserver {
  readonly activity = null
  readonly #outcome: PendingOutcome

  /** To be created when the client first sends, so that an idle health check is not counted. */
  constructor(meter: RequestMeter, listenName: string, nowMs: number) {
    this.#outcome = new PendingOutcome(meter, `TCP ${listenName}`, nowMs)
    this.#outcome.isWaiting = true
  }

  fromClient(_bytes: Buffer, nowMs: number): void {
    this.#outcome.progressed(nowMs)
  }

  fromApp(_bytes: Buffer, nowMs: number): void {
    const outcome = this.#outcome
    if (outcome.index < 0) return
    outcome.bucket = latencyBucket(nowMs - outcome.sinceMs)
    outcome.end(outcomes.success, nowMs)
  }

  appClosed(nowMs: number, _isOrderly: boolean, clientEndedMs: number | null): null {
    if (clientEndedMs === null) this.#outcome.end(outcomes.failure, nowMs)
    else this.clientClosed(clientEndedMs)
    return null
  }

  clientClosed(leftMs: number): void {
    this.#outcome.abandon(leftMs)
  }

  stop(): void {
    this.#outcome.cancel()
  }
}

const recordHeadBytes = 5
const [alertRecord, handshakeRecord, dataRecord] = [21, 22, 23]
/** TLS 1.3 disguises an alert as data of this length: two bytes, a type and a tag. */
const encryptedAlertBytes = 19
const [minTicketBytes, maxTicketBytes] = [50, 1_000]

/**
 * Counts a TLS connection by whether the client's first data is answered. A handshake is not an
 * answer. Only the types and lengths of the records are visible.
 */
class TlsObserver implements ProtocolObserver {
  /** Those that the client has offered. */
  protocols: readonly string[] = []
  /** What the client has sent, until its first record is complete. */
  #hello: Buffer[] | null = []
  readonly #outcome: PendingOutcome
  readonly #clientRecords = recordReader((type, length) => this.#onClientRecord(type, length))
  readonly #appRecords = recordReader((type, length) => this.#onAppRecord(type, length))
  #nowMs: number
  /** `finished`: TLS 1.3 sends the rest of the handshake as data, up to the client's first record. */
  #phase: 'hello' | 'handshake' | 'finished' | 'data' = 'hello'
  #hasRequest = false
  #isRequestOpen = true
  /**
   * Most TLS 1.3 servers follow the handshake with two session tickets of equal length. This is the
   * length of a first record that may be one; 0 before it, and null once that time is over.
   */
  #ticketBytes: number | null = null

  constructor(meter: RequestMeter, listenName: string, nowMs: number) {
    this.#outcome = new PendingOutcome(meter, `TLS ${listenName}`, nowMs)
    this.#nowMs = nowMs
  }

  get activity(): ConnectionActivity {
    return this.#isRequestOpen ? 'request' : 'answered'
  }

  fromClient(bytes: Buffer, nowMs: number): void {
    this.#nowMs = nowMs
    this.#hello?.push(Buffer.from(bytes))
    this.#clientRecords.read(bytes)
  }

  fromApp(bytes: Buffer, nowMs: number): void {
    this.#nowMs = nowMs
    this.#appRecords.read(bytes)
  }

  appClosed(nowMs: number, _isOrderly: boolean, clientEndedMs: number | null): boolean {
    if (clientEndedMs === null && this.#outcome.isWaiting)
      this.#outcome.end(outcomes.failure, nowMs)
    this.clientClosed(clientEndedMs ?? nowMs)
    return clientEndedMs === null && this.#isRequestOpen
  }

  clientClosed(leftMs: number): void {
    this.#acceptSingleRecord()
    this.#outcome.abandon(leftMs)
  }

  stop(): void {
    this.#outcome.cancel()
  }

  #onClientRecord(type: number, length: number): void {
    const outcome = this.#outcome
    if (this.#hello !== null)
      this.protocols = offeredProtocols(
        Buffer.concat(this.#hello, recordHeadBytes + length).subarray(recordHeadBytes)
      )
    this.#hello = null
    if (type === alertRecord || (type === dataRecord && length === encryptedAlertBytes)) {
      this.#isRequestOpen = false
      this.clientClosed(this.#nowMs)
    } else if (type === handshakeRecord && this.#phase === 'hello') outcome.isWaiting = true
    else if (type !== dataRecord) return
    else if (this.#phase === 'finished') {
      this.#phase = 'data'
      this.#ticketBytes = 0
      this.#isRequestOpen = false
    } else if (this.#phase !== 'hello') {
      this.#phase = 'data'
      this.#acceptSingleRecord()
      this.#hasRequest = true
      this.#isRequestOpen = true
      outcome.progressed(this.#nowMs)
      outcome.isWaiting = true
    }
  }

  #onAppRecord(type: number, length: number): void {
    if (this.#phase === 'data') {
      if (type === dataRecord && length !== encryptedAlertBytes) this.#onAppData(length)
    } else {
      if (type === alertRecord) this.#outcome.end(outcomes.refusal, this.#nowMs)
      this.#outcome.isWaiting = false
      this.#isRequestOpen = false
      if (this.#phase !== 'finished') this.#phase = type === dataRecord ? 'finished' : 'handshake'
    }
  }

  #onAppData(length: number): void {
    const outcome = this.#outcome
    const first = this.#ticketBytes
    const isSecondTicket = length === first
    const mayBeTicket = first === 0 && length >= minTicketBytes && length <= maxTicketBytes
    this.#ticketBytes = mayBeTicket ? length : null
    this.#isRequestOpen = isSecondTicket && this.#hasRequest
    outcome.isWaiting = this.#isRequestOpen
    if (isSecondTicket || !this.#hasRequest || outcome.index < 0) return
    outcome.bucket = latencyBucket(this.#nowMs - outcome.sinceMs)
    if (!mayBeTicket) this.#outcome.end(outcomes.success, this.#nowMs)
  }

  /** One record after a request, with no second of its length, is taken for the answer. */
  #acceptSingleRecord(): void {
    const isSingle = (this.#ticketBytes ?? 0) > 0 && this.#hasRequest && !this.#outcome.isWaiting
    if (isSingle) this.#outcome.end(outcomes.success, this.#nowMs)
  }
}

function recordReader(onRecord: (type: number, length: number) => void): FrameReader {
  return new FrameReader(recordHeadBytes, {
    onHead: (head) => head.readUInt16BE(3),
    onEnd: (head) => onRecord(head.readUInt8(0), head.readUInt16BE(3))
  })
}
