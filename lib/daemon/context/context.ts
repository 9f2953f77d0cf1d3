/**
 * Opens a node's home folder: its keys, its signed statements and the migration of its files. Also creates
 * the release store and the gossip network from them, and has helpers that close resources in reverse order.
 */

import { hostname } from 'node:os'
import { join, resolve } from 'node:path'
import type { Authority } from '../../core/authority/authority.ts'
import { alloc, equal, fromText } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Disk, Log, Random } from '../../core/base/ports.ts'
import type { Environment } from '../../core/base/proxy-settings.ts'
import { inBackground, Resource } from '../../core/base/resource.ts'
import { Pool } from '../../core/evidence/pool.ts'
import { migrateHome, overlayDisk } from '../../core/migrations/migrate-home.ts'
import type { InviteFile } from '../../core/records/signer-exchange.ts'
import { hash } from '../../core/trust/hash.ts'
import { checkInvite } from '../../core/trust/invites.ts'
import { parseJoin, type Join } from '../../core/trust/join-string.ts'
import { keyPairFromSeed, type KeyPair } from '../../core/trust/keys.ts'
import { Keyring } from '../../core/trust/private/keyring.ts'
import { joinOfInvite, readInvite } from '../../core/trust/z32-file.ts'
import type { NodeConfig } from '../../host/config/schema.ts'
import { takeLock } from '../../host/deploy/home/lock.ts'
import type { LocalApp } from '../../host/deploy/spec/runspec.ts'
import { realClock } from '../../host/system/clock.ts'
import { realDisk } from '../../host/system/disk.ts'
import { realRandom } from '../../host/system/random.ts'
import { compileLess } from '../../host/system/v8-flags.ts'
import { windowBits } from '../../host/workers/decoder-window.ts'
import { threadedTreeWork, type TreeWorkerOptions } from '../../host/workers/tree-worker.ts'
import { MirrorSet } from '../../net/feed/mirror/mirror-set.ts'
import { ReleaseStore } from '../../net/feed/release-store.ts'
import { parseHostPort } from '../../net/gossip/discovery/peer-address.ts'
import type { GossipNetwork } from '../../net/gossip/gossip-network.ts'
import type { GossipOptions } from '../../net/gossip/options.ts'
import { readHomeNetwork } from '../../net/offline/read-trust-state.ts'
import { BoundedClock } from '../../net/replica/bounded-clock.ts'
import { openKeyPair, type Identity } from '../../net/replica/identity.ts'
import { createNetwork, openPeerCache } from '../../net/replica/network.ts'
import type { Own } from '../../net/replica/replication.ts'
import { saveKeyBackup } from '../identity/key-backup.ts'
import { openHomeIdentity, repairIdentity } from '../identity/open-identity.ts'
import { dialEnvironment } from './dial-environment.ts'
import { openHomeAuthority, openUnrepairedAuthority } from './open-authority.ts'

/** The configuration, identity and trust state that a daemon or seeder starts from. */
export interface DaemonContext {
  readonly home: string
  readonly config: NodeConfig
  readonly clock: BoundedClock
  readonly random: Random
  readonly disk: Disk
  readonly log: Log
  /** The proxy settings and certificate authorities for TCP peers and mirrors. */
  readonly proxyEnv: Environment
  readonly join: Join
  readonly identity: Identity
  readonly authority: Authority
  readonly pool: Pool
  /** Not open yet. */
  readonly mirrors: MirrorSet
}

/**
 * Reads a home's keys and statements. Throws the errors of `resolveNetwork`. An `anonymous` context
 * has a temporary key, so that preparing a machine image creates no identity. The self-update home
 * trusts the certificate authorities of its `mainHome`. `repairsStatements` is false for a home that
 * cannot be written.
 */
export async function openDaemonContext(
  home: string,
  config: NodeConfig,
  log: Log,
  { anonymous = false, mainHome = home, repairsStatements = true } = {}
): Promise<DaemonContext> {
  compileLess()
  const clock = new BoundedClock(realClock())
  const random = realRandom()
  const disk = realDisk()
  await disk.makeFolder(home, 0o711)
  const nowMs = clock.wallMs()
  await repairIdentity(disk, log, home, config)
  const { join: networkJoin, invite } = await resolveNetwork(disk, home, config, nowMs)
  await disk.makeFolder(join(home, 'daemon'), 0o700)
  const enrolment = { invite, slot: config.slot }
  const identity = anonymous
    ? {
        pair: keyPairFromSeed(random.fill(alloc(32))),
        membership: null,
        keyring: new Keyring(null)
      }
    : await openHomeIdentity({ disk, random, nowMs }, home, enrolment)
  const openAuthority = repairsStatements ? openHomeAuthority : openUnrepairedAuthority
  const authority = await openAuthority({ clock, disk, log }, home, networkJoin)
  clock.follow(authority)
  const pool = new Pool(authority.trustState, { channel: config.channel, own: identity.pair.key })
  const ports = { clock, random, disk, log, proxyEnv: dialEnvironment(mainHome, config.swarm) }
  const mirrors = new MirrorSet(ports, { urls: config.mirrors.urls, network: networkJoin.network })
  return { ...ports, home, config, join: networkJoin, identity, authority, pool, mirrors }
}

/** Creates the core store. It is only a cache, and is deleted if it is damaged. */
export function createNodeStore(
  context: DaemonContext,
  { opensLate = false, ...work }: TreeWorkerOptions & { readonly opensLate?: boolean } = {}
): ReleaseStore {
  const { clock, random, disk, log, home, config, identity, mirrors, authority } = context
  const { upload, seeds } = config.limits
  return new ReleaseStore(clock, random, log, {
    disk,
    folder: join(home, 'daemon'),
    cache: true,
    opensLate,
    movable: true,
    mirrors,
    work: threadedTreeWork(disk, work),
    lgwinMax: windowBits(),
    seed: config.swarm.seed,
    ticket: identity.pair.key,
    cipherOf: async (core) => identity.keyring.cipherOf(authority.trustState, core),
    ...(upload === null ? {} : { uploadBytesPerSecond: upload }),
    ...(seeds === null ? {} : { seedBytesMax: seeds })
  })
}

/** Creates the gossip network without opening it. */
export async function createNodeNetwork(
  context: DaemonContext,
  options: Pick<GossipOptions, 'running' | 'retriesPorts' | 'servesBytes' | 'isSeeder'>
): Promise<GossipNetwork> {
  const { random, disk, log, home } = context
  const { swarm, channel } = context.config
  const needsStableKey = swarm.port !== 0 || swarm.tcp !== 0 || swarm.rendezvous || swarm.relay
  const path = join(home, 'daemon', 'keys', 'swarm')
  const passive = await openPeerCache(disk, log, join(home, 'daemon', 'peers'))
  const keyPair = needsStableKey ? await openKeyPair(disk, random, path) : null
  await saveKeyBackup(disk, home).catch(inBackground)
  const replica = { ...context, channel }
  return createNetwork(replica, {
    ...swarm,
    keyPair,
    ...(keyPair === null && { firstPair: lastingSwarmPair(context) }),
    searchesLan: 'known',
    port: swarm.port === 0 ? null : swarm.port,
    tcp: swarm.tcp === 0 ? null : swarm.tcp,
    proxyEnv: context.proxyEnv,
    bootstrap: Array.isArray(swarm.bootstrap)
      ? swarm.bootstrap.map(parseHostPort)
      : swarm.bootstrap,
    passive,
    servesBytes: swarm.seed !== 'off',
    ...options
  })
}

/** It depends on where the home is, so that a copy elsewhere has an address of its own. */
function lastingSwarmPair({ identity, home }: DaemonContext): KeyPair {
  const place = fromText(`upswell/swarm/1 ${hostname()}:${resolve(home)}`)
  return keyPairFromSeed(hash([identity.pair.secret, place]))
}

/** Owns the resources that `open` registers, and closes them in reverse order. */
export class ResourceGroup extends Resource {
  readonly #open: () => Promise<void>

  constructor(open: (own: Own) => Promise<void>) {
    super()
    this.#open = async () => await open((resource) => this.own(resource))
  }

  protected async start(): Promise<void> {
    await this.#open()
  }
}

/** Runs `use`, then closes what it has registered, even after an error. */
export async function withResources<T>(use: (own: Own) => Promise<T>): Promise<T> {
  let result: T | undefined
  const resources = new ResourceGroup(async (own) => void (result = await use(own)))
  await resources.ready()
  await resources.close()
  return result as T
}

/**
 * The network that a home follows, and the invite it enrols with. Throws `CONFIG_INVALID` if there
 * is none or the invite is unusable, and `WRONG_NETWORK` if invite and join string disagree.
 */
async function resolveNetwork(
  disk: Disk,
  home: string,
  config: NodeConfig,
  nowMs: number
): Promise<{ readonly join: Join; readonly invite: InviteFile | null }> {
  const invite = await loadInvite(disk, home, config, nowMs)
  let named = config.network === null ? invite && joinOfInvite(invite) : parseJoin(config.network)
  if (named === null && config.invite !== null) {
    // Once the invite is deleted, the home's stored statements identify the network.
    const network = await readHomeNetwork(disk, home)
    named = network && { network, checkpoint: null }
  }
  if (named === null) {
    throw new OtaError('CONFIG_INVALID', 'no network is configured', {
      hint: 'pass --network JOIN or --invite FILE, or run: ota-node setup INVITE'
    })
  }
  if (invite === null || equal(invite.invite.network, named.network)) return { join: named, invite }
  throw new OtaError('WRONG_NETWORK', 'the invite and the join string are for different networks', {
    hint: 'ask for an invite for this network'
  })
}

/** Returns null if no invite is configured, or if the secret file was deleted after enrolment. */
async function loadInvite(
  disk: Disk,
  home: string,
  config: NodeConfig,
  nowMs: number
): Promise<InviteFile | null> {
  if (config.invite === null) return null
  // A relative path in the configuration is resolved against the home.
  const path = resolve(home, config.invite)
  const isMember = (await disk.stat(join(home, 'daemon', 'keys', 'membership'))) !== null
  if (isMember && (await disk.stat(path)) === null) return null
  try {
    const invite = await readInvite(disk, path)
    if (!isMember) checkInvite(invite, { slot: config.slot, nowMs })
    return invite
  } catch (error) {
    if (!isOtaError(error) || error.code === 'USAGE') throw error
    const hint = error.hint ?? 'ask for the file again: ota-publish invite'
    throw new OtaError('CONFIG_INVALID', error.message, { hint, cause: error })
  }
}

/** The returned disk also has the files that could not be written. Throws `LOCKED`. */
export async function withMigratedHome(
  context: DaemonContext,
  { hooks }: LocalApp
): Promise<DaemonContext> {
  const disk = overlayDisk(context.disk)
  using _ = await takeLock(join(context.home, 'lock'))
  await migrateHome(disk, context.home, { hasBeforeHook: hooks.before !== null })
  return { ...context, disk }
}
