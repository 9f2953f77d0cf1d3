import type { Clock, Log } from '../../../core/base/ports.ts'
import { MINUTE } from '../../../core/base/units.ts'
import { mayAwaitRequests } from '../../../core/cutover/edges/handover.ts'
import { isRestartOp } from '../../../core/cutover/edges/operation.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { CutoverState, SlotName } from '../../../core/cutover/state.ts'
import { pauseIdLength, type NodePause } from '../../../core/records/node-pace.ts'
import type { RequestWait } from '../../launcher/sockets/routing.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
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
  last: NodePause['last'] = null
  /** The pause before the serving version, or else the time of its start. */
  expectedMs: number | null = null
  readonly #deps: TrafficPauseDeps
  #routed: SlotName | null = null
  #open: { readonly sinceMs: number; readonly release: string | null } | null = null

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
    const op = state?.().op ?? null
    const release = op === null || isRestartOp(op) ? null : op.release
    if (this.#routed !== null) this.#open = { sinceMs: clock.steadyMs(), release }
    this.#routed = null
  }

  /** To be called when a slot gets the traffic. */
  end(routed: SlotName, serving: AppProcess | null): void {
    const { clock, log } = this.#deps
    if (routed === this.#routed) return
    const open = this.#open
    this.#routed = routed
    this.#open = null
    this.expectedMs = serving?.readyAfterMs ?? null
    if (open === null) return
    const ms = Math.round(clock.steadyMs() - open.sinceMs)
    log('paused', { ms })
    if (open.release === null) return
    // The pause of a rollback may include a failed start.
    if (serving?.spec.release === open.release) this.expectedMs = ms
    const release = open.release.slice(0, pauseIdLength)
    this.last = { release, ms: Math.max(ms, this.last?.release === release ? this.last.ms : 0) }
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
