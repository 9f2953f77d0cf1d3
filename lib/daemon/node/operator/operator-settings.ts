/**
 * Validates and stores what the operator has set on this node: a hold (no upgrades), a pin (only one
 * release), skipped releases, approvals and labels.
 */

import { OtaError, type Facts } from '../../../core/base/errors.ts'
import { normalizeLine } from '../../../core/base/user-text.ts'
import type { Labels } from '../../../core/rollout/plan/selector.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps } from '../dependencies.ts'
import type { EventPublisher } from '../event-publisher.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import { overridesNote } from '../journal-notes.ts'
import {
  afterInstall,
  holdEndMs,
  toggleEntry,
  type ApplyOptions,
  type HoldOptions,
  type IneligibleRelease,
  type OperatorOverrides
} from './overrides.ts'

const labelsMax = 32
const namePattern = /^[a-z0-9][a-z0-9._-]{0,31}$/
const valuePattern = /^[A-Za-z0-9._-]{0,64}$/

/** Parses `name=value,...`. Throws `USAGE`. */
export function parseLabels(text: string): Labels {
  const pairs = text.split(',').filter((pair) => pair !== '')
  return Object.fromEntries(
    pairs.map((pair) => {
      const separator = pair.indexOf('=')
      if (separator > 0)
        return [pair.slice(0, separator), normalizeLine(pair.slice(separator + 1))] as const
      throw new OtaError('USAGE', `invalid label "${pair}": expected name=value`)
    })
  )
}

/** Applies `updates`, in which an empty value removes a label. Throws `USAGE`. */
export function updateLabels(current: Labels, updates: Labels): Labels {
  for (const [name, value] of Object.entries(updates)) {
    if (namePattern.test(name) && valuePattern.test(value)) continue
    throw new OtaError('USAGE', `invalid label "${name}=${value}"`, {
      hint: 'use name=value with letters, digits, dots and dashes; name= removes a label'
    })
  }
  const all = Object.entries({ ...current, ...updates }).filter(([, value]) => value !== '')
  if (all.length > labelsMax) throw new OtaError('USAGE', `a node has at most ${labelsMax} labels`)
  return Object.fromEntries(all)
}

export interface OperatorSettingsDeps {
  readonly services: Pick<NodeDeps, 'deployer' | 'explainIneligible'>
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly events: EventPublisher

  readonly onChange: () => void
}

/**
 * These settings can block a release, but never permit one that the signers, the fleet or the guards refuse.
 */
export class OperatorSettings {
  readonly #deps: OperatorSettingsDeps
  #overrides: OperatorOverrides
  /** Not persisted, because the host, configuration or daemon may change between starts. */
  #unfit: readonly IneligibleRelease[] = []

  constructor(deps: OperatorSettingsDeps) {
    this.#deps = deps
    this.#overrides = overridesNote.read(deps.services.deployer.notes)
    deps.events.onEvent((event, facts) => this.#onEvent(event, facts))
  }

  get overrides(): OperatorOverrides {
    return this.#overrides
  }

  get unfit(): readonly IneligibleRelease[] {
    return this.#unfit
  }

  /** When the active hold expires, or null. */
  get holdEndMs(): number | null {
    return holdEndMs(this.#deps.executor.state, this.#overrides)
  }

  /** Expires the hold and clears approvals of the installed release. Must run on the queue. */
  async reconcile(nowMs: number): Promise<void> {
    const { executor, events } = this.#deps
    const endMs = this.holdEndMs
    if (endMs !== null && endMs <= nowMs) {
      await executor.step({ tag: 'hold', on: false })
      events.publish('unhold', { by: 'time' })
    }
    const { held, pointer } = executor.state
    const overrides = afterInstall(this.#overrides, pointer?.release ?? null)
    await this.#save(held || overrides.hold === null ? overrides : { ...overrides, hold: null })
  }

  /** Blocks upgrades until `untilMs` (null: until `unhold`). Returns whether anything changed. */
  async hold(requested: HoldOptions): Promise<boolean> {
    const { executor, queue } = this.#deps
    return await queue.add(async () => {
      const before = this.#overrides
      await this.#save({ ...before, hold: requested })
      const isNew = await executor.step({ tag: 'hold', on: true })
      const { hold } = before
      const isSame = hold?.untilMs === requested.untilMs && hold.reason === requested.reason
      return isNew || !isSame
    })
  }

  async unhold(): Promise<boolean> {
    const { executor, queue } = this.#deps
    return await queue.add(async () => {
      const changed = await executor.step({ tag: 'hold', on: false })
      await this.#save({ ...this.#overrides, hold: null })
      return changed
    })
  }

  /** Pins a release, or unpins with null. Returns whether anything changed. */
  async pin(release: string | null): Promise<boolean> {
    return await this.#change((overrides) =>
      overrides.pinned === release ? overrides : { ...overrides, pinned: release }
    )
  }

  /** Adds a release to the skip list, or removes it. */
  async skip(release: string, on: boolean): Promise<boolean> {
    return await this.#change((overrides) => {
      const skipped = toggleEntry(overrides.skipped, release, on)
      return skipped === overrides.skipped ? overrides : { ...overrides, skipped }
    })
  }

  /** Records the `now` and `skipWindow` options of `apply`. */
  async recordApply(release: string, options: ApplyOptions): Promise<void> {
    await this.#change((overrides) => ({
      ...overrides,
      now: options.now ? toggleEntry(overrides.now, release, true) : overrides.now,
      skipWindow: options.skipWindow
        ? toggleEntry(overrides.skipWindow, release, true)
        : overrides.skipWindow
    }))
  }

  /** Sets labels; an empty value removes one. Throws `USAGE`. */
  async label(updates: Labels): Promise<Labels> {
    const labels = updateLabels(this.#overrides.labels, updates)
    await this.#change((overrides) => ({ ...overrides, labels }))
    return labels
  }

  async #change(update: (overrides: OperatorOverrides) => OperatorOverrides): Promise<boolean> {
    const { queue, onChange } = this.#deps
    const isNew = await queue.add(async () => await this.#save(update(this.#overrides)))
    if (isNew) onChange()
    return isNew
  }

  /** Persists the overrides before using them. Must run on the queue. */
  async #save(overrides: OperatorOverrides): Promise<boolean> {
    if (overrides === this.#overrides) return false
    const text = overridesNote.encode(overrides)
    if (text === overridesNote.encode(this.#overrides)) return false
    await this.#deps.services.deployer.note(overridesNote.key, text)
    this.#overrides = overrides
    return true
  }

  /** Remembers ineligible releases, so that they are not fetched and rejected repeatedly. */
  #onEvent(event: string, facts: Facts): void {
    const { release, reason } = facts
    if (event !== 'report' || reason !== 'not-eligible' || typeof release !== 'string') return
    if (this.#unfit.some((entry) => entry.release === release)) return
    const { queue, services, onChange } = this.#deps
    const text = 'this machine does not meet the requirements in its ota.json'
    this.#unfit = [...this.#unfit, { release, text }]
    queue.push(async () => {
      const details = (await services.explainIneligible?.(release)) ?? ''
      const others = this.#unfit.filter((entry) => entry.release !== release)
      this.#unfit = [...others, { release, text: details === '' ? text : details }]
      onChange()
    })
  }
}
