import type { Clock, Disk, Log } from '../../base/ports.ts'
import { inBackground } from '../../base/life.ts'
import { SerialQueue } from '../../base/queue.ts'
import type { Command } from '../../cutover/commands.ts'
import type { Event } from '../../cutover/events.ts'
import type { SlotName } from '../../cutover/state.ts'
import type { Home } from '../files/home.ts'
import type { SpawnOrder } from '../launcher/config.ts'
import { LauncherRefusal, type LauncherClient } from './client.ts'
import type { AppControl } from './control.ts'
import { restartForParams } from './params.ts'
import type { Running } from './running.ts'
import { readRunSpec, type RunSpec } from './runspec.ts'

const superseded = 'it is told something else'

export type TellCommand = Extract<Command, { tag: 'tell' }>

export interface TellerParts {
  readonly home: Home
  readonly client: LauncherClient
  readonly control: AppControl
  readonly emit: (event: Event) => void
  readonly running: (slot: SlotName) => Running | null
  readonly orderOf: (spec: RunSpec, gen: string) => SpawnOrder
}

/** Gives a process new parameters while it runs. */
export class Teller {
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Log
  readonly #at: TellerParts
  #closed = false
  /** Number of the newest command: what came before it answers nobody any more. */
  #newest = 0
  readonly #queue = new SerialQueue()
  #stopWaiting: () => void = () => undefined

  constructor(clock: Clock, disk: Disk, log: Log, at: TellerParts) {
    this.#clock = clock
    this.#disk = disk
    this.#log = log
    this.#at = at
  }

  /** Answers `primary` once they are in use and the app is well, else `refused`. */
  tell(command: TellCommand): void {
    const { slot, release } = command
    const number = ++this.#newest
    this.#stopWaiting()
    // One answer of the app looks like another: it is asked one thing at a time.
    const told = this.#queue.run(async () => await this.#tell(command, number))
    const answer = async (): Promise<void> => {
      const reason = await told
      if (this.#closed || number !== this.#newest) return
      if (reason !== null) this.#log('params-refused', { slot, release, reason })
      else this.#log('params-in-use', { slot, release })
      this.#at.emit({ tag: reason === null ? 'primary' : 'refused', slot })
    }
    answer().catch(inBackground)
  }

  close(): void {
    this.#closed = true
  }

  /** Null, or why they are not in use. */
  async #tell({ slot, release, gen, before }: TellCommand, number: number): Promise<string | null> {
    const { home, client, control, orderOf, running } = this.#at
    const process = running(slot)
    if (process === null) return 'it does not run'
    const spec = await readRunSpec(this.#disk, home.runSpec(release))
    try {
      // First, so that a start by the launcher alone brings what the pointer names.
      await client.request('renew', { slot, run: orderOf(spec, gen) })
    } catch (error) {
      if (error instanceof LauncherRefusal) return error.message
      throw error
    }
    process.spec = spec
    const reason = await control.params(slot, home.params(release))
    if (reason !== null) return reason
    const restart = await restartForParams(this.#disk, home, { from: before, to: release })
    if (restart === 'all') return 'more has changed than it can be told'
    if (restart !== 'nothing') {
      const failure = await control.restart(slot, restart, spec.startTimeoutMs)
      if (failure !== null) return failure
    }
    return number === this.#newest ? await this.#isWell(process) : superseded
  }

  /** What was ill by the last parameters has as long to recover as a start has. */
  async #isWell(process: Running): Promise<string | null> {
    if (process.isHealthy()) return null
    return await new Promise((resolve) => {
      const end = (reason: string | null): void => {
        process.awaited = null
        this.#stopWaiting = () => undefined
        cancel()
        resolve(reason)
      }
      const { startTimeoutMs } = process.spec
      const cancel = this.#clock.after(startTimeoutMs, () => end('it does not get well'))
      process.awaited = () => end(null)
      this.#stopWaiting = () => end(superseded)
    })
  }
}
