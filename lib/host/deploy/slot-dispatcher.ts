import type { CutoverState, SlotName } from '../../core/cutover/state.ts'
import type { LauncherView } from '../launcher/types.ts'
import type { Pair } from '../../core/records/current-pointer.ts'
import type { SlotExecutor, StartCommand } from './runner/runner.ts'
import type { RunnerServices } from './runner/runner-services.ts'
import type { RunnerSet } from './runner/runner-set.ts'
import { installationOf, type Site } from './spec/installation.ts'
import type { ProcessCommand } from './supervisor/process-executor.ts'

interface SlotDispatcherDeps extends Site {
  readonly runners: RunnerSet
  readonly services: RunnerServices
  readonly supervise: (command: ProcessCommand) => Promise<void>
}

/**
 * Sends each command for an app slot to whatever manages that slot. A slot, `a` or `b`, holds one version of
 * the app, so that two can run during an upgrade. The supervisor manages a program's slot, and the
 * `SlotExecutor` of the release's runner manages that of a release without a program.
 */
export class SlotDispatcher {
  readonly #deps: SlotDispatcherDeps
  /** The slots that the launcher does not hold. */
  readonly #executors = new Map<SlotName, SlotExecutor>()

  constructor(deps: SlotDispatcherDeps) {
    this.#deps = deps
  }

  async perform(command: ProcessCommand): Promise<void> {
    const { supervise } = this.#deps
    if (command.tag === 'route' || command.tag === 'disarm') return await supervise(command)
    if (command.tag === 'arm') {
      // The launcher can fail over only between its own processes.
      const isSupervised = !this.#executors.has(command.on) && !this.#executors.has(command.to)
      if (isSupervised) await supervise(command)
      return
    }
    if (command.tag === 'start') return await this.#start(command)
    const executor = this.#executors.get(command.slot)
    if (command.tag === 'end') this.#executors.delete(command.slot)
    await (executor === undefined ? supervise(command) : executor.perform(command))
  }

  /** Adds the installed release to the launcher's slots, unless it needs the launcher. */
  async adopt(
    installed: Pair | null,
    { slots, routed }: Pick<CutoverState, 'slots' | 'routed'>
  ): Promise<CutoverState['slots']> {
    if (installed === null) return slots
    const { runners, services } = this.#deps
    const { release, gen } = installed
    const found = await runners.lookUp(this.#deps, release)
    const executor = found && services.slotsOf(found.runner)
    const isFree = (name: SlotName): boolean => (slots[name]?.status ?? 'down') === 'down'
    const slot = ([routed ?? 'a', 'a', 'b'] as const).find(isFree)
    if (found === null || executor === null || slot === undefined) return slots
    const status = await executor.adopt(slot, installationOf(this.#deps, found.spec, gen))
    if (status === null) return slots
    this.#executors.set(slot, executor)
    return { ...slots, [slot]: { release, status, exits: [] } }
  }

  /** Hides the exited processes that the launcher remembers in slots that it no longer holds. */
  visibleSlots({ slots }: LauncherView): LauncherView['slots'] {
    const visible = (name: SlotName) => (this.#executors.has(name) ? null : slots[name])
    return { ...slots, a: visible('a'), b: visible('b') }
  }

  /** The supervisor also gets a release whose run spec is unusable, and reports or repairs that. */
  async #start(command: StartCommand): Promise<void> {
    const { runners, services, supervise } = this.#deps
    const { slot, release, gen } = command
    this.#executors.get(slot)?.vacate(slot)
    this.#executors.delete(slot)
    const found = await runners.lookUp(this.#deps, release)
    const executor = found && services.slotsOf(found.runner)
    if (found === null || executor === null) return await supervise(command)
    this.#executors.set(slot, executor)
    executor.start(command, installationOf(this.#deps, found.spec, gen))
  }
}
