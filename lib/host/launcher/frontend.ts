/** Opens the node's public addresses, and routes their traffic through a proxy to the app. */
import type { Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { OtaError } from '../../core/base/errors.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { unmeasuredText, type TrafficSplit } from '../../core/records/measurement.ts'
import { errnoOf } from '../system/system-errors.ts'
import { assetFolder, readAssetIndex } from './http-proxy/assets.ts'
import {
  pickSide,
  type DrainTimeouts,
  type EarlyStop,
  type RequestWait,
  type Split
} from './sockets/routing.ts'
import type { Upstream } from './http-proxy/backend.ts'
import { HoldSupervisor } from './http-proxy/supervisor.ts'
import { llhttp } from './http/http1.ts'
import { ListeningSockets, type ListenNames } from './sockets/listening.ts'
import type { RouteMemory } from './measure/route-memory.ts'
import type { RelayTarget } from './tcp-proxy/connection.ts'
import { awaitLongRequests, Relay } from './tcp-proxy/relay.ts'
import type { AppSlot } from './slot.ts'
import type { ServingMode, SpawnOrder } from './types.ts'

type SlotName = 'a' | 'b'

/** One `listen` entry of a version. */
export type PublicAddress = {
  readonly name: string
  readonly addr: string
  readonly how: ServingMode
  readonly backlog?: number | undefined
  /** Only stored. A launcher of 0.34.0 that starts the saved app queues requests for this long. */
  readonly waitMs?: unknown
}

interface PublicAddressesOptions {
  readonly relay: Relay
  readonly hold: HoldSupervisor
  readonly routed: () => SlotName | null
  /** The slots that have a process, or are starting one. */
  readonly occupied: () => readonly SlotName[]
}

/**
 * Opens the public addresses of the version that serves, and no others. The addresses therefore follow
 * the route, also when the launcher rolls back by itself. Versions share the socket of an address that
 * both have, whoever accepts on it: the proxy `bytes`, the proxy `hold`, or the app.
 */
class PublicAddresses {
  readonly #options: PublicAddressesOptions
  readonly #sockets = new ListeningSockets()
  readonly #queue = new SerialQueue()
  /** The latest request for each name, from which the next process takes its entries. */
  readonly #requested = new Map<string, PublicAddress>()
  readonly #listens: Record<SlotName, readonly PublicAddress[]> = { a: [], b: [] }
  /** The slot whose addresses are served. They stay open while no process runs. */
  #owner: SlotName | null = null
  /** The slot that has not been served yet. Its addresses are bound, so that no program takes them. */
  #next: SlotName | null = null
  #isClosed = false

  constructor(options: PublicAddressesOptions) {
    this.#options = options
  }

  /** The bound addresses by name. */
  get bound(): Readonly<Record<string, string>> {
    const entries = this.#wanted().flatMap((listen) => {
      const address = this.#sockets.address(this.#keyOf(listen))
      return address === undefined ? [] : [[listen.name, address] as const]
    })
    return Object.fromEntries(entries)
  }

  of(slot: SlotName): readonly PublicAddress[] {
    return this.#listens[slot]
  }

  /** Undefined for an app that binds its addresses itself. */
  namesOf(slot: SlotName): ListenNames | undefined {
    const entries = this.#listens[slot].map((listen) => [this.#keyOf(listen), listen.name] as const)
    return entries.length === 0 ? undefined : Object.fromEntries(entries)
  }

  /** The descriptor of a socket to pass to the process in `slot`. */
  descriptor(slot: SlotName, name: string): number | undefined {
    const listen = this.#listens[slot].find((one) => one.name === name)
    return listen && this.#sockets.raw(this.#keyOf(listen))?.fd
  }

  /**
   * Reserves an address for the next process, and returns it with port 0 resolved. Rejects with the
   * system error. An address that overlaps one of the running version is bound when that one closes.
   */
  async request(listen: PublicAddress): Promise<string> {
    if (listen.how === 'hold' && llhttp() === null) {
      throw new OtaError('UNSUPPORTED', `cannot run proxy "hold": ${unmeasuredText['no-parser']}`)
    }
    this.#requested.set(listen.name, listen)
    return await this.#queue.run(async () => {
      try {
        return await this.#bind(listen)
      } catch (error) {
        const isOwn = errnoOf(error) === 'EADDRINUSE' && this.#sockets.holdsPortOf(listen.addr)
        if (isOwn) return listen.addr
        await this.#closeUnwanted()
        throw error
      }
    })
  }

  /** Gives a slot the requested addresses that its order names. */
  assign(slot: SlotName, { ports, pass }: SpawnOrder): void {
    const names = [...ports, ...(pass?.sockets ?? []).map(({ name }) => name)]
    this.#listens[slot] = names.flatMap((name) => this.#requested.get(name) ?? [])
    this.#next = slot
  }

  /** To be called before each start of a process. Rejects if it cannot have its addresses. */
  async prepare(slot: SlotName): Promise<void> {
    await this.#queue.run(async () => {
      if (this.#findOwner() === slot) return await this.#serve()
      for (const listen of this.#listens[slot]) if (listen.how === 'pass') await this.#bind(listen)
    })
  }

  /** To be called when the route has changed or a slot is free. `failed` gets the slot that is not served. */
  update(failed: (slot: SlotName, error: Error) => void): void {
    this.#queue
      .run(async () => await this.#serve())
      .catch((error: unknown) => {
        if (!(error instanceof Error) || this.#owner === null) throw error
        failed(this.#owner, error)
      })
  }

  /** Resolves once the changes so far are in force. */
  async idle(): Promise<void> {
    await this.#queue.idle()
  }

  async remove(name: string): Promise<void> {
    this.#requested.delete(name)
    for (const slot of ['a', 'b'] as const)
      this.#listens[slot] = this.#listens[slot].filter((listen) => listen.name !== name)
    await this.#queue.run(async () => await this.#closeUnwanted())
  }

  /** Stops accepting connections. */
  close(): void {
    this.#isClosed = true
    for (const key of this.#sockets.keys) void this.#closeSocket(key)
    // A socket may be about to open.
    void this.#queue.run(async () => await this.#closeUnwanted())
  }

  #keyOf({ name, addr }: PublicAddress): string {
    return this.#sockets.keyOf(name, addr)
  }

  async #bind(listen: PublicAddress, beforeBind?: () => Promise<void>): Promise<string> {
    const { addr, backlog } = listen
    return await this.#sockets.listen(this.#keyOf(listen), addr, { backlog, beforeBind })
  }

  /** The routed slot, or else the only one in use. */
  #findOwner(): SlotName | null {
    const occupied = this.#options.occupied()
    const routed = occupied.find((slot) => slot === this.#options.routed())
    return routed ?? (occupied.length === 1 ? occupied[0] : null) ?? this.#owner
  }

  /** The owner's entries come last. An app that was passed a socket holds it until it exits. */
  #wanted(): readonly PublicAddress[] {
    if (this.#isClosed) return []
    const others = this.#options
      .occupied()
      .flatMap((slot) =>
        this.#listens[slot].filter(({ how }) => how === 'pass' || slot === this.#next)
      )
    return [...others, ...(this.#owner === null ? [] : this.#listens[this.#owner])]
  }

  async #serve(): Promise<void> {
    const { relay, hold } = this.#options
    const owner = this.#findOwner()
    this.#owner = owner
    if (this.#next === owner) this.#next = null
    for (const listen of owner === null || this.#isClosed ? [] : this.#listens[owner]) {
      const key = this.#keyOf(listen)
      await this.#bind(listen, async () => await this.#closeUnwanted())
      if (listen.how === 'hold') hold.open(key, () => this.#sockets.raw(key))
      else await hold.close(key)
      if (listen.how !== 'relay') relay.close(key)
      else if (!relay.isOpen(key)) {
        const copy = await this.#sockets.copy(key)
        if (copy !== undefined) await relay.open(key, copy, listen.backlog)
        if (this.#isClosed) relay.close(key)
      }
    }
    await this.#closeUnwanted()
  }

  async #closeUnwanted(): Promise<void> {
    const wanted = this.#wanted().map((listen) => this.#keyOf(listen))
    for (const key of this.#sockets.keys) if (!wanted.includes(key)) await this.#closeSocket(key)
  }

  async #closeSocket(key: string): Promise<void> {
    this.#options.relay.close(key)
    await this.#options.hold.close(key)
    this.#sockets.unlisten(key)
  }
}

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
