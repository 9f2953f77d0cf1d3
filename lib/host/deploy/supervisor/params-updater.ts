import { inBackground } from '../../../core/base/resource.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import type { Command } from '../../../core/cutover/commands.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import type { SpawnOrder } from '../../launcher/types.ts'
import { LauncherRefusal, type LauncherClient } from '../../launcher/client.ts'
import type { AppControl } from './control.ts'
import { restartForParams } from '../spec/params.ts'
import type { AppProcess } from './app-process.ts'
import { readRunSpec } from '../spec/runspec.ts'
import type { RunSpec } from '../spec/runspec-format.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { HomeContext } from '../spec/installation.ts'

const superseded = 'superseded by a newer update'

type UpdateParamsCommand = Extract<Command, { tag: 'update-params' }>

export interface ParamsUpdaterDeps extends HomeContext {
  readonly client: LauncherClient
  readonly control: AppControl
  readonly emit: (event: Event) => void
  readonly running: (slot: SlotName) => AppProcess | null
  readonly orderOf: (slot: SlotName, spec: RunSpec, gen: string) => Promise<SpawnOrder>
}

/** Gives a process new parameters while it runs. */
export class ParamsUpdater {
  readonly #deps: ParamsUpdaterDeps
  #closed = false
  /** Sequence number of the latest command; results of earlier ones are dropped. */
  #newest = 0
  readonly #queue = new SerialQueue()
  #stopWaiting: () => void = () => undefined

  constructor(deps: ParamsUpdaterDeps) {
    this.#deps = deps
  }

  /** Emits `primary` once the parameters are in use and the app is healthy, else `refused`. */
  update(command: UpdateParamsCommand): void {
    const { slot, release } = command
    const number = ++this.#newest
    this.#stopWaiting()
    // The app's answers carry no request ID, so requests are serialized.
    const applied = this.#queue.run(async () => await this.#apply(command, number))
    const answer = async (): Promise<void> => {
      const reason = await applied
      if (this.#closed || number !== this.#newest) return
      if (reason !== null) this.#deps.log('params-refused', { slot, release, reason })
      else this.#deps.log('params-in-use', { slot, release })
      this.#deps.emit({ tag: reason === null ? 'primary' : 'refused', slot })
    }
    answer().catch(inBackground)
  }

  close(): void {
    this.#closed = true
  }

  /** Returns the failure reason, or null. */
  async #apply(
    { slot, release, gen, before }: UpdateParamsCommand,
    number: number
  ): Promise<string | null> {
    const { disk, home, client, control, orderOf, running } = this.#deps
    const process = running(slot)
    if (process === null) return 'the app is not running'
    const spec = await readRunSpec(disk, home.runSpec(release))
    try {
      // Done first, so that a restart by the launcher runs the release in the pointer.
      await client.request('renew', { slot, run: await orderOf(slot, spec, gen) })
    } catch (error) {
      if (error instanceof LauncherRefusal || isOtaError(error)) return error.message
      throw error
    }
    process.spec = spec
    const reason = await control.params(slot, home.params(release))
    if (reason !== null) return reason
    const restart = await restartForParams(disk, home, { from: before, to: release })
    if (restart === 'all') return 'the change requires a full restart'
    if (restart !== 'nothing') {
      const failure = await control.restart(slot, restart, spec.startTimeoutMs)
      if (failure !== null) return failure
    }
    return number === this.#newest ? await this.#waitUntilHealthy(process) : superseded
  }

  /** An unhealthy app gets the start timeout to recover. */
  async #waitUntilHealthy(process: AppProcess): Promise<string | null> {
    const { clock } = this.#deps
    if (process.isHealthy()) return null
    return await new Promise((resolve) => {
      const end = (reason: string | null): void => {
        process.onHealthy = null
        this.#stopWaiting = () => undefined
        cancel()
        resolve(reason)
      }
      const { startTimeoutMs } = process.spec
      const cancel = clock.after(startTimeoutMs, () => end('the app did not become healthy'))
      process.onHealthy = () => end(null)
      this.#stopWaiting = () => end(superseded)
    })
  }
}
