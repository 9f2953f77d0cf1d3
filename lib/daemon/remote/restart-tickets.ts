/** Lets each request to restart take effect once, whatever the clocks say. */
import { alloc, equal, type Bytes } from '../../core/base/bytes.ts'
import { isOtaError, errorMessage } from '../../core/base/errors.ts'
import type { Clock, Random } from '../../core/base/ports.ts'
import { MINUTE } from '../../core/base/units.ts'
import type { Reply } from './log-stream.ts'

const ticketMs = 2 * MINUTE

interface RestartDeps {
  readonly clock: Clock
  readonly random: Random
  /** Rejects with the reason if the app has not restarted. A text that it returns is sent. */
  readonly restart: () => Promise<unknown>
}

/** A request must quote a random ticket, which lasts two minutes and no longer than this process. */
export class RestartTickets {
  readonly #deps: RestartDeps
  #open: { readonly ticket: Bytes; readonly untilMs: number } | null = null
  #used: { readonly ticket: Bytes; reply: Reply } | null = null

  constructor(deps: RestartDeps) {
    this.#deps = deps
  }

  /** A repeated request learns how its restart is going. `onEnd` gets the result of a new one. */
  handle(ticket: Bytes | null, onEnd: (reply: Reply) => void): Reply {
    const { clock, random, restart } = this.#deps
    if (ticket !== null && this.#used !== null && equal(ticket, this.#used.ticket))
      return this.#used.reply
    if (this.#open === null || clock.steadyMs() >= this.#open.untilMs)
      this.#open = { ticket: random.fill(alloc(16)), untilMs: clock.steadyMs() + ticketMs }
    if (ticket === null || !equal(ticket, this.#open.ticket))
      return { state: 'ticket', ticket: this.#open.ticket }
    const used: { readonly ticket: Bytes; reply: Reply } = {
      ticket,
      reply: { state: 'restarting' }
    }
    this.#open = null
    this.#used = used
    restart().then(
      (message) =>
        onEnd(
          (used.reply = { state: 'restarted', ...(typeof message === 'string' && { message }) })
        ),
      (error: unknown) =>
        onEnd(
          (used.reply = {
            state: isOtaError(error, 'NOTHING_TO_DO') ? 'unneeded' : 'failed',
            message: errorMessage(error)
          })
        )
    )
    return used.reply
  }
}
