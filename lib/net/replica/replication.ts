/** Assembles a replica: its evidence, store and network, and the replication between them. */
import type { Authority } from '../../core/authority/authority.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { inBackground, Resource, type Closable } from '../../core/base/resource.ts'
import type { Clock, Disk, Log } from '../../core/base/ports.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import type { OfferResult } from '../../core/evidence/gossip-interface.ts'
import type { ReleaseStore } from '../feed/release-store.ts'
import type { GossipNetwork } from '../gossip/gossip-network.ts'
import { EvidenceStore } from './evidence-store.ts'
import { authWantMax } from '../../core/records/frames/authority.ts'

/** First byte of a feed block that holds evidence instead of a statement. */
const evidenceByte = 0x01

interface Replica {
  readonly clock: Clock
  readonly authority: Authority
  readonly pool: Pool
}

interface ReplicationDeps extends Replica {
  /** Already open; null to take part in gossip only. */
  readonly store:
    | (Pick<ReleaseStore, 'openFeeds' | 'onBlock' | 'replicate'> &
        Partial<Pick<ReleaseStore, 'readEarlier'>>)
    | null
  /** Null when offline. */
  readonly gossip: Pick<GossipNetwork, 'publish' | 'onStream' | 'onChange' | 'peers'> | null
}

interface ReplicationHooks {
  /** Statements, evidence or peers changed. */
  readonly onChange: () => void
  /** A feed delivered a statement that was not refused, possibly a known one. */
  readonly onFeedStatement?: (feed: Bytes, id: Bytes) => void
  readonly onFeedEvidence?: (offer: OfferResult) => void
  /** The `from` field of log events about a feed's statements. Default: `feed`. */
  readonly sourceName?: (feed: Bytes) => string
  /** Runs a feed update. By default it starts at once, and the next change retries a failure. */
  readonly schedule?: (task: () => Promise<void>) => void
}

/** Registers a component for closing, in reverse order, and returns it. */
export type Own = <T extends Closable>(child: T) => T

interface ReplicaOptions {
  readonly evidencePath: string
  /** Called once the pool has the stored evidence, before any peer can add to it. */
  readonly onRestored?: (evidence: EvidenceStore) => Promise<void>
  readonly createStore: () => ReleaseStore
  readonly createGossip: () => Promise<GossipNetwork>
}

/** Opens the stored evidence and the store, and creates the network. `connectReplica` joins it. */
export async function openReplica(
  { clock, disk, log, authority, pool }: Replica & { readonly disk: Disk; readonly log: Log },
  { evidencePath: path, onRestored, createStore, createGossip }: ReplicaOptions,
  own: Own
): Promise<{ evidence: EvidenceStore; store: ReleaseStore; gossip: GossipNetwork }> {
  own(trackAuthority(pool, authority))
  const evidence = own(await EvidenceStore.open(disk, log, { path, pool, nowMs: clock.wallMs() }))
  await onRestored?.(evidence)
  const store = own(createStore())
  await store.ready()
  return { evidence, store, gossip: own(await createGossip()) }
}

/** Opens the feeds before the network, so that the first peers already replicate them. */
export async function connectReplica(
  deps: ReplicationDeps & { readonly gossip: GossipNetwork | null },
  hooks: ReplicationHooks,
  own: Own
): Promise<void> {
  await own(new Replication(deps, hooks)).ready()
  await deps.gossip?.ready()
}

/** Keeps the pool validating evidence against the authority's current statements. */
export function trackAuthority(pool: Pool, authority: Authority): Closable {
  const hadDigest = (digest: Bytes): boolean => authority.hadDigest(digest)
  pool.setContext({ trustState: authority.trustState, hadDigest })
  return { close: authority.onChange((trustState) => pool.setContext({ trustState })) }
}

/**
 * Replicates the store over peer connections, follows the feeds that the trust lists, and routes
 * their blocks to the authority or the evidence pool.
 */
export class Replication extends Resource {
  readonly #deps: ReplicationDeps
  readonly #hooks: ReplicationHooks

  constructor(deps: ReplicationDeps, hooks: ReplicationHooks) {
    super()
    this.#deps = deps
    this.#hooks = hooks
  }

  protected override async start(): Promise<void> {
    const { authority, store, gossip } = this.#deps
    const { onChange, schedule = runNow } = this.#hooks
    if (gossip !== null) this.own({ close: gossip.onChange(onChange) })
    if (gossip !== null && store !== null) {
      this.own({ close: gossip.onStream((stream, peer) => store.replicate(stream, peer)) })
    }
    if (store !== null) {
      this.own({ close: store.onBlock((feed, _, bytes) => this.#receive(feed, bytes)) })
    }
    const unsubscribe = authority.onChange(() => {
      schedule(() => this.#openFeeds())
      store?.readEarlier?.(() => this.#waitsForSlowPeer())
      onChange()
    })
    this.own({ close: unsubscribe })
    await this.#openFeeds()
  }

  /** Older peers serve a statement every few seconds, but have the whole feeds. */
  #waitsForSlowPeer(): boolean {
    const { authority, gossip } = this.#deps
    return (gossip?.peers() ?? []).some(
      ({ isSlow, offers = [] }) => isSlow === true && authority.wants(offers).length > authWantMax
    )
  }

  async #openFeeds(): Promise<void> {
    const { authority, store } = this.#deps
    if (this.closing === null) await store?.openFeeds(authority.trustState.trust?.body.feeds ?? [])
  }

  /** Whether the block was useful. Duplicates and pruned statements are: an honest feed has them. */
  async #receive(feed: Bytes, bytes: Bytes): Promise<boolean> {
    const { clock, authority, pool, gossip } = this.#deps
    const { onChange, onFeedEvidence, onFeedStatement, sourceName } = this.#hooks
    if (bytes[0] === evidenceByte) {
      const offer = gossip?.publish(bytes) ?? pool.offer(bytes, clock.wallMs())
      onFeedEvidence?.(offer)
      if (offer.answer === 'accepted') onChange()
      return offer.answer === 'accepted' || offer.answer === 'duplicate'
    }
    const verdict = await authority.intake(bytes, sourceName?.(feed) ?? 'feed')
    if (verdict.tag === 'refused') return verdict.isObsolete === true
    onFeedStatement?.(feed, verdict.id)
    return true
  }
}

function runNow(task: () => Promise<void>): void {
  task().catch(inBackground)
}
