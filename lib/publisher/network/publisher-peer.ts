import { shellQuote } from '../../core/base/shell.ts'
import { toHex, equal, alloc, type Bytes } from '../../core/base/bytes.ts'
import { DelegatingError, isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import { Resource, inBackground, type Closable } from '../../core/base/resource.ts'
import type { Authority } from '../../core/authority/authority.ts'
import { carriedReleases } from '../../core/authority/statement-exchange.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { PersistedRecord } from '../../core/evidence/roles/types.ts'
import { MINUTE } from '../../core/base/units.ts'
import { statusRecordsMax } from '../../core/records/frames/status.ts'
import { sleep } from '../../core/base/sleep.ts'
import { Pool } from '../../core/evidence/pool.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import type { HostPort } from '../../net/gossip/discovery/peer-address.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { PublisherContext } from '../context.ts'
import { isSignerInvite } from '../keys/delegate-key.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { feedPairs, listDelegates, listKeys } from '../keys/key-store.ts'
import type { Evidence } from '../../core/records/evidence/types.ts'
import { openEvidenceStore, rememberInService } from '../home/stored-evidence.ts'
import type { EvidenceStore } from '../../net/replica/evidence-store.ts'
import type { Identity } from '../../net/replica/identity.ts'
import { createNetwork, hasStatementsOf, openPeerCache } from '../../net/replica/network.ts'
import { noPeerStore } from '../../net/gossip/discovery/peer-cache.ts'
import { trackAuthority, type Own, connectReplica } from '../../net/replica/replication.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { BoxPair } from '../../core/trust/private/box.ts'
import { wipe } from '../../core/trust/secretbox.ts'
import { writeCensus } from '../members/fleet-size.ts'
import { isUnsynced, markSynced, recoverRestoredHome } from '../home/restored-home.ts'
import { temporaryPorts, type HomeEndpoint } from './home-address.ts'
import { assert } from '../../core/base/assert.ts'
import { publisherCiphers } from '../private/core-keys.ts'

const STOP_SEED = 'this is usually "ota-publish seed": stop it, and restart it afterwards'

/** How this command reaches its network. */
export interface PublisherNetworkOptions {
  /** `HOST:PORT#KEY` or `tcp://HOST:PORT#KEY` each. */
  readonly peers: readonly string[]
  readonly bootstrap: readonly HostPort[] | 'public' | 'none'
  readonly host: string | null
  readonly port: number | null
  /** The TCP port on which the command that has the store accepts peers. */
  readonly tcp?: number
  /** A slot of an invite. A members-only network needs it of a home without a signing key. */
  readonly identity: Identity | null
  /** Whether to dial the nodes that earlier commands met, if there is no DHT. */
  readonly dialsKnownNodes?: boolean
  /** `all` also searches local subnets in which no peer is known, if there is no DHT. */
  readonly searchesLan?: 'known' | 'all'
  /** Whether to fetch the memberships of nodes that have left too. */
  readonly syncsDeparted?: boolean
}

interface Connection {
  /** Null stays offline. */
  readonly network: PublisherNetworkOptions | null
  /** Whether to open the store. */
  readonly feeds: boolean
  /** Set for the one command that has the home's address. */
  readonly endpoint?: HomeEndpoint | null
}

export interface PublisherPeerOptions {
  readonly log: Log
  /** Total limit for trees and patches; unlimited by default. */
  readonly uploadBytesPerSecond?: number
}

/**
 * The publisher's store, feeds and optional gossip connection. It persists and relays brakes,
 * attestations and beacons, but never installs or reports.
 */
export class PublisherPeer extends Resource {
  readonly #publisher: PublisherContext
  readonly #authority: Authority
  readonly #log: Log
  readonly #uploadBytesPerSecond: number
  readonly #connected: Closable[] = []
  readonly #saving = new SerialQueue()
  #saved: readonly PersistedRecord[] | null = null
  #loaded: Bytes = alloc(0)
  readonly pool: Pool
  #network: PublisherNetworkOptions | null = null
  #store: ReleaseStore | null = null
  #gossip: GossipNetwork | null = null
  #evidence: EvidenceStore | null = null
  #reader: BoxPair | null = null
  #knowsNodes = false
  #hasLostFeed = false
  /** From when on the status table has all that the peers have, on the steady clock. */
  #completeMs = Infinity

  constructor(publisher: PublisherContext, authority: Authority, options: PublisherPeerOptions) {
    super()
    this.#publisher = publisher
    this.#authority = authority
    this.#log = options.log
    this.#uploadBytesPerSecond = options.uploadBytesPerSecond ?? Infinity
    this.pool = new Pool(authority.trustState)
  }

  get store(): ReleaseStore {
    assert(this.#store !== null, 'the store is open')
    return this.#store
  }

  /** Null while offline. Each `connect` replaces it. */
  get gossip(): GossipNetwork | null {
    return this.#gossip
  }

  /** Whether the last `append` skipped a feed that the connected peers could not complete. */
  get hasLostFeed(): boolean {
    return this.#hasLostFeed
  }

  /** False if it dials nobody and has no fixed address at which others could dial it. */
  get canHavePeers(): boolean {
    if (this.#network === null) return false
    const { bootstrap, peers, port, tcp, searchesLan } = this.#network
    if (searchesLan === 'all') return true
    const isListening = port !== null || tcp !== undefined
    return bootstrap !== 'none' || peers.length > 0 || isListening || this.#knowsNodes
  }

  /** Whether it was told of a peer to dial. */
  get hasStaticPeers(): boolean {
    return (this.#network?.peers.length ?? 0) > 0
  }

  protected override async start(): Promise<void> {
    await recoverRestoredHome(this.#publisher)
    this.own(trackAuthority(this.pool, this.#authority))
    this.#evidence = this.own(await openEvidenceStore(this.#publisher, this.pool, this.#log))
    this.own({ close: async () => await this.#saveEvidence() })
    this.own({ close: async () => await this.disconnect() })
  }

  /** Replaces the store and the connections. Statements and evidence are kept. */
  async connect({ network, feeds, endpoint = null }: Connection): Promise<void> {
    await this.disconnect()
    this.#network = network
    if (feeds) await this.#startStore()
    const gossip = network && this.#ownConnected(await this.#createGossip(network, endpoint))
    const { clock } = this.#publisher
    const deps = { clock, authority: this.#authority, pool: this.pool, store: this.#store, gossip }
    const onChange = (): void => void this.#saveEvidence().catch(inBackground)
    await connectReplica(deps, { onChange }, this.#ownConnected)
    if (gossip === null) return
    this.#gossip = gossip
    this.#completeMs = clock.steadyMs() + MINUTE
    if (this.#reader !== null) gossip.names.proveReader(this.#reader)
    this.#connected.push({ close: async () => await this.saveCensus() })
    this.#connected.push({ close: async () => await this.rememberNodes(gossip) })
    this.#connected.push({ close: async () => await this.rememberInService(gossip) })
  }

  readonly #ownConnected: Own = (child) => {
    this.#connected.push(child)
    return child
  }

  /** Closes the connections, then the store, even if a step fails. */
  async disconnect(): Promise<void> {
    this.#gossip = this.#store = null
    const last = this.#connected.pop()
    if (last === undefined) return
    try {
      await last.close()
    } finally {
      await this.disconnect()
    }
  }

  async #startStore(): Promise<void> {
    const { clock, random, disk, paths } = this.#publisher
    const options = { disk, folder: paths.store, uploadBytesPerSecond: this.#uploadBytesPerSecond }
    const cipherOf = publisherCiphers(this.#publisher, this.#authority)
    // Commands that only observe do not load hypercore's storage.
    const { ReleaseStore: Store } = await import('../../net/feed/release-store.ts')
    this.#store = new Store(clock, random, this.#log, { ...options, cipherOf })
    await this.#ownConnected(this.#store)
      .ready()
      .catch((cause: unknown) => {
        if (isOtaError(cause, 'INTERNAL')) {
          const hint = `if it is damaged, move ${paths.store}/cores away: peers refill it`
          throw new OtaError('INTERNAL', cause.message, { cause, hint })
        }
        if (!isOtaError(cause, 'LOCKED')) throw cause
        const text = 'another ota-publish command has the core store of this home open'
        throw new DelegatingError('LOCKED', text, { cause, hint: STOP_SEED, forOthers: ['seed'] })
      })
  }

  async #createGossip(
    network: PublisherNetworkOptions,
    endpoint: HomeEndpoint | null
  ): Promise<GossipNetwork> {
    const { clock, random, disk, paths } = this.#publisher
    const { identity, dialsKnownNodes = false, ...connection } = network
    const trust = this.#authority.trustState.trust?.body
    const delegates = await listDelegates(this.#publisher)
    if (trust?.access === 'members' && identity === null && delegates.length === 0)
      throw await noAccessError(this.#publisher)
    const remembers = dialsKnownNodes && network.bootstrap === 'none'
    const passive = remembers
      ? await openPeerCache(disk, this.#log, `${paths.home}/addresses`)
      : noPeerStore
    this.#knowsNodes = passive.saved.length > 0
    const pairs = trust !== undefined && isPrivate(trust) ? await feedPairs(this.#publisher) : []
    for (const { secret } of [...pairs, ...delegates.map(({ pair }) => pair)])
      this.#connected.push({ close: () => wipe(secret) })
    const replica = { clock, random, log: this.#log, authority: this.#authority, pool: this.pool }
    return createNetwork(
      { ...replica, identity, channel: null },
      {
        searchesLan: 'known',
        ...connection,
        tcp: this.#store === null ? null : (network.tcp ?? null),
        passive,
        preferredPort:
          endpoint?.port ?? temporaryPorts.first + Math.floor(random.next() * temporaryPorts.count),
        keyPair: endpoint?.keyPair ?? null,
        feedPairs: pairs,
        delegates,
        isSeeder: this.#store !== null,
        rendezvous: false
      }
    )
  }

  /** Identifies this peer as a signer's in a private network, also after it reconnects. */
  proveReader(pair: BoxPair): void {
    this.#reader = pair
    this.#gossip?.names.proveReader(pair)
  }

  /**
   * Appends a statement to every active local feed that the trust lists, and returns their count.
   * Skips a feed whose local copy may be outdated, since appending would fork it. Gossip,
   * bundles and mirrors still carry the statement.
   */
  async append(statement: Bytes, settleMs: number): Promise<number> {
    const feeds = this.#authority.trustState.trust?.body.feeds ?? []
    const inactive = this.store.feeds().filter(({ state }) => state !== 'reading')
    const pairs = await feedPairs(this.#publisher)
    try {
      const isRestored = await isUnsynced(this.#publisher, 'feeds')
      let appended = 0
      let skipped = 0
      this.#hasLostFeed = false
      for (const pair of pairs) {
        const localFeed = await this.store.ownFeed(pair)
        const isListed = feeds.some((feed) => equal(feed, localFeed.key))
        if (!isListed || inactive.some(({ key }) => equal(key, localFeed.key))) continue
        const answered =
          this.#gossip === null ? 0 : await localFeed.settle({ peers: 2, withinMs: settleMs })
        const isCurrent = await localFeed.isCurrent()
        if ((isRestored && answered === 0) || !isCurrent) {
          this.#hasLostFeed ||= !isCurrent && (this.#gossip?.peers().length ?? 0) > 0
          this.#log('feed-skipped', { feed: toHex(localFeed.key) })
          skipped += 1
          continue
        }
        await localFeed.append(statement)
        appended += 1
      }
      if (isRestored && skipped === 0) await markSynced(this.#publisher, 'feeds')
      return appended
    } finally {
      for (const { secret } of pairs) wipe(secret)
    }
  }

  /** Adds evidence to the pool, persists it and sends it to peers. Returns the pool's result. */
  async publish({ wire }: Evidence): Promise<OfferResult> {
    const offer = this.#offer(wire)
    await this.#saveEvidence()
    return offer
  }

  /** Adopts and relays evidence that other commands have stored, such as an offline brake. */
  async reloadEvidence(): Promise<void> {
    const { disk, paths } = this.#publisher
    const bytes = await disk.read(`${paths.home}/evidence`)
    if (bytes === null || equal(bytes, this.#loaded)) return
    this.#loaded = bytes
    this.#saved = null
    await this.#saveEvidence()
  }

  /** Other commands of the home write the same file, so their records are merged in first. */
  async #saveEvidence(): Promise<void> {
    await this.#saving.run(async () => {
      if (this.pool.durable() === this.#saved) return
      const stored = new Pool(this.#authority.trustState)
      await openEvidenceStore(this.#publisher, stored, this.#log)
      // One-byte records are the pool's own markers.
      for (const { wire } of stored.kept()) if (wire.byteLength > 1) this.#offer(wire)
      const outcomes = stored.durable().slice(stored.kept().length)
      this.pool.restore(outcomes, this.#publisher.clock.wallMs())
      this.#saved = this.pool.durable()
      await this.#evidence?.write()
    })
  }

  #offer(wire: Bytes): OfferResult {
    return this.#gossip?.publish(wire) ?? this.pool.offer(wire, this.#publisher.clock.wallMs())
  }

  /** Whether evidence has been exchanged since then. Nodes that dial in count, unlike on a node. */
  isSettled(sinceSteadyMs: number): boolean {
    return this.#gossip?.settled(sinceSteadyMs, { anyPeer: true }) ?? false
  }

  /** Counts peers with the same statements. */
  countSyncedPeers(): number {
    return (this.#gossip?.peers() ?? []).filter(hasStatementsOf(this.#authority.trustState)).length
  }

  /** Counts peers that have the signatures added to these statements; Infinity if none were added. */
  countSignatureCopies(ids: readonly Bytes[]): number {
    const carried = carriedReleases(this.#authority.trustState)
    const awaited = ids.filter((id) => carried.some((other) => equal(id, other)))
    return awaited.length === 0 ? Infinity : (this.#gossip?.pollCopies(awaited) ?? 0)
  }

  /** Estimates the fleet size from the census. */
  census(): number {
    return Math.round(this.pool.census(this.#publisher.clock.wallMs()).nodes)
  }

  /** Those of nodes, without the signers' own. */
  memberships(): readonly { readonly wire: Bytes }[] {
    const all = this.pool.sets().find(({ ref }) => ref.type === 0)?.members ?? []
    return all.filter(({ wire }) => !isSignerInvite(decodeMembership(wire).invite))
  }

  /** Call once the nodes have answered a poll. Without one, their statuses arrive within a minute. */
  markStatusesComplete(): void {
    this.#completeMs = -Infinity
  }

  /** Adds the nodes that peers have told of to those that this home remembers. */
  async rememberNodes(gossip = this.#gossip): Promise<void> {
    if (gossip === null) return
    const { status, names } = gossip
    const memberships = this.memberships()
    if (status.table.size === 0 && memberships.length === 0) return
    const { rememberNodes } = await import('../members/known-nodes.ts')
    const isComplete =
      this.#publisher.clock.steadyMs() >= this.#completeMs &&
      status.table.size < statusRecordsMax &&
      gossip.peers().some(({ ready }) => ready)
    const seen = { statuses: names.list(), memberships, isComplete }
    await rememberNodes(this.#publisher, seen, this.#authority.trustState)
  }

  /** Notes the releases in service for the next draft, once the evidence of peers has arrived. */
  async rememberInService(gossip = this.#gossip): Promise<void> {
    if (gossip?.settled(0, { anyPeer: true }) === true)
      await rememberInService(this.#publisher, this.#authority.trustState, this.pool)
  }

  /** Saves a non-zero census for `propose`. */
  async saveCensus(): Promise<void> {
    const nodes = this.census()
    if (nodes > 0) await writeCensus(this.#publisher, nodes)
    await this.rememberInService()
  }
}

async function noAccessError(publisher: PublisherContext): Promise<OtaError> {
  const [key] = await listKeys(publisher)
  return new OtaError('USAGE', 'this network accepts connections from members and signers only', {
    hint:
      key === undefined
        ? 'this home has no signing key, so pass an invite once with --invite FILE'
        : `open the key once, so that this home can prove it: ota-publish keys card --label ${shellQuote(key.label)}`
  })
}

/** Polls `done` twice a second. Throws the error from `late` after `withinMs`. */
export async function waitUntil(
  publisher: PublisherContext,
  done: () => boolean,
  options: {
    readonly withinMs: number
    readonly signal: AbortSignal
    readonly late: () => OtaError
  }
): Promise<void> {
  const endMs = publisher.clock.steadyMs() + options.withinMs
  while (!done()) {
    options.signal.throwIfAborted()
    if (publisher.clock.steadyMs() >= endMs) throw options.late()
    await sleep(publisher.clock, 500, options.signal)
  }
}
