import { unreachable } from '../../../../core/base/assert.ts'
import { inBackground } from '../../../../core/base/resource.ts'
import type { SlotName } from '../../../../core/cutover/state.ts'
import type { SlotCommand, SlotExecutor, StartCommand } from '../../runner/runner.ts'
import type { Installation } from '../../spec/installation.ts'
import { ManagedService, type ManagedServiceDeps, type ServiceView } from './managed-service.ts'
import { serviceSettingsOf } from './service-settings.ts'
import { validateRelease } from './validate-release.ts'

interface Occupant {
  /** Aborting stops the validation. */
  readonly controller: AbortController
  readonly service: ManagedService | null
}

/**
 * Executes the slot commands of a cutover for data releases, which occupy a slot without a process.
 * Plain data is healthy once it is validated. With `activate`, the service decides.
 */
export class DataSlots implements SlotExecutor {
  readonly #deps: ManagedServiceDeps
  readonly #occupants = new Map<SlotName, Occupant>()

  constructor(deps: ManagedServiceDeps) {
    this.#deps = deps
  }

  /** The service that was started last; null if no release in a slot has one. */
  get serviceView(): ServiceView | null {
    return [...this.#occupants.values()].findLast(({ service }) => service)?.service?.view ?? null
  }

  start({ slot, restart }: StartCommand, app: Installation): void {
    const { emit, state } = this.#deps
    const { controller, service } = this.#occupy(slot, app)
    // Only a release on trial is validated, so that a rollback cannot fail.
    const isValidated = restart || (service !== null && state().pointer !== null)
    const admit = async (): Promise<void> => {
      const reason = isValidated ? null : await validateRelease(this.#deps, app, controller.signal)
      if (controller.signal.aborted) return
      if (reason !== null) emit({ tag: 'start-failed', slot, reason })
      else if (service === null) emit({ tag: 'healthy', slot })
      else await service.start(restart)
    }
    admit().catch(inBackground)
  }

  async perform(command: SlotCommand): Promise<void> {
    const { emit, activation, keeper } = this.#deps
    const { slot } = command
    switch (command.tag) {
      case 'keep':
        return
      case 'end': {
        const release = this.#occupants.get(slot)?.service?.release
        this.vacate(slot)
        // The cutover restarts a failing release by ending it without a drain.
        if (release !== undefined && !command.drain) await activation.invalidate(release)
        if (release !== undefined) keeper.unpin(release)
        return emit({ tag: 'ended', slot })
      }
      // The remaining commands need a process that answers.
      case 'release':
        return emit({ tag: 'release-timeout', slot })
      case 'takeover':
      case 'resume':
        return emit({ tag: 'takeover-timeout', slot })
      case 'update-params':
        return emit({ tag: 'refused', slot })
      default:
        return unreachable(command)
    }
  }

  /** A service that has not loaded the release is left to be started. */
  async adopt(slot: SlotName, app: Installation): Promise<'healthy' | 'starting' | null> {
    if (serviceSettingsOf(app.spec) === null) return 'healthy'
    if (!(await this.#deps.activation.isDone(app.spec.release))) return null
    this.#occupy(slot, app).service?.start(true).catch(inBackground)
    return 'starting'
  }

  /** Stops the command and the probes of every release but the one that the link is about to name. */
  stopServicesExcept(release: string | null): void {
    for (const { service } of this.#occupants.values()) {
      if (service?.release !== release) service?.stop()
    }
  }

  vacate(slot: SlotName): void {
    const occupant = this.#occupants.get(slot)
    occupant?.controller.abort()
    occupant?.service?.stop()
    this.#occupants.delete(slot)
  }

  close(): void {
    for (const slot of this.#occupants.keys()) this.vacate(slot)
  }

  #occupy(slot: SlotName, app: Installation): Occupant {
    const settings = serviceSettingsOf(app.spec)
    const service = settings && new ManagedService(this.#deps, slot, app, settings)
    const occupant = { controller: new AbortController(), service }
    this.#occupants.set(slot, occupant)
    return occupant
  }
}
