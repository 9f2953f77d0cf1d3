/**
 * Opens and connects the parts of a subscription: its keys, state file, signed statements (`authority`),
 * other nodes' reports (`pool`), release store, gossip, and the `participant` that makes rollout decisions.
 */

import { dirname } from 'node:path'
import type { Facts } from '../../core/base/errors.ts'
import { OwnEvidenceLog } from '../../core/authority/own-evidence-log.ts'
import { inlineTreeWorker, type TreeWorker } from '../../core/artifact/tree-worker.ts'
import { unpackPatch } from '../../core/artifact/unpack-patch.ts'
import { unpackTree } from '../../core/artifact/unpack.ts'
import { buildFolder } from '../../host/system/batch-disk.ts'
import { blockingDisk } from '../../host/system/blocking-disk.ts'
import { isBare } from '../../host/system/packaged-host.ts'
import { realClock } from '../../host/system/clock.ts'
import { realDisk } from '../../host/system/disk.ts'
import { realRandom } from '../../host/system/random.ts'
import type { EvidenceStore } from '../../net/replica/evidence-store.ts'
import { Participant } from '../../net/replica/participant.ts'
import { SearchTrigger } from '../../net/replica/search-trigger.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { ReleaseFolders, type Seeding } from './release-folders.ts'
import { SubscriptionStateFile } from './state-file.ts'
import type { Clock, Random, Disk, Log } from '../../core/base/ports.ts'
import { Authority } from '../../core/authority/authority.ts'
import { Pool } from '../../core/evidence/pool.ts'
import { ReleaseStore } from '../../net/feed/release-store.ts'
import { parseBootstrap } from '../../net/gossip/discovery/peer-address.ts'
import { describeRunningRelease } from '../../net/gossip/versions/hello.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import { openIdentity, type Identity } from '../../net/replica/identity.ts'
import { createNetwork, openPeerCache } from '../../net/replica/network.ts'
import { addressesInInvite, inviteDefaults } from '../../net/replica/invite-addresses.ts'
import type { SubscribeOptions } from './subscribe-types.ts'
import type { CipherLookup } from '../../core/trust/private/core-cipher.ts'
import { type Own, openReplica } from '../../net/replica/replication.ts'
import type { Bytes } from '../../core/base/bytes.ts'
import { coresOf } from '../../core/records/authority/platforms.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import type { StoreOptions } from '../../net/feed/store-session.ts'

/** Injected I/O. */
export interface SubscriptionIo {
  readonly clock: Clock
  readonly random: Random
  readonly disk: Disk
  readonly log: Log
  /** Unpacks releases, if it is quicker at that than `disk`. */
  readonly work?: TreeWorker
  /** Replaces peers and downloads in a simulation. */
  readonly network?: (replica: Pick<Components, 'authority' | 'pool' | 'identity'>) => {
    createStore: () => ReleaseStore
    createGossip: () => Promise<GossipNetwork>
  }
  /** Lets the nodes of a large simulation share what they would all have verified. */
  readonly shared?: Pick<Components, 'authority' | 'pool'>
}

export function createIo({ log }: SubscribeOptions): SubscriptionIo {
  const forward = (event: string, facts?: Facts): void => log?.(event, facts)
  const io = { clock: realClock(), random: realRandom(), disk: realDisk(), log: forward }
  // Bare lacks some blocking calls, and those of Electron take an archive for a folder.
  return isBare() || 'electron' in process.versions ? io : { ...io, work: blockingTreeWork }
}

/** The thread pool, and a sync for each file, would cost several times more than the work itself. */
const blockingTreeWork: TreeWorker = {
  unpackTree: (job) => buildFolder(job.into, (disk) => unpackTree(disk, job)),
  unpackPatch: (job) => buildFolder(job.into, (disk) => unpackPatch(disk, job)),
  packed: (tree, use) => inlineTreeWorker(blockingDisk()).packed(tree, use)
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
  readonly folders: ReleaseFolders
}

/** `own` registers a component for closing. The network is not joined yet. */
export async function openComponents(
  io: SubscriptionIo,
  options: SubscribeOptions,
  own: Own,
  seeding?: Seeding
): Promise<Components> {
  const { clock, random, disk, log, work = inlineTreeWorker(disk) } = io
  const { folder, network, running, invite, slot } = options
  // The parent may also hold fetched releases, which other users must be able to reach.
  await disk.makeFolder(dirname(folder), 0o777)
  for (const name of ['', '/trusted', '/pending']) await disk.makeFolder(folder + name, 0o700)
  const nowMs = (): number => clock.wallMs()
  const enrolment = { format: 'raw', invite, slot } as const
  const identity = await openIdentity({ disk, random, nowMs: nowMs() }, folder, enrolment)
  const memory = own(await SubscriptionStateFile.open(disk, log, folder))
  if (running !== undefined && memory.value.running === null) memory.set({ running })
  const authority =
    io.shared?.authority ??
    (await Authority.open(disk, log, { folder, join: parseJoin(network), nowMs }))
  const channel = options.channel ?? 'stable'
  const pool =
    io.shared?.pool ?? new Pool(authority.trustState, { channel, own: identity.pair.key })
  const replica = { ...io, authority, pool, identity, channel }
  const cipherOf: CipherLookup = async (core) =>
    identity.keyring.cipherOf(authority.trustState, core)
  const folders = openFolders(io, options, { authority, memory }, seeding)
  const shared = { ...sharedStoreOptions(options, authority), findFolders: folders.find, work }
  const storeOptions = { disk, folder: `${folder}/store`, cache: true, cipherOf, ...shared }
  const runs = () => describeRunningRelease(authority.trustState, memory.value.running)
  const parts = {
    evidencePath: `${folder}/evidence`,
    // Earlier versions stored evidence in the state file. A brake keeps its original receipt time.
    onRestored: async (stored: EvidenceStore) => {
      pool.restore(memory.value.kept, nowMs())
      if (await stored.write()) memory.set({ kept: [] })
    },
    createStore: () => new ReleaseStore(clock, random, log, storeOptions),
    createGossip: async () =>
      createNetwork(replica, {
        ...(await networkSettings(io, options)),
        running: runs,
        servesBytes: seeding?.seeds !== false,
        offeredTree: folders.offeredTree
      }),
    ...io.network?.(replica)
  }
  const { evidence, store, gossip } = await openReplica(replica, parts, own)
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
    ...replica,
    ownEvidence,
    gossip,
    nodeKey: pair.key,
    persist
  })
  own(participant).republish()
  const search = new SearchTrigger(pool, gossip)
  return { identity, memory, authority, pool, store, gossip, participant, search, folders }
}

function openFolders(
  { disk, log }: SubscriptionIo,
  options: SubscribeOptions,
  { authority, memory }: Pick<Components, 'authority' | 'memory'>,
  seeding: Seeding | undefined
): ReleaseFolders {
  return new ReleaseFolders({
    disk,
    log,
    file: `${options.folder}/fetched.json`,
    platform: platformOf(options),
    seeding,
    releases: () => admittedReleases(authority.trustState, options.channel ?? 'stable'),
    running: () => memory.value.running
  })
}

/** Beside an app's own replication, only the cores of this channel and platform are served. */
function sharedStoreOptions(
  options: SubscribeOptions,
  authority: Authority
): Pick<StoreOptions, 'corestore' | 'ownCores'> {
  const { store, swarm, channel = 'stable' } = options
  if (store === undefined && swarm === undefined) return {}
  const ownCores = (): readonly Bytes[] =>
    admittedReleases(authority.trustState, channel)
      .flatMap(({ body }) => selectArtifact(body.artifacts, platformOf(options)).artifact ?? [])
      .flatMap(coresOf)
      .map(({ key }) => key)
  return { ownCores, ...(store !== undefined && { corestore: store }) }
}

export function platformOf({ platform }: SubscribeOptions): string {
  return platform ?? `${process.platform}-${process.arch}`
}

/** Uses the app's hyperswarm, if it has one. An empty `bootstrap` leaves only the given peers. */
async function networkSettings({ disk, log }: SubscriptionIo, options: SubscribeOptions) {
  const { folder, bootstrap: nodes, peers, host, port, swarm } = withInviteAddresses(options)
  const bootstrap = parseBootstrap(nodes === undefined ? 'public' : nodes)
  return {
    keyPair: null,
    port: port ?? null,
    host: host ?? null,
    peers: peers ?? [],
    bootstrap,
    rendezvous: false,
    ...(bootstrap === 'none' &&
      swarm === undefined && { passive: await openPeerCache(disk, log, `${folder}/peers`) }),
    ...(swarm === undefined ? {} : { swarm })
  } as const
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
