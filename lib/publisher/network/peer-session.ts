import type { NodePoller } from '../fleet/node-poller.ts'
import type { NodeRow } from '../fleet/types.ts'
import type { Authority } from '../../core/authority/authority.ts'
import { DelegatingError, errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import type { Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { inBackground } from '../../core/base/resource.ts'
import { sleep } from '../../core/base/sleep.ts'
import { SECOND } from '../../core/base/units.ts'
import { formatPeer, parsePeer } from '../../net/gossip/discovery/peer-address.ts'
import type { FileLock } from '../../host/system/file-lock.ts'
import { pluralize } from '../../core/base/format-text.ts'
import type { PublisherContext, OperationOptions } from '../context.ts'
import { isLockWanted, requestHomeLock, tryHomeLock } from '../home/home-locks.ts'
import { saveLastNetwork } from '../home/last-network.ts'
import { reloadStatements, type PublisherHome } from '../trust-store.ts'
import { PublisherPeer, type PublisherNetworkOptions } from './publisher-peer.ts'
import { readSeederRecord, writeSeederRecord } from './seeder-record.ts'
import { homeEndpoint, saveReachedPeers, type HomeEndpoint } from './home-address.ts'
import { formatBootstrap } from './settings.ts'
import type { NoPeersCause } from '../../net/gossip/discovery/no-peers.ts'

export interface SessionOptions extends PublisherHome {
  /** Null stays offline. */
  readonly network: PublisherNetworkOptions | null
  /** Limit for trees and patches; unlimited by default. */
  readonly uploadBytesPerSecond?: number
}

/** The work of a seeder each time it gets the store. */
export interface SeedingTask {
  prepare(): Promise<void>
  /** Must stop using the store and resolve once `signal` aborts. */
  run(signal: AbortSignal): Promise<void>
}

const flushMs = 10
const CHECK_MS = 250
/** An observer that has run for a while is a monitor, and holds no store for which others wait. */
const MONITOR = { afterMs: 30 * SECOND, checkMs: SECOND }

/**
 * A command's peer in a home that other commands may be using. Only one of them can have the store
 * or a port open. The home's seeder keeps both while no other command asks for them. Other sessions
 * observe: they gossip with the seeder, and have the home's address only while no other needs it.
 */
export class PeerSession {
  readonly peer: PublisherPeer
  readonly publisher: PublisherContext
  readonly authority: Authority
  readonly network: PublisherNetworkOptions | null
  /** The nodes as last counted. Taking the store from a seeder ends the connections and their reports. */
  countedNodes: readonly NodeRow[] = []
  /** The poll of the nodes that the last sync began. */
  poller: NodePoller | null = null
  readonly #operation: OperationOptions
  readonly #queue = new SerialQueue()
  readonly #closing = new AbortController()
  #monitor: Promise<void> | null = null
  #task: SeedingTask | null = null
  #stopTask: (() => Promise<void>) | null = null
  #seederLock: FileLock | null = null
  #storeLock: FileLock | null = null
  #portLock: FileLock | null = null
  /** The local addresses that an observer dials; null while it is not connected. */
  #observing: string | null = null
  #endpoint: HomeEndpoint | null = null
  #lastCause: NoPeersCause | null = null
  #hasMetPeer = false

  constructor(
    operation: OperationOptions,
    { publisher, authority, network, ...limits }: SessionOptions
  ) {
    const log: Log = (event, facts) =>
      operation.out.detail(facts === undefined ? event : `${event} ${JSON.stringify(facts)}`)
    this.peer = new PublisherPeer(publisher, authority, { ...limits, log })
    this.publisher = publisher
    this.authority = authority
    this.network = network
    this.#operation = operation
  }

  get isSeeder(): boolean {
    return this.#seederLock !== null
  }

  /** Whether the peer is online with the store open. */
  get hasStore(): boolean {
    return this.#storeLock !== null && this.peer.gossip !== null
  }

  /** Why the session has no peer, or had none when it went offline, with the remedy. */
  get whyNoPeers(): string | null {
    const { gossip } = this.peer
    const why = gossip === null ? this.#lastCause : gossip.whyNoPeers()
    return why && `${why.text}; ${why.remedy}`
  }

  /** Goes online. With a task, it becomes the home's seeder as soon as there is no other. */
  async connect(task: SeedingTask | null): Promise<void> {
    this.#task = task
    await this.#update()
    this.#monitor = this.#keepUpdated()
  }

  /** Runs `work` with the store open, pausing another command's seeding if necessary. */
  async withStore<T>(mode: 'online' | 'offline', work: () => Promise<T>): Promise<T> {
    return await this.#queue.run(async () => {
      if (this.#storeLock !== null) return await work()
      try {
        await this.#disconnect()
        this.#storeLock = await requestHomeLock(this.publisher, 'store', this.#operation)
        await this.#openStore(mode === 'online' ? this.network : null)
        return await work()
      } finally {
        await this.#disconnect()
      }
    })
  }

  async close(): Promise<void> {
    this.#closing.abort()
    await this.#monitor
    try {
      await this.#disconnect()
    } finally {
      this.#seederLock?.close()
      await this.peer.close()
    }
  }

  async #keepUpdated(): Promise<void> {
    const { signal } = this.#closing
    let lastError = ''
    const { clock } = this.publisher
    const startedMs = clock.steadyMs()
    for (;;) {
      const isMonitor = this.#task === null && clock.steadyMs() - startedMs >= MONITOR.afterMs
      const checkMs = isMonitor ? MONITOR.checkMs : CHECK_MS
      await sleep(clock, lastError === '' ? checkMs : 2 * SECOND, signal)
      if (signal.aborted || this.#operation.signal.aborted) return
      try {
        await this.#update()
        await this.#rememberNetwork()
        lastError = ''
      } catch (error) {
        const text = errorMessage(error)
        if (text !== lastError && !this.#operation.signal.aborted)
          this.#operation.out.warn(`offline, retrying: ${text}`)
        lastError = text
      }
    }
  }

  async #update(): Promise<void> {
    const { network } = this
    const task = this.#task
    if (network === null) return
    await this.#queue.run(async () => {
      try {
        if (task !== null) this.#seederLock ??= await tryHomeLock(this.publisher, 'seeder')
        if (task !== null && this.isSeeder) await this.#updateSeeder(network, task)
        else await this.#updateObserver(network)
      } catch (error) {
        await this.#disconnect()
        throw error
      }
    })
  }

  async #updateSeeder(network: PublisherNetworkOptions, task: SeedingTask): Promise<void> {
    const { publisher } = this
    const { out, signal } = this.#operation
    const isStarting = this.#monitor === null
    if (!isStarting && (await isLockWanted(publisher, 'store'))) return await this.#disconnect()
    if (this.#storeLock !== null) return
    await this.#disconnect()
    this.#storeLock = isStarting
      ? await requestHomeLock(publisher, 'store', this.#operation)
      : await tryHomeLock(publisher, 'store')
    if (this.#storeLock === null) return
    await this.#openStore(network)
    const bound = parsePeer(this.peer.gossip?.address() ?? '')
    await writeSeederRecord(publisher, {
      ...network,
      address: formatPeer({ ...bound, host: localHost(network) }),
      bootstrap: formatBootstrap(network.bootstrap)
    })
    await task.prepare()
    const stop = new AbortController()
    const running = task.run(stop.signal).catch((error: unknown) => {
      if (!stop.signal.aborted && !signal.aborted) out.warn(errorMessage(error))
    })
    this.#stopTask = async () => {
      stop.abort()
      await running
    }
  }

  async #updateObserver(network: PublisherNetworkOptions): Promise<void> {
    const { publisher } = this
    const endpoint = await this.#homeEndpoint(network)
    const { port, keyPair } = endpoint
    const seeder = await readSeederRecord(publisher)
    const local = seeder === null ? [] : [seeder.address]
    const isSeeders = seeder !== null && seeder.port === network.port
    const isFree = !isSeeders && !(await isLockWanted(publisher, `port-${port}`))
    if (isFree) this.#portLock ??= await tryHomeLock(publisher, `port-${port}`)
    else if (this.#portLock !== null) await this.#disconnect()
    if (this.#portLock === null && !isSeeders)
      local.push(formatPeer({ host: localHost(network), port, key: keyPair.key }))
    if (this.#observing === local.join()) return
    const own = { ...network, peers: [...network.peers, ...local] }
    if (this.#portLock !== null) await this.peer.connect({ network: own, feeds: false, endpoint })
    else await this.peer.connect({ network: { ...own, port: null }, feeds: false })
    this.#observing = local.join()
  }

  async #homeEndpoint({ port }: PublisherNetworkOptions): Promise<HomeEndpoint> {
    return (this.#endpoint ??= await homeEndpoint(this.publisher, port))
  }

  async #openStore(network: PublisherNetworkOptions | null): Promise<void> {
    const { publisher } = this
    const endpoint = network === null ? null : await this.#homeEndpoint(network)
    if (endpoint !== null)
      this.#portLock = await requestHomeLock(publisher, `port-${endpoint.port}`, this.#operation)
    await reloadStatements(publisher, this.authority)
    await this.peer.connect({ network, feeds: true, endpoint })
  }

  async #rememberNetwork(): Promise<void> {
    const { network, peer } = this
    if (this.#hasMetPeer || network === null) return
    if (peer.gossip?.peers().some(({ ready }) => ready) !== true) return
    this.#hasMetPeer = true
    const last = { bootstrap: formatBootstrap(network.bootstrap), host: network.host }
    await saveLastNetwork(this.publisher, last).catch(inBackground)
  }

  /** The home's seeder leaves whenever a command needs the store. Nodes must not take that for a goodbye. */
  async #announcePause(): Promise<void> {
    const returns = this.isSeeder
      ? !this.#closing.signal.aborted
      : this.#storeLock !== null && (await readSeederRecord(this.publisher)) !== null
    if (!returns) return
    this.peer.gossip?.announcePause()
    await sleep(this.publisher.clock, flushMs)
  }

  async #disconnect(): Promise<void> {
    try {
      await this.#stopTask?.()
      await this.#rememberNetwork()
      const connected = this.peer.gossip?.peers() ?? []
      if (this.peer.gossip !== null) this.#lastCause = this.peer.gossip.whyNoPeers()
      if (connected.length > 0) await this.#announcePause()
      await this.peer.disconnect()
      if (connected.length > 0)
        await saveReachedPeers(this.publisher, this.network?.peers ?? [], connected).catch(
          inBackground
        )
    } finally {
      this.#portLock?.close()
      this.#storeLock?.close()
      this.#stopTask = this.#portLock = this.#storeLock = this.#observing = null
    }
  }
}

/** Runs `work` with a session that is not connected yet, and always closes it. */
export async function withSession<T>(
  operation: OperationOptions,
  options: SessionOptions,
  work: (session: PeerSession) => Promise<T>
): Promise<T> {
  const session = new PeerSession(operation, options)
  try {
    await session.peer.ready()
    return await work(session)
  } catch (error) {
    throw withCause(error, session.whyNoPeers)
  } finally {
    await session.close()
  }
}

/** Adds the reason for having no peer to the hint of an error that it has caused. */
function withCause(error: unknown, why: string | null): unknown {
  const lacksPeers = isOtaError(error, 'NO_PEERS') || isOtaError(error, 'NOT_SEEDED')
  if (why === null || !lacksPeers || error instanceof DelegatingError) return error
  const hint = error.hint === null ? why : `${error.hint}. The cause: ${why}`
  return new OtaError(error.code, error.message, { hint, facts: error.facts, cause: error.cause })
}

function localHost({ host }: PublisherNetworkOptions): string {
  return host === null || host === '0.0.0.0' ? '127.0.0.1' : host
}

interface WithPeerOptions extends SessionOptions {
  /** False leaves the store closed, so that the home's seeder need not pause. */
  readonly feeds?: boolean
}

/** Runs `work` with an open publisher peer and always closes it. */
export async function withPeer<T>(
  operation: OperationOptions,
  { feeds = true, ...options }: WithPeerOptions,
  work: (peer: PublisherPeer, session: PeerSession) => Promise<T>
): Promise<T> {
  return await withSession(operation, options, async (session) => {
    if (feeds) return await session.withStore('online', () => work(session.peer, session))
    await session.connect(null)
    return await work(session.peer, session)
  })
}

/** Waits until `isDone` is true. A timeout is not an error. */
export async function syncUntil(
  { out, signal }: OperationOptions,
  { publisher, peer }: { readonly publisher: PublisherContext; readonly peer: PublisherPeer },
  request: { readonly what: string; readonly withinMs: number; readonly isDone: () => boolean }
): Promise<void> {
  const endMs = publisher.clock.steadyMs() + request.withinMs
  while (!request.isDone() && publisher.clock.steadyMs() < endMs) {
    signal.throwIfAborted()
    out.progress(request.what, pluralize(peer.gossip?.peers().length ?? 0, 'peer'))
    await sleep(publisher.clock, SECOND / 4, signal)
  }
}
