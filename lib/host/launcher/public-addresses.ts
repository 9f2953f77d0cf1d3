import { OtaError } from '../../core/base/errors.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { unmeasuredText } from '../../core/records/measurement.ts'
import { errnoOf } from '../system/system-errors.ts'
import type { HoldSupervisor } from './hold/supervisor.ts'
import { llhttp } from './http/llhttp.ts'
import { type ListenNames, ListeningSockets } from './listening-sockets.ts'
import type { Relay } from './relay.ts'
import type { ServingMode, SpawnOrder } from './types.ts'

type SlotName = 'a' | 'b'

/** One `listen` entry of a version. */
export type Listen = {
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
export class PublicAddresses {
  readonly #options: PublicAddressesOptions
  readonly #sockets = new ListeningSockets()
  readonly #queue = new SerialQueue()
  /** The latest request for each name, from which the next process takes its entries. */
  readonly #requested = new Map<string, Listen>()
  readonly #listens: Record<SlotName, readonly Listen[]> = { a: [], b: [] }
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

  of(slot: SlotName): readonly Listen[] {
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
  async request(listen: Listen): Promise<string> {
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

  #keyOf({ name, addr }: Listen): string {
    return this.#sockets.keyOf(name, addr)
  }

  async #bind(listen: Listen, beforeBind?: () => Promise<void>): Promise<string> {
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
  #wanted(): readonly Listen[] {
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
