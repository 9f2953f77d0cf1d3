import type { Disk, Log } from '../../base/ports.ts'
import { isOtaError } from '../../base/errors.ts'
import { inBackground } from '../../base/resource.ts'
import type { Command } from '../../cutover/commands.ts'
import type { Event } from '../../cutover/events.ts'
import type { Reason } from '../../cutover/failure-reasons.ts'
import type { CutoverState, SlotName } from '../../cutover/state.ts'
import type { LauncherView } from '../../host/launcher/types.ts'
import { AppCommandRunner } from '../../host/sandbox/privileges/app-command-runner.ts'
import type { AppUser } from '../../host/sandbox/privileges/app-user.ts'
import {
  describeValidationFailure,
  modifiedByValidation
} from '../../host/system/validation-failure.ts'
import { spawnOrder } from '../app/environment.ts'
import type { RunSpec } from '../app/runspec-format.ts'
import type { FailureInput, FailureRecorder } from '../diagnostics/failure-store.ts'
import type { Home } from '../home/home.ts'
import { checkLinkIsFree } from './data-link.ts'
import { readDataSpec } from './data-spec.ts'

type Start = Extract<Command, { tag: 'start' }>
type Refusal = Omit<FailureInput, 'release' | 'source'> & { readonly reason: Reason }

export interface DataSlotsDeps {
  readonly disk: Disk
  readonly log: Log
  readonly home: Home
  readonly failures: FailureRecorder
  readonly user?: AppUser | null
  readonly emit: (event: Event) => void
  readonly verify: (release: string) => Promise<Reason | null>
}

/**
 * Executes the process commands of a cutover for data releases. Such a release occupies a slot
 * without a process: starting it runs its validation, and it is healthy once that has passed.
 */
export class DataSlots {
  readonly #deps: DataSlotsDeps
  readonly #runner: AppCommandRunner
  /** The slots that hold data. Aborting stops a validation. */
  readonly #slots = new Map<SlotName, AbortController>()

  constructor(deps: DataSlotsDeps) {
    this.#deps = deps
    this.#runner = new AppCommandRunner(deps.user ?? null)
  }

  /** Returns false for a command that concerns a process. */
  async perform(command: Command): Promise<boolean> {
    if (command.tag === 'start') return await this.#start(command)
    if (command.tag === 'arm') return this.#slots.has(command.on) || this.#slots.has(command.to)
    if (command.tag === 'keep') return this.#slots.has(command.slot)
    if (command.tag !== 'end' || !this.#slots.has(command.slot)) return false
    this.#vacate(command.slot)
    this.#deps.emit({ tag: 'ended', slot: command.slot })
    return true
  }

  /** Adds the installed release to the launcher's slots if it is data, which outlasts a restart. */
  async adopt(
    release: string | null,
    { slots, routed }: Pick<CutoverState, 'slots' | 'routed'>
  ): Promise<CutoverState['slots']> {
    const { disk, home } = this.#deps
    if (release === null || (await readDataSpec(disk, home, release)) === null) return slots
    const isFree = (name: SlotName): boolean => (slots[name]?.status ?? 'down') === 'down'
    const slot = ([routed ?? 'a', 'a', 'b'] as const).find(isFree)
    if (slot === undefined) return slots
    this.#slots.set(slot, new AbortController())
    return { ...slots, [slot]: { release, status: 'healthy', exits: [] } }
  }

  /** Hides the exited processes that the launcher remembers in slots that now hold data. */
  visibleSlots({ slots }: LauncherView): LauncherView['slots'] {
    const visible = (name: SlotName) => (this.#slots.has(name) ? null : slots[name])
    return { ...slots, a: visible('a'), b: visible('b') }
  }

  close(): void {
    for (const slot of this.#slots.keys()) this.#vacate(slot)
  }

  #vacate(slot: SlotName): void {
    this.#slots.get(slot)?.abort()
    this.#slots.delete(slot)
  }

  async #start({ slot, release, gen, restart }: Start): Promise<boolean> {
    const { disk, log, home, failures, emit } = this.#deps
    this.#vacate(slot)
    const spec = await readDataSpec(disk, home, release)
    if (spec === null) return false
    const controller = new AbortController()
    this.#slots.set(slot, controller)
    const admit = async (): Promise<void> => {
      // Only a release on trial is validated, so that a rollback cannot fail.
      const refusal = restart ? null : await this.#check(spec, gen, controller.signal)
      if (controller.signal.aborted) return
      if (refusal === null) return emit({ tag: 'healthy', slot })
      const { reason, ...failure } = refusal
      this.#vacate(slot)
      failures.record({ ...failure, release, source: 'install' })
      log('release-refused', { release, reason, message: failure.message })
      emit({ tag: 'start-failed', slot, reason })
    }
    admit().catch(inBackground)
    return true
  }

  async #check(spec: RunSpec, gen: string, signal: AbortSignal): Promise<Refusal | null> {
    const { disk, home, failures, verify } = this.#deps
    const { release, startTimeoutMs: timeMs } = spec
    failures.clear(release)
    try {
      await checkLinkIsFree(disk, home.path)
    } catch (error) {
      if (!isOtaError(error)) throw error
      return { reason: 'denied', message: error.message }
    }
    if (spec.validate === undefined) return null
    const { cwd, env } = spawnOrder(spec, gen, home.places(release, gen))
    const bounds = { cwd, env, timeMs, signal }
    const { end, output } = await this.#runner.run(spec.validate, bounds)
    const message = describeValidationFailure(end, timeMs)
    if (message !== null) {
      return { reason: 'validation', message, exitCode: end.exit, signal: end.signal, output }
    }
    const reason = await verify(release)
    if (reason === null) return null
    return reason === 'tree-rule'
      ? { reason: 'validation', message: modifiedByValidation, output }
      : { reason, message: 'the files could not be read after the validation' }
  }
}
