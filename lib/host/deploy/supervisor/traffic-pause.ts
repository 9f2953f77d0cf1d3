import type { Clock, Log } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { mayAwaitRequests } from '../../../core/cutover/edges/handover.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import type { RequestWait } from '../../launcher/drain-timeouts.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/launcher-client.ts'
import type { AppProcess } from './app-process.ts'

export interface TrafficPauseDeps {
  readonly clock: Clock
  readonly log: Log
  readonly client: Pick<LauncherClient, 'request'>
  readonly state?: () => CutoverState
  readonly isHotfix?: (release: string) => boolean
  readonly emit: (event: Event) => void
}

/** Other commands for the app wait as well, so a large `drainMax` does not extend this. */
const waitMaxMs = MINUTE

/** Begins and times the pauses, in which no version serves and the proxy queues new clients. */
export class TrafficPause {
  /** The length of the last pause; null if the last version took over without one. */
  lastMs: number | null = null
  readonly #deps: TrafficPauseDeps
  #routed: SlotName | null = null
  #sinceMs: number | null = null

  constructor(deps: TrafficPauseDeps) {
    this.#deps = deps
  }

  /** Resolves once no request is in flight, or the drain has to deal with the rest. */
  async begin(running: Readonly<Record<SlotName, AppProcess | null>>): Promise<void> {
    const { clock, client, state, emit } = this.#deps
    const wait = this.#waitFor(this.#routed && running[this.#routed])
    const isLimited = wait !== null && (state?.().gap?.endMs ?? null) !== null
    if (isLimited) emit({ tag: 'pause', hasBegun: false })
    // `onLost` reports a lost launcher; after a timeout the handover continues.
    await unlessRefused(client.request('route', { slot: null, ...(wait && { wait }) }, wait?.forMs))
    if (isLimited) emit({ tag: 'pause', hasBegun: true })
    if (this.#routed !== null) this.#sinceMs = clock.steadyMs()
    this.#routed = null
  }

  /** To be called when a slot gets the traffic. */
  end(routed: SlotName): void {
    const { clock, log } = this.#deps
    if (routed === this.#routed) return
    this.lastMs = this.#sinceMs === null ? null : Math.round(clock.steadyMs() - this.#sinceMs)
    if (this.lastMs !== null) log('paused', { ms: this.lastMs })
    this.#routed = routed
    this.#sinceMs = null
  }

  #waitFor(serving: AppProcess | null): RequestWait | null {
    const state = this.#deps.state?.()
    if (serving?.isHealthy() !== true || serving.prober?.failure !== null) return null
    if (!state?.op || !mayAwaitRequests(state, this.#deps.isHotfix?.(state.op.release) === true))
      return null
    const { drainMaxMs, maxPauseMs } = serving.spec
    return {
      forMs: Math.min(waitMaxMs, 2 * drainMaxMs),
      stallMaxMs: Math.min(drainMaxMs, (maxPauseMs ?? Infinity) / 2)
    }
  }
}
