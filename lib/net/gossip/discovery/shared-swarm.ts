import type Hyperswarm from 'hyperswarm'
import type { Connection } from 'hyperswarm'
import { copy, equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { noop } from '../../../core/base/noop.ts'
import type { StaticPeer } from './peer-address.ts'
import { discoveryTopic, type TopicSubscription } from './topic-shards.ts'
import type { SwarmAdapter } from './swarm.ts'
import { JoinedTopics, type OnError } from './joined-topics.ts'

/**
 * Joins the network's topic on a hyperswarm owned by the embedding app. The app uses the same
 * connections, so only the gossip channel is ever closed, never a connection.
 */
export class SharedSwarm implements SwarmAdapter {
  readonly #swarm: Hyperswarm
  readonly #onConnection: (stream: Connection) => void
  readonly #topics: JoinedTopics
  /** The keys that Upswell has asked the swarm to dial. Those of the app are left alone. */
  readonly #dialled = new Map<string, Bytes>()
  #subscriptions: readonly TopicSubscription[]
  #isClosed = false

  /** `swarm` is typed as `object` so that the public types do not depend on hyperswarm. */
  constructor(network: Bytes, swarm: object, onConnection: (stream: Connection) => void) {
    this.#subscriptions = [{ topic: discoveryTopic(network), announces: true }]
    this.#swarm = swarm as Hyperswarm
    this.#topics = new JoinedTopics(this.#swarm)
    this.#onConnection = onConnection
  }

  /** The app's secret key is never used. */
  readonly pair = null

  /** The swarm key of the app. */
  get key(): Bytes {
    return copy(this.#swarm.keyPair.publicKey)
  }

  async open(onError: OnError): Promise<void> {
    this.#swarm.on('connection', this.#onConnection)
    for (const connection of this.#swarm.connections) this.#onConnection(connection)
    this.#topics.update(this.#subscriptions, onError)
  }

  refresh(onError: OnError): void {
    this.#topics.refresh(onError)
  }

  setTopics(subscriptions: readonly TopicSubscription[], onError: OnError): void {
    this.#subscriptions = subscriptions
    if (!this.#isClosed) this.#topics.update(subscriptions, onError)
  }

  /** Only leaves the topics. Suspending the swarm is up to the app. */
  async suspend(): Promise<void> {
    await this.#topics.leave()
  }

  async resume(): Promise<void> {
    // If leaving fails, the topic is left when its records expire.
    if (!this.#isClosed) this.#topics.update(this.#subscriptions, noop)
  }

  redialStaticPeers(): void {
    // The app manages its own static peers.
  }

  /** Rejoins the topics. The key belongs to the app and cannot be rotated. */
  async renew(onError: OnError): Promise<boolean> {
    await this.#topics.leave().catch(onError)
    if (!this.#isClosed) this.#topics.update(this.#subscriptions, onError)
    return false
  }

  dial(key: Bytes): void {
    if ([...(this.#swarm.explicitPeers ?? [])].some(({ publicKey }) => equal(publicKey, key)))
      return
    this.#dialled.set(toHex(key), key)
    this.#swarm.joinPeer(key)
  }

  dialAddress({ key }: StaticPeer): void {
    this.dial(key)
  }

  /** An app's swarm dials by key alone. */
  async requestKey(): Promise<null> {
    return null
  }

  port(): number {
    return 0
  }

  forget(key: Bytes): void {
    if (this.#dialled.delete(toHex(key))) this.#swarm.leavePeer(key)
  }

  /** The address is managed by the app. */
  address(): null {
    return null
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#swarm.off('connection', this.#onConnection)
    for (const key of this.#dialled.values()) this.forget(key)
    await this.#topics.leave()
  }
}
