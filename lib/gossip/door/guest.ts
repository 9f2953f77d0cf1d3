import type Hyperswarm from 'hyperswarm'
import type { Connection } from 'hyperswarm'
import { copy, type Bytes } from '../../base/bytes.ts'
import { noop } from '../../base/noop.ts'
import type { StaticPeer } from './address.ts'
import { topicOf, type Meeting } from './shards.ts'
import type { Door } from './swarm.ts'
import { Topics } from './topics.ts'

/**
 * The topic of a network on the swarm of an app. Its connections carry other things as well, so
 * whoever is no peer of ours is left alone: only our channel on it is closed.
 */
export class GuestSwarm implements Door {
  readonly #swarm: Hyperswarm
  readonly #onConnection: (stream: Connection) => void
  readonly #topics: Topics
  #meetings: readonly Meeting[]
  #isClosed = false

  /** `swarm` is a hyperswarm; the public types do not mention the package. */
  constructor(network: Bytes, swarm: object, onConnection: (stream: Connection) => void) {
    this.#meetings = [{ topic: topicOf(network), announces: true }]
    this.#swarm = swarm as Hyperswarm
    this.#topics = new Topics(this.#swarm)
    this.#onConnection = onConnection
  }

  /** Only the app signs with its key. */
  readonly pair = null

  /** The swarm key of the app. */
  get key(): Bytes {
    return copy(this.#swarm.keyPair.publicKey)
  }

  async open(onError: (error: unknown) => void): Promise<void> {
    this.#swarm.on('connection', this.#onConnection)
    for (const connection of this.#swarm.connections) this.#onConnection(connection)
    this.#topics.meet(this.#meetings, onError)
  }

  refresh(onError: (error: unknown) => void): void {
    this.#topics.refresh(onError)
  }

  meet(meetings: readonly Meeting[], onError: (error: unknown) => void): void {
    this.#meetings = meetings
    if (!this.#isClosed) this.#topics.meet(meetings, onError)
  }

  /** The connections are the app's: it alone puts its swarm to sleep. */
  async suspend(): Promise<void> {
    await this.#topics.leave()
  }

  async resume(): Promise<void> {
    // If leaving fails, the topic is left when its records expire.
    if (!this.#isClosed) this.#topics.meet(this.#meetings, noop)
  }

  /** An app's swarm has static peers of its own. */
  revisit(): void {
    // Nothing to dial here.
  }

  /** The key is the app's and stays; the topic is looked up and announced anew. */
  async renew(onError: (error: unknown) => void): Promise<boolean> {
    await this.#topics.leave().catch(onError)
    if (!this.#isClosed) this.#topics.meet(this.#meetings, onError)
    return false
  }

  dial(key: Bytes): void {
    this.#swarm.joinPeer(key)
  }

  visit({ key }: StaticPeer): void {
    this.#swarm.joinPeer(key)
  }

  forget(key: Bytes): void {
    this.#swarm.leavePeer(key)
  }

  /** The app knows its own address. */
  address(): null {
    return null
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#swarm.off('connection', this.#onConnection)
    await this.#topics.leave()
  }
}
