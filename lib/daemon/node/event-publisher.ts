import type { Code } from '../../core/base/error-codes.ts'
import type { Facts } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'

export type Listener = (event: string, facts: Facts) => void

/** Publishes events to the log and to listeners, and remembers the alarms raised. */
export class EventPublisher {
  readonly #log: Log
  readonly #alarms = new Set<Code>()
  readonly #listeners = new Set<Listener>()

  constructor(log: Log) {
    this.#log = log
  }

  /** Codes of the alarms raised with `alarm`, oldest first. */
  get alarms(): readonly Code[] {
    return [...this.#alarms]
  }

  publish(event: string, facts: Facts): void {
    this.#log(event, facts)
    for (const listener of this.#listeners) listener(event, facts)
  }

  /** Raises an alarm that stays active until it is cleared or the daemon restarts. */
  alarm(code: Code, text: string): void {
    this.#alarms.add(code)
    this.publish('alarm', { code, text })
  }

  clearAlarm(code: Code): void {
    if (this.#alarms.delete(code)) this.publish('over', { code })
  }

  onEvent(listener: Listener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }
}
