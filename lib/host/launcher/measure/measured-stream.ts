import type { RequestMeter } from './request-meter.ts'

/** Long enough to check a client's login, and shorter than the usual idle timeouts. */
const droppedWithinMs = 3_000

/** Follows a WebSocket, or a connection of an unknown protocol, from its start to its end. */
export class MeasuredStream {
  readonly #meter: RequestMeter
  readonly #startMs: number
  #isOpen = true

  constructor(meter: RequestMeter, nowMs: number) {
    this.#meter = meter
    this.#startMs = nowMs
    meter.streams.opened++
  }

  /** The app has ended it, although the client had not. */
  endedByApp(nowMs: number): void {
    if (this.#isOpen && nowMs - this.#startMs < droppedWithinMs) this.#meter.streams.dropped++
    this.ended()
  }

  ended(): void {
    if (this.#isOpen) this.#meter.streams.closed++
    this.#isOpen = false
  }
}
