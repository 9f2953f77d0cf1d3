import { inBackground } from '../../../../core/base/resource.ts'
import type { HandoverCheck, HandoverCheckCommand, RunnerContext } from '../../runner/runner.ts'
import { installationOf, type Installation } from '../../spec/installation.ts'
import type { RunSpec } from '../../spec/runspec-format.ts'
import { readDataSpec } from './data-spec.ts'
import { serviceSettingsOf } from './service-settings.ts'
import { validateRelease } from './validate-release.ts'

/**
 * Validates an upgrade that has an `activate` command. Its handover is exclusive, so the release
 * starts only after the switch, which is too late for that. A first install starts before it.
 */
export class HandoverValidation implements HandoverCheck {
  readonly #deps: RunnerContext
  /** Not journaled: a new daemon validates again. */
  #passedOp: number | null = null
  #running = new AbortController()

  constructor(deps: RunnerContext) {
    this.#deps = deps
  }

  async isDue(op: number, release: string): Promise<boolean> {
    if (op === this.#passedOp || this.#deps.state().pointer === null) return false
    return (await this.#serviceSpec(release)) !== null
  }

  async begin({ op, release, gen }: HandoverCheckCommand): Promise<boolean> {
    const spec = await this.#serviceSpec(release)
    if (spec === null) return false
    const app = installationOf(this.#deps, spec, gen)
    this.close()
    this.#running = new AbortController()
    this.#validate(op, app, this.#running.signal).catch(inBackground)
    return true
  }

  close(): void {
    this.#running.abort()
  }

  async #validate(op: number, app: Installation, signal: AbortSignal): Promise<void> {
    const { emit, state } = this.#deps
    const reason = await validateRelease(this.#deps, app, signal)
    if (signal.aborted || state().op?.op !== op) return
    if (reason !== null) return emit({ tag: 'failed', op, reason })
    this.#passedOp = op
    emit({ tag: 'release-command-done', op })
  }

  /** Null for another kind of release. An unreadable run spec fails the start instead. */
  async #serviceSpec(release: string): Promise<RunSpec | null> {
    const spec = await readDataSpec(this.#deps, release)
    return spec !== null && serviceSettingsOf(spec) !== null ? spec : null
  }
}
