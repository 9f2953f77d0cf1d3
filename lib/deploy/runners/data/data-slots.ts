import { isOtaError } from '../../../base/errors.ts'
import { inBackground } from '../../../base/resource.ts'
import type { Reason } from '../../../cutover/failure-reasons.ts'
import type { SlotName } from '../../../cutover/state.ts'
import {
  describeValidationFailure,
  modifiedByValidation
} from '../../../host/system/validation-failure.ts'
import { spawnOrder } from '../../spec/environment.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import type { FailureInput } from '../../diagnostics/failure-store.ts'
import { checkLinkIsFree } from './data-link.ts'
import type { RunnerContext, SlotCommand, SlotExecutor, StartCommand } from '../../runner/runner.ts'
import { unreachable } from '../../../base/assert.ts'
import { noop } from '../../../base/noop.ts'
import type { Installation } from '../../spec/installation.ts'

type Refusal = Omit<FailureInput, 'release' | 'source'> & { readonly reason: Reason }

/**
 * Executes the slot commands of a cutover for data releases. Such a release occupies a slot
 * without a process: starting it runs its validation, and it is healthy once that has passed.
 */
export class DataSlots implements SlotExecutor {
  readonly #deps: RunnerContext
  /** Aborting stops the validation in a slot. */
  readonly #validations = new Map<SlotName, AbortController>()

  constructor(deps: RunnerContext) {
    this.#deps = deps
  }

  start({ slot, restart }: StartCommand, { spec, gen }: Installation): void {
    const { log, failures, emit } = this.#deps
    const { release } = spec
    const controller = new AbortController()
    this.#validations.set(slot, controller)
    const admit = async (): Promise<void> => {
      // Only a release on trial is validated, so that a rollback cannot fail.
      const refusal = restart ? null : await this.#check(spec, gen, controller.signal)
      if (controller.signal.aborted) return
      if (refusal === null) return emit({ tag: 'healthy', slot })
      const { reason, ...failure } = refusal
      failures.record({ ...failure, release, source: 'install' })
      log('release-refused', { release, reason, message: failure.message })
      emit({ tag: 'start-failed', slot, reason })
    }
    admit().catch(inBackground)
  }

  async perform(command: SlotCommand): Promise<void> {
    const { emit } = this.#deps
    const { slot } = command
    switch (command.tag) {
      case 'keep':
        return
      case 'end':
        this.vacate(slot)
        return emit({ tag: 'ended', slot })
      // The remaining commands need a process that answers.
      case 'release':
        return emit({ tag: 'release-timeout', slot })
      case 'takeover':
      case 'resume':
        return emit({ tag: 'takeover-timeout', slot })
      case 'tell':
        return emit({ tag: 'refused', slot })
      default:
        return unreachable(command)
    }
  }

  /** Installed data needs no attention. */
  readonly adopt: SlotExecutor['adopt'] = noop

  vacate(slot: SlotName): void {
    this.#validations.get(slot)?.abort()
    this.#validations.delete(slot)
  }

  close(): void {
    for (const slot of this.#validations.keys()) this.vacate(slot)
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
    const { end, output } = await home.commands.run(spec.validate, bounds)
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
