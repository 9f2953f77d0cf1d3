import { noop } from '../../../core/base/noop.ts'
import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import { otherSlot } from '../../../core/cutover/step-builder.ts'
import { defaultWarmMs } from '../../../core/records/ota-json/service-sections.ts'
import { immediateTimes } from '../../../core/rollout/plan/immediate-plan.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
import type { LauncherView } from '../../launcher/types.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

interface TrafficWatchDeps {
  readonly clock: Clock
  readonly client: Pick<LauncherClient, 'view'>
  readonly emit: (event: Event) => void
}

const pollMs = SECOND
/** Covers the default `warm` and `drainMax`. Longer settings must not delay a hotfix for an hour. */
const waitMaxMs = 2 * MINUTE

/**
 * Tells the cutover while the clients stay on the replaced version, over connections that the proxy
 * cannot move. It asks the launcher, because an older daemon could not read a new event.
 */
export class TrafficWatch {
  readonly #deps: TrafficWatchDeps
  #live: SlotName | null = null
  #sinceMs = 0
  /** A release that sets `warm` relies on its standby, even if clients stay there. */
  #keepsStandby = false
  #warmMs = 0
  /** The standby whose clients need its stop signal, so that `warm` ends early. */
  #stoppedEarly: SlotName | null = null
  /** When most clients were last seen on the replaced version; null if they are not awaited. */
  #absentMs: number | null = null
  #cancel: () => void = noop

  constructor(deps: TrafficWatchDeps) {
    this.#deps = deps
  }

  /** To be called when traffic is routed to `live` while another version runs. */
  start(live: SlotName, spec: RunSpec | undefined): void {
    if (this.#live === live) return
    this.#live = live
    this.#keepsStandby = spec?.isWarmExplicit ?? (spec?.warmMs ?? 0) > defaultWarmMs
    this.#warmMs = spec?.warmMs ?? 0
    this.#stoppedEarly = null
    this.#sinceMs = this.#deps.clock.steadyMs()
    this.#absentMs = null
    this.#schedule(live)
  }

  /** What is left of `warm` for a standby that is stopped early. Its calls may still use that time. */
  unusedWarmMs(slot: SlotName): number {
    if (slot !== this.#stoppedEarly) return 0
    return Math.max(0, this.#sinceMs + this.#warmMs - this.#deps.clock.steadyMs())
  }

  close(): void {
    this.#live = null
    this.#stoppedEarly = null
    this.#cancel()
  }

  #schedule(live: SlotName): void {
    this.#cancel()
    this.#cancel = this.#deps.clock.after(pollMs, () => void this.#poll(live).catch(inBackground))
  }

  async #poll(live: SlotName): Promise<void> {
    const view = await unlessRefused(this.#deps.client.view())
    if (this.#live !== live) return
    this.#report(live, view?.split ? undefined : view?.traffic)
    if (this.#absentMs !== null || view?.slots[otherSlot(live)]) this.#schedule(live)
    else this.close()
  }

  #report(live: SlotName, traffic: LauncherView['traffic'] | undefined): void {
    const { clock, emit } = this.#deps
    const nowMs = clock.steadyMs()
    const replaced = traffic?.[otherSlot(live)]
    const staying = replaced?.staying ?? 0
    const needsSignal = replaced?.needsSignal === true && !this.#keepsStandby
    if (needsSignal) this.#stoppedEarly = otherSlot(live)
    const wasAwaited = this.#absentMs !== null
    const isAbsent = staying > (traffic?.[live].open ?? 0) && nowMs - this.#sinceMs < waitMaxMs
    if (isAbsent) this.#absentMs = nowMs
    else if (nowMs - (this.#absentMs ?? 0) >= immediateTimes.firstProvenMs) this.#absentMs = null
    const isAwaited = this.#absentMs !== null
    if (isAwaited !== wasAwaited || needsSignal)
      emit({ tag: 'traffic', live, isAwaited, needsSignal })
  }
}
