import type { Bytes } from '../../../core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import { evictOldest } from '../collections.ts'
import type { HostPort, StaticPeer } from './peer-address.ts'

export const maxConfirmed = 64
export const maxClaimed = 128
/** A claim is dropped after this many failed dials. A confirmed address is retried indefinitely. */
const claimAttempts = 3
const firstRetryMs = 2 * SECOND
const maxRetryMs = 10 * MINUTE

export interface AddressEntry extends StaticPeer {
  /** The key of the last connection from this address. `key` may be a newer one that a peer claims. */
  readonly seenKey?: Bytes
  readonly failures: number
  /** The earliest time for the next dial. */
  readonly dueMs: number
  /** Worth a dial even with enough peers, because that peer may otherwise be cut off. */
  readonly isUrgent: boolean
}

/**
 * The addresses that a node without a DHT can dial. An address is confirmed once a peer has been
 * connected from it. Claims by other peers are kept apart and never displace a confirmed address.
 */
export class AddressBook {
  readonly #confirmed = new Map<string, AddressEntry>()
  readonly #claimed = new Map<string, AddressEntry>()

  get confirmed(): readonly StaticPeer[] {
    return [...this.#confirmed.values()].map(({ host, port, key, seenKey = key }) => ({
      host,
      port,
      key: seenKey
    }))
  }

  get entries(): readonly AddressEntry[] {
    return [...this.#confirmed.values(), ...this.#claimed.values()]
  }

  /** Notes a peer's claim. For a known address it brings the next dial forward. */
  claim(peer: StaticPeer, { dueMs, isUrgent }: Pick<AddressEntry, 'dueMs' | 'isUrgent'>): void {
    const name = addressName(peer)
    const map = this.#confirmed.has(name) ? this.#confirmed : this.#claimed
    const known = map.get(name) ?? { failures: 0, dueMs, isUrgent }
    map.set(name, {
      ...known,
      ...peer,
      dueMs: Math.min(dueMs, known.dueMs),
      isUrgent: isUrgent || known.isUrgent
    })
    evictOldest(this.#claimed, maxClaimed)
  }

  confirm(peer: StaticPeer): void {
    const name = addressName(peer)
    const failures = (this.#confirmed.get(name) ?? this.#claimed.get(name))?.failures ?? 0
    this.#claimed.delete(name)
    if (!this.#confirmed.has(name) && this.#confirmed.size >= maxConfirmed) this.#evict()
    this.#confirmed.set(name, { ...peer, seenKey: peer.key, failures, dueMs: 0, isUrgent: false })
  }

  /** Delays the next dial after a failed one or a lost connection. `wasStable` resets the delay. */
  fail(address: HostPort, nowMs: number, wasStable = false): void {
    const name = addressName(address)
    const map = this.#confirmed.has(name) ? this.#confirmed : this.#claimed
    const entry = map.get(name)
    if (entry === undefined) return
    const failures = wasStable ? 1 : entry.failures + 1
    if (map === this.#claimed && failures >= claimAttempts) return void map.delete(name)
    const dueMs = nowMs + Math.min(maxRetryMs, firstRetryMs * 1.5 ** (failures - 1))
    // A lost peer may be on the other side of a partition.
    map.set(name, { ...entry, failures, dueMs, isUrgent: entry.isUrgent || wasStable })
  }

  remove(address: HostPort): void {
    this.#confirmed.delete(addressName(address))
    this.#claimed.delete(addressName(address))
  }

  /** Makes every address due. */
  retryAll(): void {
    for (const [name, entry] of this.#confirmed) this.#confirmed.set(name, { ...entry, dueMs: 0 })
  }

  /** Evicts from the host with the most addresses, so that one machine cannot fill the book. */
  #evict(): void {
    const all = [...this.#confirmed.values()]
    const share = ({ host }: HostPort): number => all.filter((other) => other.host === host).length
    const [worst] = all.toSorted((a, b) => share(b) - share(a) || b.failures - a.failures)
    if (worst !== undefined) this.remove(worst)
  }
}

export function addressName({ host, port }: HostPort): string {
  return `${host}:${port}`
}
