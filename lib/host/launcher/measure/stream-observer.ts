import { latencyBucket } from '../../../core/records/measurement.ts'
import { outcomes } from './outcomes.ts'
import { PendingOutcome } from './pending-outcome.ts'
import type { ProtocolObserver } from './protocol-observer.ts'
import type { RequestMeter } from './request-meter.ts'

/** Counts a connection of an unknown protocol by whether the client's first bytes are answered. */
export class StreamObserver implements ProtocolObserver {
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
