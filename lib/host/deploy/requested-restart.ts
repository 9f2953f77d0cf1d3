import { OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import type { Clock } from '../../core/base/ports.ts'
import { SECOND } from '../../core/base/units.ts'

/** A restart has succeeded once the new process has served this long, or its warm period is over. */
const watchMs = 10 * SECOND

/**
 * Tracks the result of a restart that somebody asked for with `restart`. The restart is a handover,
 * as for changed settings, although no setting may have changed.
 */
export class RequestedRestart {
  /** Rejects with `NOTHING_TO_DO` without a process, and with `HEALTH_FAILED` or `HELD` if the old one stays. */
  readonly result: Promise<void>
  readonly #clock: Clock
  #phase: 'due' | 'begun' | 'over' = 'due'
  #servingMs: number | null = null
  #settle: (error: OtaError | null) => void = noop

  constructor(clock: Clock) {
    this.#clock = clock
    this.result = new Promise((resolve, reject) => {
      this.#settle = (error) => (error === null ? resolve() : reject(error))
    })
  }

  get isDue(): boolean {
    return this.#phase === 'due'
  }

  get isOpen(): boolean {
    return this.#phase !== 'over'
  }

  begin(): void {
    if (this.isDue) this.#phase = 'begun'
  }

  onFallback(cause: string): void {
    const hint = 'the previous process serves on; for the output, run: ota-node logs'
    if (this.#phase === 'begun')
      this.#end(new OtaError('HEALTH_FAILED', `the new process failed: ${cause}`, { hint }))
  }

  /** Call it with each view of the handover. */
  follow({ state, fault = '' }: { readonly state: string; readonly fault?: string }): void {
    const nowMs = this.#clock.steadyMs()
    this.#servingMs = state === 'trial' && !this.isDue ? (this.#servingMs ?? nowMs) : null
    if (state === 'failed' || state === 'restart')
      this.#end(
        new OtaError('HELD', `the app was not restarted: ${fault}`, {
          hint: 'see: ota-node status'
        })
      )
    else if (state === 'applied' && this.isDue)
      this.#end(new OtaError('NOTHING_TO_DO', 'this node runs no program'))
    else if (state === 'applied' || nowMs >= (this.#servingMs ?? Infinity) + watchMs)
      this.#end(null)
  }

  #end(error: OtaError | null): void {
    this.#phase = 'over'
    this.#settle(error)
  }
}
