import type { Connection, Discovery } from 'hyperswarm'
import { backoffMs } from '../../../core/base/backoff.ts'
import { copy, equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { sampleItems } from '../../../core/base/collections.ts'
import { noop } from '../../../core/base/noop.ts'
import { MINUTE, SECOND } from '../../../core/base/units.ts'
import type { GossipContext } from '../context.ts'
import type { GossipOptions } from '../options.ts'
import { TimerGroup } from '../timer-group.ts'
import { discoveryTopic, sourceTopic, type TopicSubscription } from './topic-shards.ts'
import type { SwarmAdapter } from './swarm.ts'
import { JoinedTopics, type OnError } from './joined-topics.ts'
import { SwarmShare, type AppSwarm, type Room } from './swarm-share.ts'

const reviewEveryMs = 15 * SECOND
/** The time that a dial and its handshakes may take. A key from a lookup is as soon out of date. */
const dialMs = 15 * SECOND
/** The longest wait for the first announcement, before the first lookup. */
const announceMs = 3 * SECOND
const lookupBackoff = { leastMs: 5 * SECOND, mostMs: 10 * MINUTE }
/** A stage begins for many at once, so their searches for a source are spread by the fleet's size. */
const sourceSpread = { leastMs: 5 * SECOND, perPeerMs: SECOND }

/** The keys from a lookup that have not been dialled yet. */
interface Search {
  readonly keys: Bytes[]
  /** Every key that it has returned, in hex. */
  readonly seen: Set<string>
  untilMs: number
  /** In a search for one peer, the latest that was dialled. */
  dialled?: string
}

export interface SharedSwarmEvents {
  readonly onConnection: (stream: Connection) => void
  /** The keys of the peers that gossip. */
  readonly gossiping: () => readonly Bytes[]
}

/**
 * Finds peers on a hyperswarm owned by the embedding app. The app uses the same connections, so only
 * the gossip channel is ever closed, never a connection. To keep to its share, it dials a few peers
 * itself, and announces its topics only while it has room.
 */
export class SharedSwarm implements SwarmAdapter {
  readonly #context: Pick<GossipContext, 'clock' | 'random'>
  readonly #options: Pick<GossipOptions, 'network' | 'offeredTree'>
  readonly #events: SharedSwarmEvents
  readonly #swarm: AppSwarm
  readonly #share: SwarmShare
  readonly #topics: JoinedTopics
  readonly #timers: TimerGroup
  readonly #queries = new Set<{ destroy(): void }>()
  #subscriptions: readonly TopicSubscription[]
  #peerSearch: Search | null = null
  #sourceSearch: Search | null = null
  #onError: OnError = noop
  /** Lookups since there were last enough peers. */
  #lookups = 0
  #peersSeen = 0
  /** Until then, an inbound peer may have come for an announcement. */
  #attractsUntilMs = 0
  /** An announcement attracts strangers, whom the swarm would ban if its firewall refused them. */
  #admitsStrangers = true
  #state: 'active' | 'paused' | 'closed' = 'paused'

  /** `swarm` is typed as `object` so that the public types do not depend on hyperswarm. */
  constructor(
    context: Pick<GossipContext, 'clock' | 'random'>,
    options: Pick<GossipOptions, 'network' | 'offeredTree' | 'swarm'>,
    events: SharedSwarmEvents
  ) {
    this.#context = context
    this.#options = options
    this.#events = events
    this.#subscriptions = [{ topic: discoveryTopic(options.network), announces: true }]
    this.#swarm = options.swarm as AppSwarm
    this.#share = SwarmShare.of(this.#swarm, options.network)
    this.#topics = new JoinedTopics({ join: (topic) => this.#announce(topic) })
    this.#timers = new TimerGroup(context.clock)
  }

  /** The app's secret key is never used. */
  readonly pair = null

  /** The swarm key of the app. */
  get key(): Bytes {
    return copy(this.#swarm.keyPair.publicKey)
  }

  async open(onError: OnError): Promise<void> {
    this.#onError = onError
    this.#swarm.on('connection', this.#onConnection)
    this.#swarm.on('update', this.#onUpdate)
    this.#swarm.on('ban', this.#askFirewall)
    for (const connection of this.#swarm.connections) this.#events.onConnection(connection)
    await this.resume()
  }

  readonly #onConnection = (connection: Connection): void => {
    if (!connection.isInitiator && this.#nowMs < this.#attractsUntilMs)
      this.#share.addInbound(connection)
    this.#events.onConnection(connection)
  }

  readonly #onUpdate = (): void => {
    if (this.#state === 'active') this.#timers.once('update', 0, () => this.#review())
  }

  /** The network's topic stands in for the key of a stranger. */
  readonly #askFirewall = (): void => {
    const before = this.#admitsStrangers
    this.#admitsStrangers = this.#share.admits(discoveryTopic(this.#options.network))
    if (this.#admitsStrangers !== before) this.#onUpdate()
  }

  refresh(onError: OnError): void {
    this.#topics.refresh(onError)
    this.#findPeers()
  }

  setTopics(subscriptions: readonly TopicSubscription[]): void {
    this.#subscriptions = subscriptions
    this.#review()
  }

  /** Only leaves the topics. Suspending the swarm is up to the app. */
  async suspend(): Promise<void> {
    if (this.#state === 'active') this.#state = 'paused'
    this.#timers.close()
    for (const query of this.#queries) query.destroy()
    await this.#topics.leave()
  }

  async resume(): Promise<void> {
    if (this.#state !== 'paused') return
    this.#state = 'active'
    this.#lookups = 0
    this.#askFirewall()
    // Programs that start together find each other, and do not all dial the few that were there.
    this.#timers.once('lookup', announceMs, () => this.#findPeers())
    this.#review()
  }

  /** Rejoins the topics, and looks for a seeder. The key belongs to the app and cannot be rotated. */
  async renew(onError: OnError): Promise<boolean> {
    await this.#topics.leave().catch(onError)
    this.#sourceSearch = this.#lookUp([sourceTopic(this.#options.network, null)])
    this.#review()
    return false
  }

  findSource(tree: Bytes): void {
    const { network, offeredTree } = this.#options
    const spreadMs = sourceSpread.leastMs + sourceSpread.perPeerMs * this.#peersSeen
    if (this.#state !== 'active' || this.#nowMs < (this.#sourceSearch?.untilMs ?? 0)) return
    this.#timers.once('source', this.#context.random.next() * spreadMs, () => {
      const hasArrived = equal(offeredTree?.() ?? network, tree)
      if (hasArrived || !this.#room().mayDialSource) return
      const topics = [sourceTopic(network, null), sourceTopic(network, tree)]
      this.#sourceSearch = this.#lookUp(topics)
    })
  }

  wouldDial(key: Bytes): boolean {
    return this.#peerSearch?.seen.has(toHex(key)) === true
  }

  /** The app manages its own static peers. A key from elsewhere does not show that its peer has room. */
  readonly redialStaticPeers = noop
  readonly dial = noop
  readonly dialAddress = noop
  readonly forget = noop

  /** An app's swarm dials by key alone. */
  async requestKey(): Promise<null> {
    return null
  }

  port(): number {
    return 0
  }

  /** The address is managed by the app. */
  address(): null {
    return null
  }

  async close(): Promise<void> {
    this.#state = 'closed'
    this.#swarm.off('connection', this.#onConnection)
    this.#swarm.off('update', this.#onUpdate)
    this.#swarm.off('ban', this.#askFirewall)
    await this.suspend()
  }

  get #nowMs(): number {
    return this.#context.clock.steadyMs()
  }

  get #isOnline(): boolean {
    return this.#state === 'active' && !this.#swarm.destroyed && !this.#swarm.suspended
  }

  #room(): Room {
    const gossiping = new Set(this.#events.gossiping().map(toHex))
    return this.#share.room(
      (name, dialledMs) => this.#nowMs < dialledMs + dialMs || gossiping.has(name)
    )
  }

  /** Dials and announces as far as the share allows. */
  #review(): void {
    if (this.#state !== 'active') return
    this.#timers.once('review', reviewEveryMs, () => this.#review())
    if (!this.#isOnline) return
    while (!this.#share.isAlive(this.#sourceSearch?.dialled ?? ''))
      if (!this.#dialNext(this.#sourceSearch)) break
    let room = this.#room()
    while (room.needsPeers && room.mayDial && this.#dialNext(this.#peerSearch)) room = this.#room()
    if (!this.#admitsStrangers) room = { ...room, mayAnnounce: false, mayOffer: false }
    const tree = room.mayOffer ? (this.#options.offeredTree?.() ?? null) : null
    const topics = this.#subscriptions.filter(({ announces }) => announces && room.mayAnnounce)
    if (tree !== null)
      topics.push({ topic: sourceTopic(this.#options.network, tree), announces: true })
    this.#topics.update(topics, this.#onError)
    if (topics.length > 0) this.#attractsUntilMs = this.#nowMs + reviewEveryMs + dialMs
    if (!room.needsPeers) return
    const delayMs = backoffMs(this.#lookups, lookupBackoff)
    this.#timers.once('lookup', delayMs, () => this.#findPeers())
  }

  /** False if the search has no key left. */
  #dialNext(search: Search | null): boolean {
    const key = search !== null && this.#nowMs < search.untilMs ? search.keys.shift() : undefined
    if (search === null || key === undefined) return false
    if (this.#share.dial(key, this.#nowMs)) search.dialled = toHex(key)
    return true
  }

  #findPeers(): void {
    this.#timers.cancel('lookup')
    this.#askFirewall()
    const { needsPeers, mayDial } = this.#room()
    this.#lookups = needsPeers ? this.#lookups + 1 : 0
    if (needsPeers && mayDial)
      this.#peerSearch = this.#lookUp(this.#subscriptions.map(({ topic }) => topic))
    // The share is taken by peers that no longer gossip. A seeder closes its connection afterwards.
    else if (needsPeers && this.#events.gossiping().length === 0)
      this.#sourceSearch = this.#lookUp([sourceTopic(this.#options.network, null)])
  }

  /** The search gets its keys as they arrive, one topic after the other. */
  #lookUp(topics: readonly Bytes[]): Search {
    const seen = new Set([toHex(this.key)])
    const search: Search = { keys: [], seen, untilMs: this.#nowMs + dialMs }
    const run = async (): Promise<void> => {
      for (const topic of topics) await this.#query(topic, search)
    }
    run().catch((error: unknown) => this.#isOnline && this.#onError(error))
    return search
  }

  async #query(topic: Bytes, search: Search): Promise<void> {
    const query = this.#isOnline ? this.#swarm.dht?.lookup(topic) : undefined
    if (query === undefined) return
    this.#queries.add(query)
    try {
      for await (const { peers } of query) {
        for (const { publicKey } of sampleItems(this.#context.random, peers, peers.length))
          addKey(search, publicKey)
        search.untilMs = this.#nowMs + dialMs
        this.#peersSeen = Math.max(this.#peersSeen, search.seen.size)
        this.#onUpdate()
      }
    } finally {
      this.#queries.delete(query)
    }
  }

  #announce(topic: Bytes): Discovery {
    const discovery = this.#swarm.join(topic, { server: true, client: !this.#share.canDial })
    // A wrapper that an app wrote for an earlier version may lack this method.
    const flushed = (discovery as Partial<Discovery>).flushed?.() ?? Promise.resolve()
    if (this.#lookups === 0) void flushed.then(() => this.#lookups === 0 && this.#findPeers(), noop)
    return {
      refresh: () => discovery.refresh(),
      flushed: () => flushed,
      // Hyperswarm does not withdraw an announcement that it has not finished.
      destroy: async () => {
        if (this.#state === 'active') await flushed.catch(noop)
        await discovery.destroy()
      }
    }
  }
}

function addKey({ keys, seen }: Search, key: Bytes): void {
  if (seen.size < seen.add(toHex(key)).size) keys.push(copy(key))
}
