import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import type { TrafficSplit } from '../../core/records/measurement.ts'
import { assetFolder, readAssetIndex } from './asset-index.ts'
import type { Upstream } from './hold/backend.ts'
import type { ListenNames } from './listening-sockets.ts'
import type { RouteMemory } from './measure/route-memory.ts'
import type { ServingMode } from './types.ts'
import type { RelayTarget } from './relay-connection.ts'
import { HoldSupervisor } from './hold/supervisor.ts'
import type { DrainTimeouts, EarlyStop, RequestWait } from './drain-timeouts.ts'
import { Relay } from './relay.ts'
import { awaitLongRequests } from './relay-drain.ts'
import { PublicAddresses } from './public-addresses.ts'
import type { AppSlot } from './slot.ts'
import { pickSide, type Split } from './split.ts'

export interface FrontendOptions {
  readonly pids: string
  readonly slots: Routes['slots']
  /** The addresses of this slot cannot be opened. */
  readonly failed: (slot: 'a' | 'b', error: Error) => void
}

/** Sends the connections on the public addresses to the routed slot, through either proxy. */
export class Frontend {
  readonly addresses: PublicAddresses
  readonly #options: FrontendOptions
  readonly #routes: Routes
  readonly #relay: Relay
  readonly #hold: HoldSupervisor

  constructor(options: FrontendOptions) {
    const { slots } = options
    this.#options = options
    this.#routes = new Routes(slots, (slot) => this.addresses.namesOf(slot))
    this.#relay = new Relay((client) => this.#routes.targetFor(client))
    this.#hold = new HoldSupervisor(options.pids, (key, ...taken) => {
      if (key === 'a' || key === 'b') slots[key].meter.add(...taken)
    })
    this.addresses = new PublicAddresses({
      relay: this.#relay,
      hold: this.#hold,
      routed: () => this.routed,
      occupied: () => (['a', 'b'] as const).filter((slot) => !slots[slot].isFree)
    })
  }

  get routed(): 'a' | 'b' | null {
    return this.#routes.routed
  }

  get split(): TrafficSplit | null {
    return this.#routes.splitView
  }

  get refused(): number {
    return this.#relay.refused
  }

  get hold(): HoldSupervisor | null {
    return this.#hold.pid === null ? null : this.#hold
  }

  /** Makes both proxies use the home's current asset index. */
  loadAssets(home: string, routes: RouteMemory): void {
    const folder = assetFolder(home)
    routes.setHashedFiles(readAssetIndex(folder))
    this.#hold.loadAssets(folder)
  }

  block(slot: 'a' | 'b', ports: readonly number[]): void {
    this.#hold.block(slot, ports)
  }

  /** Resolves at a good moment for a pause. `route` or `reroute` must follow. */
  async awaitLongRequests(wait: RequestWait): Promise<void> {
    const { active } = this.#routes
    if (active?.serving === 'hold') await this.#hold.awaitLongRequests(wait)
    else if (active !== null) await awaitLongRequests(active.target, wait.forMs)
  }

  /** A change of the route ends a split. */
  async route(to: 'a' | 'b' | null): Promise<void> {
    if (to !== this.#routes.routed) this.#applySplit(null)
    this.#routes.routed = to
    await this.reroute()
  }

  /** False if the slots cannot share their traffic. */
  setSplit(request: TrafficSplit | null): boolean {
    const wasSplit = this.#routes.split !== null
    const isApplied = this.#applySplit(request)
    if (wasSplit !== (this.#routes.split !== null)) this.#moveClients()
    return isApplied
  }

  /** Asks the clients of the inactive version to leave it. In a split, all are assigned again. */
  #moveClients(): void {
    const { active, split, slots } = this.#routes
    if (active === null) return
    for (const { target } of Object.values(slots)) {
      for (const link of target?.links ?? []) {
        if (split === null && target === active.target) link.stay()
        else link.askToLeave()
      }
    }
  }

  #applySplit(request: TrafficSplit | null): boolean {
    const isApplied = this.#routes.setSplit(request)
    const { split } = this.#routes
    this.#hold.split(
      split && { ...split, chosen: upstreamOf(split.chosen), other: upstreamOf(split.other) }
    )
    return isApplied
  }

  /** Applies a change of the active slot. With none active, waits for held requests in flight. */
  async reroute(): Promise<void> {
    const { active } = this.#routes
    if (active !== null) {
      this.#relay.names = active.names
      this.#relay.endStall()
      this.addresses.update(this.#options.failed)
    }
    if (this.#routes.split === null) this.#moveClients()
    // After a change from `hold` to `bytes` the holding process still has clients to serve.
    if (active?.serving === 'hold' || active?.serving === 'relay') {
      this.#hold.flow(upstreamOf(active))
    } else await this.#hold.hold()
  }

  /** To be called when a slot has become free. */
  onSlotFree(): void {
    this.addresses.update(this.#options.failed)
  }

  /** Drains a process in both proxies; resolves with the number of requests cut off. */
  async drain(
    key: string,
    target: RelayTarget,
    limits: DrainTimeouts,
    stop?: EarlyStop
  ): Promise<number> {
    const current = this.#hold.drain(key, limits)
    const signal = async (leftMs: number): Promise<void> => {
      await current
      await stop?.signal(leftMs)
    }
    return (await this.#relay.drain(target, limits, stop && { ...stop, signal })) + (await current)
  }

  /** Ends the hold proxy, which outlasts the public addresses. */
  stop(): void {
    this.#hold.stop()
  }
}

/** Leaves out the ports that expect a PROXY protocol header. */
function upstreamOf({ key, target, names }: ActiveSlot): Upstream {
  const { release, host, ports, proxyProtocol = {}, trustedProxies } = target
  const plain = Object.entries(ports).filter(([name]) => !Object.hasOwn(proxyProtocol, name))
  return { key, release, host, ports: Object.fromEntries(plain), names, trustedProxies }
}

interface ActiveSlot {
  readonly key: 'a' | 'b'
  readonly serving: ServingMode | 'none'
  readonly target: RelayTarget
  readonly names: ListenNames | undefined
}

type Slots = Readonly<Record<'a' | 'b', AppSlot>>

/** Which slot receives new traffic: the routed one, or both during a split. */
class Routes {
  readonly slots: Slots
  routed: 'a' | 'b' | null = null
  readonly #namesOf: (slot: 'a' | 'b') => ListenNames | undefined
  #split: Split<ActiveSlot> | null = null

  constructor(slots: Slots, namesOf: (slot: 'a' | 'b') => ListenNames | undefined) {
    this.slots = slots
    this.#namesOf = namesOf
  }

  /** The routed slot, if it has a process. */
  get active(): ActiveSlot | null {
    return this.routed === null ? null : this.#running(this.routed)
  }

  get split(): Split<ActiveSlot> | null {
    return this.#split
  }

  get splitView(): TrafficSplit | null {
    if (this.#split === null) return null
    const { chosen, share, stickySeed } = this.#split
    return { slot: chosen.key, share, sticky: stickySeed !== null }
  }

  /** The process for a new connection; null while it must wait. */
  targetFor(client: Socket): RelayTarget | null {
    if (this.#split === null) return this.routed === null ? null : this.slots[this.routed].target
    return pickSide(this.#split, client.remoteAddress ?? '').target
  }

  /** Returns false, and leaves no split, unless both slots can serve the same traffic. */
  setSplit(request: TrafficSplit | null): boolean {
    this.#split = null
    if (request === null) return true
    const { slot, share, sticky } = request
    const chosen = this.#proxied(slot)
    const other = this.#proxied(slot === 'a' ? 'b' : 'a')
    if (this.routed === null || chosen === null || other === null) return false
    if (chosen.serving !== other.serving || !isDeepStrictEqual(chosen.names, other.names))
      return false
    // With the release as the seed, all nodes choose the same clients, and each release other ones.
    const stickySeed = sticky ? (this.slots[slot].view()?.release ?? '') : null
    this.#split = { chosen, other, share, stickySeed }
    return true
  }

  #running(key: 'a' | 'b'): ActiveSlot | null {
    const { target, serving } = this.slots[key]
    return target === null ? null : { key, serving, target, names: this.#namesOf(key) }
  }

  #proxied(key: 'a' | 'b'): ActiveSlot | null {
    const slot = this.slots[key]
    const view = slot.view()
    if (view?.status !== 'up') return null
    // Only an app with a control stream waits for takeover or stops serving when released.
    const isServing = view.level < 2 || (view.live && view.word?.state !== 'released')
    const isProxied = slot.serving === 'relay' || slot.serving === 'hold'
    return isServing && isProxied ? this.#running(key) : null
  }
}
