/**
 * Classifies who wants to stop the app: the operator, the signers or Upswell itself. During an outage of a
 * cluster, the rules allow a person's stop where they would refuse an automatic one.
 */
import type { Authority } from '../../../core/authority/authority.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { isBefore, isRestartOp } from '../../../core/cutover/edges/operation.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { StopCause } from '../../../core/cutover/guard/outage.ts'
import type { CutoverState } from '../../../core/cutover/state.ts'
import { rollbackDueMs } from '../../../core/cutover/step-builder.ts'
import { channelReleases, type ReleaseFacts } from '../../../core/rollout/state/release-facts.ts'
import { refusals } from '../../../core/trust/queries/release-permission.ts'
import { fromZ32, toZ32 } from '../../../core/trust/z32.ts'

/** `--force` lasts this long, which covers a download and the checks before an install. */
const overrideMs = 15 * MINUTE

interface StopCausesDeps {
  readonly clock: Clock
  readonly authority: Pick<Authority, 'trustState'>
  readonly channel: string
  /** The releases that the operator has told this node to install with `apply --now`. */
  readonly appliedNow: () => readonly string[]
}

export class StopCauses {
  readonly #deps: StopCausesDeps
  #override: { readonly release: string; readonly untilMs: number } | null = null

  constructor(deps: StopCausesDeps) {
    this.#deps = deps
  }

  /** Lets the next stop that starts `release` pass the guard. Null withdraws that. */
  override(release: string | null): void {
    const untilMs = this.#deps.clock.steadyMs() + overrideMs
    this.#override = release === null ? null : { release, untilMs }
  }

  /** The cause of the step by which `event` stops the app in order to start `release`. */
  ofEvent(state: CutoverState, event: Event, release: string): StopCause {
    if (this.#isForced(release)) return 'forced'
    if ('isCutOff' in event && event.isCutOff) return 'cut-off'
    if (event.tag === 'confirmed') return this.ofUpgrade(state)
    if (event.tag === 'rollback') return 'manual-undo'
    if (event.tag === 'apply-settings') return event.isManual === true ? 'manual' : 'change'
    return state.pointer !== null && this.isAborted(state.pointer.release) ? 'undo' : 'verdict'
  }

  /** The cause of the handover that `op`, the upgrade or restart in progress, is waiting for. */
  ofUpgrade({ op }: CutoverState): StopCause {
    if (op === null || isRestartOp(op)) return 'change'
    if (this.#isForced(op.release)) return 'forced'
    if (this.#deps.appliedNow().includes(op.release)) return 'manual'
    return this.#factsOf(op.release)?.isRollback === true ? 'undo' : 'change'
  }

  /** Whether the signers have published the release as a hotfix, as a rollback, or to repair another. */
  isFix(release: string): boolean {
    const facts = this.#factsOf(release)
    return facts !== undefined && (facts.repairs !== null || facts.rollout.rules.isHotfix)
  }

  /** Whether the signers' `abort` or `rollback` has yet to stop the app here. */
  isUndoPending(state: CutoverState): boolean {
    const { op, pointer } = state
    if (pointer !== null && rollbackDueMs(state) !== null) return this.isAborted(pointer.release)
    return op !== null && isBefore(op.state, 'cutover') && this.ofUpgrade(state) === 'undo'
  }

  isAborted(release: string): boolean {
    return refusals(this.#deps.authority.trustState, fromZ32(release)).aborted.length > 0
  }

  #factsOf(release: string): ReleaseFacts | undefined {
    const { authority, channel } = this.#deps
    return channelReleases(authority.trustState, channel).findLast(
      ({ id }) => toZ32(id) === release
    )
  }

  #isForced(release: string): boolean {
    const override = this.#override
    return override?.release === release && this.#deps.clock.steadyMs() < override.untilMs
  }
}
