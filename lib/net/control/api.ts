import type { Facts } from '../../core/base/errors.ts'

/** The node operations exposed on the control socket. */
export interface ControlApi {
  /** The node's status as JSON: running and next release, peers, freshness. */
  status(): Promise<object>
  /** Explains why a release (id prefix of 6 or more characters; null: newest) is not installed. */
  why(release: string | null): Promise<object>
  /** The trust state as JSON, for `ota-node trust`. */
  trust(): Promise<object>
  /**
   * Runs an operator command such as `hold` or `apply`. Rejects with `OtaError`: `USAGE` for an
   * unknown command, `NOTHING_TO_DO`, `ROLLBACK_REFUSED`.
   */
  command(name: string, args: Readonly<Record<string, string>>): Promise<object>
  /** Subscribes to events. Returns a function that unsubscribes. */
  onEvent(listener: (event: string, facts: Facts) => void): () => void
}
