import { unreachable } from '../../core/base/assert.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { Command } from '../../core/cutover/commands.ts'
import type { Event } from '../../core/cutover/events.ts'
import type { Rehearsal, RehearsalCommand } from './shadow/rehearsal.ts'
import type { StateCommand, Migrator } from './state/migrator.ts'

export type BackgroundCommand =
  | RehearsalCommand
  | StateCommand
  | Extract<Command, { tag: 'discard' }>

export interface BackgroundJobsDeps {
  readonly rehearsal: Pick<Rehearsal, 'perform' | 'end'>
  readonly state: Pick<Migrator, 'perform'>
  readonly discard: (op: number) => Promise<void>
  readonly emit: (event: Event) => void
}

/**
 * Runs rehearsals and migrations, which can take minutes and must not delay a start or a rollback.
 * Migrations and discards share one queue.
 */
export class BackgroundJobs {
  readonly #deps: BackgroundJobsDeps
  /** Incremented when a rehearsal ends, so that late results are dropped. */
  #round = 0
  readonly #queue = new SerialQueue()

  constructor(deps: BackgroundJobsDeps) {
    this.#deps = deps
  }

  /** Resolves when finished or cancelled. A release's failure is an event, not a rejection. */
  async perform(command: BackgroundCommand): Promise<void> {
    const { rehearsal, state, discard } = this.#deps
    switch (command.tag) {
      case 'migrate':
      case 'down':
        await this.#queue.run(async () => this.#deps.emit(await state.perform(command)))
        break
      case 'discard':
        await this.#queue.run(async () => await discard(command.op))
        break
      case 'end-shadow':
        this.#round++
        await rehearsal.perform(command)
        break
      case 'snapshot':
      case 'rehearse':
      case 'shadow': {
        const round = this.#round
        const answer = await rehearsal.perform(command)
        if (answer !== null) this.#emitIfCurrent(answer, round)
        break
      }
      default:
        unreachable(command)
    }
  }

  async close(): Promise<void> {
    this.#round++
    await this.#deps.rehearsal.end(null)
  }

  #emitIfCurrent(event: Event, round: number): void {
    if (round === this.#round) this.#deps.emit(event)
  }
}
