import { latencyBucket } from '../../../core/records/measurement.ts'
import { FrameReader } from '../http/frame-reader.ts'
import { outcomes } from './outcomes.ts'
import { PendingOutcome } from './pending-outcome.ts'
import type { Activity, ProtocolObserver } from './protocol-observer.ts'
import type { RequestMeter } from './request-meter.ts'

const recordHeadBytes = 5
const [alertRecord, handshakeRecord, dataRecord] = [21, 22, 23]
/** TLS 1.3 disguises an alert as data of this length: two bytes, a type and a tag. */
const encryptedAlertBytes = 19
const [minTicketBytes, maxTicketBytes] = [50, 1_000]

/**
 * Counts a TLS connection by whether the client's first data is answered. A handshake is not an
 * answer. Only the types and lengths of the records are visible.
 */
export class TlsObserver implements ProtocolObserver {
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

  get activity(): Activity {
    return this.#isRequestOpen ? 'request' : 'answered'
  }

  fromClient(bytes: Buffer, nowMs: number): void {
    this.#nowMs = nowMs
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
