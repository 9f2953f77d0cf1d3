import { Http2Reader, type Http2Handler } from '../http/http2-reader.ts'
import { MeasuredRequest } from './measured-request.ts'
import type { ConnectionActivity, ProtocolObserver, RequestMeter } from './request-meter.ts'

type Fields = ReadonlyMap<string, string>

const prefaceBytes = 24
/** Streams beyond this many at once are not counted. */
const maxStreams = 1_024
/** The app has not processed the request, so the client repeats it. */
const refusedStream = 7
const grpcContent = /^application\/grpc(?:$|[+;])/

/** Counts the requests and gRPC calls of a cleartext HTTP/2 connection. */
export class Http2Observer implements ProtocolObserver {
  readonly #meter: RequestMeter
  readonly #streams = new Map<number, MeasuredRequest>()
  readonly #client: Http2Reader
  readonly #app: Http2Reader
  #lastStream = 0
  #hasAppSentGoAway = false
  #nowMs = 0
  #isStopped = false

  constructor(meter: RequestMeter) {
    this.#meter = meter
    const onInvalid = (): void => this.stop()
    const client: Http2Handler = {
      onHeaders: (id, fields, isLast) => this.#onRequest(id, fields, isLast),
      onData: (id, _hasBytes, isLast) => this.#streams.get(id)?.sent(this.#nowMs, isLast),
      onReset: (id) => this.#take(id)?.aborted(this.#nowMs),
      onGoAway: () => undefined,
      onInvalid
    }
    this.#client = new Http2Reader(client, prefaceBytes)
    this.#app = new Http2Reader({
      onHeaders: (id, fields, isLast) => this.#onResponse(id, fields, isLast),
      onData: (id, hasBytes, isLast) => {
        if (hasBytes) this.#streams.get(id)?.received(this.#nowMs)
        if (isLast) this.#take(id)?.ended(this.#nowMs)
      },
      onReset: (id, code) => {
        if (code === refusedStream) this.#take(id)?.cancel()
        else this.#take(id)?.dropped(this.#nowMs)
      },
      onGoAway: (lastId) => {
        this.#hasAppSentGoAway = true
        for (const id of this.#streams.keys()) if (id > lastId) this.#take(id)?.cancel()
      },
      onInvalid
    })
  }

  get activity(): ConnectionActivity | null {
    if (this.#isStopped) return null
    for (const request of this.#streams.values()) if (!request.isLongLived) return 'request'
    return this.#streams.size === 0 ? 'idle' : 'stream'
  }

  /** The newest stream that has reached the app. */
  get lastStream(): number {
    return this.#lastStream
  }

  /** How much more the app must send before the proxy can add a GOAWAY; Infinity if it never can. */
  get bytesBeforeGoAway(): number {
    return this.#isStopped || this.#hasAppSentGoAway ? Infinity : this.#app.bytesBeforeGap
  }

  fromClient(bytes: Buffer, nowMs: number): void {
    this.#nowMs = nowMs
    this.#client.read(bytes)
  }

  fromApp(bytes: Buffer, nowMs: number): void {
    this.#nowMs = nowMs
    this.#app.read(bytes)
  }

  appClosed(nowMs: number, _isOrderly: boolean, clientEndedMs: number | null): boolean | null {
    if (this.#isStopped) return null
    if (clientEndedMs !== null) this.clientClosed(clientEndedMs)
    const isDropped = this.#streams.size > 0
    for (const request of this.#streams.values()) request.dropped(nowMs)
    this.stop()
    return isDropped
  }

  clientClosed(leftMs: number): void {
    for (const request of this.#streams.values()) request.aborted(leftMs)
    this.stop()
  }

  stop(): void {
    this.#isStopped = true
    this.#client.stop()
    this.#app.stop()
    for (const request of this.#streams.values()) request.cancel()
    this.#streams.clear()
  }

  #onRequest(id: number, fields: Fields, isLast: boolean): void {
    if (id > this.#lastStream && this.#streams.size < maxStreams) {
      const method = fields.get(':method') ?? ''
      const path = fields.get(':path') ?? '/'
      this.#streams.set(id, new MeasuredRequest(this.#meter, method, path, this.#nowMs))
    }
    this.#lastStream = Math.max(this.#lastStream, id)
    this.#streams.get(id)?.sent(this.#nowMs, isLast)
  }

  #onResponse(id: number, fields: Fields, isLast: boolean): void {
    const request = this.#streams.get(id)
    if (request?.status === 0) {
      const status = Number(fields.get(':status'))
      if (!(status >= 200)) return
      const contentType = fields.get('content-type') ?? ''
      request.answered(status, contentType, this.#nowMs)
      if (grpcContent.test(contentType)) request.expectGrpcStatus()
    }
    if (isLast) this.#take(id)?.ended(this.#nowMs, fields.get('grpc-status'))
  }

  #take(id: number): MeasuredRequest | undefined {
    const request = this.#streams.get(id)
    this.#streams.delete(id)
    return request
  }
}
