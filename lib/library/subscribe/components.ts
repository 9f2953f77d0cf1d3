/** Opens a subscription's components from its options. */
import { dirname } from 'node:path'
import type { Facts } from '../../core/base/errors.ts'
import type { Closable } from '../../core/base/resource.ts'
import { OwnEvidenceLog } from '../../core/authority/own-evidence-log.ts'
import { realClock } from '../../host/system/clock.ts'
import { realDisk } from '../../host/system/disk.ts'
import { realRandom } from '../../host/system/random.ts'
import { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { Participant } from '../../net/replica/participant.ts'
import { trackAuthority } from '../../net/replica/replication.ts'
import { SearchTrigger } from '../../net/replica/search-trigger.ts'
import type { RolloutMemory } from '../../core/rollout/decide/memory.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { SubscriptionStateFile } from './state-file.ts'
import type { Clock, Random, Disk, Log } from '../../core/base/ports.ts'
import { Authority } from '../../core/authority/authority.ts'
import { Pool } from '../../core/evidence/pool.ts'
import { ReleaseStore } from '../../net/feed/release-store.ts'
import { parseHostPort } from '../../net/gossip/discovery/peer-address.ts'
import type { GossipOptions } from '../../net/gossip/options.ts'
import { describeRunningRelease } from '../../net/gossip/versions/running-release.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { openIdentity, type Identity } from '../../net/replica/identity.ts'
import { openPeerCache } from '../../net/replica/peer-cache.ts'
import { createNetwork } from '../../net/replica/network.ts'
import type { SubscribeOptions } from './subscribe-types.ts'
import { addressesInInvite, inviteDefaults } from '../../net/replica/invite-addresses.ts'
import type { CipherLookup } from '../../core/trust/private/core-cipher.ts'

/** Injected I/O. */
export interface SubscriptionIo {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly log: Log
}

export function createIo({ log }: SubscribeOptions): SubscriptionIo {
  const forward = (event: string, facts?: Facts): void => log?.(event, facts)
  return { clock: realClock(), random: realRandom(), disk: realDisk(), log: forward }
}

/** Components that exist once the subscription is open. */
export interface Components {
  readonly identity: Identity
  readonly memory: SubscriptionStateFile
  readonly authority: Authority
  readonly pool: Pool
  readonly store: ReleaseStore
  readonly gossip: GossipNetwork
  readonly participant: Participant
  readonly search: SearchTrigger
}

/** `own` registers a component for closing. The network is not joined yet. */
export async function openComponents(
  io: SubscriptionIo,
  options: SubscribeOptions,
  own: <T extends Closable>(child: T) => T
): Promise<Components> {
  const { clock, random, disk, log } = io
  const { folder, network, running, invite, slot } = options
  // The parent may also hold fetched releases, which other users must be able to reach.
  await disk.makeFolder(dirname(folder), 0o777)
  for (const name of ['', '/trusted', '/pending']) await disk.makeFolder(folder + name, 0o700)
  const identity = await openIdentity({ disk, random, nowMs: clock.wallMs() }, folder, {
    format: 'raw',
    invite,
    slot
  })
  const memory = own(await SubscriptionStateFile.open(disk, log, folder))
  if (running !== undefined && memory.value.running === null) memory.set({ running })
  const nowMs = (): number => clock.wallMs()
  const authority = await Authority.open(disk, log, { folder, join: parseJoin(network), nowMs })
  const pool = new Pool(authority.trustState, {
    channel: options.channel ?? 'stable',
    own: identity.pair.key
  })
  own(trackAuthority(pool, authority))
  const evidence = own(await openEvidence(io, folder, pool, memory))
  const store = own(createSubscriptionStore(io, options, { authority, identity }))
  await store.ready()
  const replica = { authority, pool, identity, running: () => memory.value.running }
  const gossip = own(await createSubscriptionNetwork(io, withInviteAddresses(options), replica))
  const { pair } = identity
  const ownEvidence = await OwnEvidenceLog.open(disk, `${folder}/said`, {
    network: authority.trustState.network,
    pair
  })
  const persist = async (rollout: RolloutMemory): Promise<void> => {
    memory.set({ rollout })
    await Promise.all([evidence.write(), memory.flush()])
  }
  const participant = new Participant({
    authority,
    pool,
    ownEvidence,
    gossip,
    nodeKey: pair.key,
    persist
  })
  own(participant).republish()
  const search = new SearchTrigger(pool, gossip)
  return { identity, memory, authority, pool, store, gossip, participant, search }
}

/** Runs before any peer connects, so that a brake keeps its original receipt time. */
async function openEvidence(
  io: SubscriptionIo,
  folder: string,
  pool: Pool,
  memory: SubscriptionStateFile
): Promise<EvidenceStore> {
  const { clock, disk, log } = io
  const nowMs = clock.wallMs()
  const path = `${folder}/evidence`
  const evidence = await EvidenceStore.open(disk, log, { path, pool, nowMs })
  pool.restore(memory.value.kept, nowMs)
  if (await evidence.write()) memory.set({ kept: [] })
  return evidence
}

/** Uses the app's corestore, or creates one in `folder`. */
function createSubscriptionStore(
  { clock, random, disk, log }: SubscriptionIo,
  { folder, store }: SubscribeOptions,
  { authority, identity }: Pick<Components, 'authority' | 'identity'>
): ReleaseStore {
  const cipherOf: CipherLookup = async (core) =>
    identity.keyring.cipherOf(authority.trustState, core)
  const shared = store === undefined ? {} : { corestore: store }
  const options = { disk, folder: `${folder}/store`, cache: true, cipherOf, ...shared }
  return new ReleaseStore(clock, random, log, options)
}

interface ReplicaState {
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: Identity
  /** The z32 id of the release that the app reports running. */
  readonly running: () => string | null
}

/** Uses the app's hyperswarm, or creates one. The result is not yet open. */
async function createSubscriptionNetwork(
  io: SubscriptionIo,
  { folder, channel = 'stable', bootstrap, peers, host, port, swarm }: SubscribeOptions,
  { authority, pool, identity, running }: ReplicaState
): Promise<GossipNetwork> {
  const state = { authority, pool, identity, channel }
  const hasNoDht = bootstrap?.length === 0 && swarm === undefined
  return createNetwork(io, state, {
    keyPair: null,
    port: port ?? null,
    host: host ?? null,
    peers: peers ?? [],
    bootstrap: parseBootstrap(bootstrap),
    rendezvous: false,
    ...(hasNoDht && { passive: await openPeerCache(io.disk, io.log, `${folder}/peers`) }),
    running: () => describeRunningRelease(authority.trustState, running()),
    ...(swarm === undefined ? {} : { swarm })
  })
}

/** Adds the invite's peers, and its DHT unless the app has chosen one. */
function withInviteAddresses(options: SubscribeOptions): SubscribeOptions {
  const addresses = addressesInInvite(options.invite ?? '')
  if (addresses === null) return options
  const { peers, bootstrap, host } = inviteDefaults(addresses)
  const merged = { ...options, peers: [...new Set([...(options.peers ?? []), ...peers])] }
  if (bootstrap === null || options.bootstrap !== undefined) return merged
  return { ...(host !== null && options.peers === undefined && { host }), ...merged, bootstrap }
}

/** An empty list disables the DHT, leaving only the configured peers. */
function parseBootstrap(bootstrap: readonly string[] | undefined): GossipOptions['bootstrap'] {
  if (bootstrap === undefined) return 'public'
  return bootstrap.length === 0 ? 'none' : bootstrap.map(parseHostPort)
}
