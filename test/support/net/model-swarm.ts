/**
 * Hyperswarm and its DHT on a virtual clock, as far as a shared swarm uses them.
 * `test/integration/net/contract/hyperswarm.test.ts` checks the same behaviour of the real one.
 */
/* oxlint-disable no-underscore-dangle -- These are Hyperswarm's names. */
import { EventEmitter } from 'node:events'
import { setImmediate } from 'node:timers/promises'
import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { sampleItems } from '../../../lib/core/base/collections.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { SimClock } from '../../../lib/publisher/sim/tick-scheduler.ts'

const peersPerReply = 20
const replies = 4
/** A killed program's announcement stays in the DHT. */
const recordMs = 20 * MINUTE

export class ModelNetwork {
  readonly clock = new SimClock(0)
  readonly random: SeededRandom
  readonly swarms = new Map<string, ModelSwarm>()
  readonly #topics = new Map<string, Set<ModelSwarm>>()
  #hasResolved = false

  constructor(seed: number) {
    this.random = new SeededRandom(seed)
  }

  async run(durationMs: number): Promise<void> {
    const endMs = this.clock.wallMs() + durationMs
    this.clock.after(durationMs, () => {})
    do {
      if (!this.#hasResolved) continue
      this.#hasResolved = false
      await setImmediate()
    } while (this.clock.step(endMs))
  }

  /** Resolves after a random time between the two. */
  async delay(leastMs: number, mostMs: number): Promise<void> {
    await new Promise<void>((resolve) => {
      this.clock.after(leastMs + this.random.next() * (mostMs - leastMs), () => {
        this.#hasResolved = true
        resolve()
      })
    })
  }

  announced(topic: Bytes): Set<ModelSwarm> {
    const records = this.#topics.get(toHex(topic)) ?? new Set()
    this.#topics.set(toHex(topic), records)
    return records
  }

  expire(swarm: ModelSwarm): void {
    this.clock.after(recordMs, () => {
      for (const records of this.#topics.values()) records.delete(swarm)
    })
  }

  async *lookup(topic: Bytes): AsyncGenerator<{ peers: { publicKey: Bytes }[] }> {
    for (let reply = 0; reply < replies; reply++) {
      await this.delay(100, 500)
      const found = sampleItems(this.random, [...this.announced(topic)], peersPerReply)
      yield { peers: found.map(({ keyPair }) => keyPair) }
    }
  }
}

export interface ModelConnection {
  readonly isInitiator: boolean
  readonly remotePublicKey: Bytes
  readonly remote: ModelSwarm
  destroyed: boolean
}

interface ModelPeer {
  readonly publicKey: Bytes
  readonly explicit: boolean
  readonly topics: Bytes[]
}

export class ModelSwarm extends EventEmitter {
  readonly keyPair: { readonly publicKey: Bytes }
  readonly name: string
  readonly maxPeers = 64
  readonly connections = new Set<ModelConnection>()
  readonly peers = new Map<string, ModelPeer>()
  readonly dht = {
    lookup: (topic: Bytes) => Object.assign(this.#network.lookup(topic), { destroy() {} })
  }
  destroyed = false
  suspended = false
  readonly #network: ModelNetwork
  readonly #sessions = new Map<string, number>()

  constructor(network: ModelNetwork) {
    super()
    this.#network = network
    this.keyPair = { publicKey: network.random.fill(alloc(32)) }
    this.name = toHex(this.keyPair.publicKey)
    network.swarms.set(this.name, this)
  }

  /** Only announces. A withdrawal takes time, and misses an announcement that is being stored. */
  join(topic: Bytes) {
    const count = (change: number): number => {
      const sessions = (this.#sessions.get(toHex(topic)) ?? 0) + change
      this.#sessions.set(toHex(topic), sessions)
      return sessions
    }
    count(1)
    let isFinished = false
    const announce = async (): Promise<void> => {
      await this.#network.delay(SECOND, 2 * SECOND)
      if (count(0) === 0) return
      this.#network.announced(topic).add(this)
      await this.#network.delay(100, 500)
      isFinished = true
    }
    const flushed = announce()
    const destroy = async (): Promise<void> => {
      if (count(-1) > 0 || !isFinished) return
      await this.#network.delay(100, 500)
      if (count(0) === 0) this.#network.announced(topic).delete(this)
    }
    return { refresh: async () => {}, flushed: () => flushed, destroy }
  }

  joinPeer(key: Bytes): void {
    if (!this.peers.has(toHex(key))) this._connect(this._upsertPeer(key))
  }

  readonly _firewall = (): boolean => false
  readonly _allConnections = { has: (key: Bytes) => this.peers.has(toHex(key)) }

  _upsertPeer(publicKey: Bytes): ModelPeer {
    const peer = this.peers.get(toHex(publicKey)) ?? { publicKey, explicit: false, topics: [] }
    this.peers.set(toHex(publicKey), peer)
    return peer
  }

  _connect({ publicKey }: ModelPeer): void {
    void this.#dial(this.#network.swarms.get(toHex(publicKey))!)
  }

  /** Inbound connections are accepted whatever `maxPeers` is. */
  connect(remote: ModelSwarm): void {
    if (this.#connectionTo(remote) !== undefined) return
    this.#add(remote, true)
    remote.#add(this, false)
  }

  disconnect(remote: ModelSwarm): void {
    this.#remove(remote)
    remote.#remove(this)
  }

  /** As when the process ends without withdrawing its announcements. */
  kill(): void {
    this.destroyed = true
    this.removeAllListeners()
    for (const { remote } of this.connections) this.disconnect(remote)
    this.#network.expire(this)
  }

  async #dial(remote: ModelSwarm): Promise<void> {
    await this.#network.delay(200, remote.destroyed ? 8 * SECOND : 1_500)
    if (remote.destroyed || this.destroyed) this.#remove(remote)
    else this.connect(remote)
  }

  #connectionTo(swarm: ModelSwarm): ModelConnection | undefined {
    return [...this.connections].find(({ remote }) => remote === swarm)
  }

  #add(remote: ModelSwarm, isInitiator: boolean): void {
    const remotePublicKey = remote.keyPair.publicKey
    const connection = { isInitiator, remotePublicKey, remote, destroyed: false }
    this._upsertPeer(remotePublicKey)
    this.connections.add(connection)
    this.emit('connection', connection)
    this.emit('update')
  }

  #remove(remote: ModelSwarm): void {
    const connection = this.#connectionTo(remote)
    if (connection !== undefined) {
      connection.destroyed = true
      this.connections.delete(connection)
    }
    this.peers.delete(remote.name)
    this.emit('update')
  }
}
