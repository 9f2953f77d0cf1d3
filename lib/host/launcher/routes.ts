import type { Socket } from 'node:net'
import type { TrafficSplit } from '../../core/records/measurement.ts'
import type { RelayTarget } from './relay-connection.ts'
import type { AppSlot } from './slot.ts'
import { pickSide, type Split } from './split.ts'
import type { ServingMode } from './types.ts'

export interface ActiveSlot {
  readonly key: 'a' | 'b'
  readonly serving: ServingMode | 'none'
  readonly target: RelayTarget
}

type Slots = Readonly<Record<'a' | 'b', AppSlot>>

/** Which slot receives new traffic: the routed one, or both during a split. */
export class Routes {
  readonly slots: Slots
  routed: 'a' | 'b' | null = null
  #split: Split<ActiveSlot> | null = null

  constructor(slots: Slots) {
    this.slots = slots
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
    if (this.#split === null) return this.active?.target ?? null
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
    if (chosen.serving !== other.serving || portNames(chosen) !== portNames(other)) return false
    // With the release as the seed, all nodes choose the same clients, and each release other ones.
    const stickySeed = sticky ? (this.slots[slot].view()?.release ?? '') : null
    this.#split = { chosen, other, share, stickySeed }
    return true
  }

  #running(key: 'a' | 'b'): ActiveSlot | null {
    const { target, serving } = this.slots[key]
    return target === null ? null : { key, serving, target }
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

function portNames({ target }: ActiveSlot): string {
  return Object.keys(target.ports).toSorted().join()
}
