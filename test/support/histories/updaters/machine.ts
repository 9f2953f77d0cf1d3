/** One process of an installation: the real updater and its node, on a simulated machine. */
import type { Authority } from '../../../../lib/core/authority/authority.ts'
import { concat, fromText, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { OtaError } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import type { Clock, Disk, Random } from '../../../../lib/core/base/ports.ts'
import { PPM } from '../../../../lib/core/base/units.ts'
import type { Pool } from '../../../../lib/core/evidence/pool.ts'
import { authorityDigest } from '../../../../lib/core/trust/queries/state-digest.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import type { FileLock } from '../../../../lib/host/system/file-lock.ts'
import type { SubscriptionIo } from '../../../../lib/library/subscribe/components.ts'
import type { ExitListener, ProcessEnd, UpdaterIo } from '../../../../lib/library/updater/io.ts'
import { Session } from '../../../../lib/library/updater/session.ts'
import type { UpdaterOptions } from '../../../../lib/library/updater/types.ts'
import { VersionStore } from '../../../../lib/library/updater/version-store.ts'
import type { ReleaseStore } from '../../../../lib/net/feed/release-store.ts'
import type { GossipNetwork } from '../../../../lib/net/gossip/gossip-network.ts'
import type { MemoryDisk } from '../../core/memory-disk.ts'
import type { Hub } from './hub.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'
import { findSuspenders } from '../../../../lib/core/rollout/progress/suspenders.ts'

const never = new Promise<never>(noop)
const changes = new Set(['writeDurable', 'create', 'makeFolder', 'rename', 'remove', 'chmod'])

/** What outlasts a process. */
export interface Machine {
  readonly hub: Hub
  readonly disk: MemoryDisk
  readonly random: Random
  isOnline: boolean
  isFull: boolean
  bootedMs?: number
  /** Counts the connections, sync rounds and downloads of all processes. */
  traffic?: number
}

/** What the processes of a machine share besides its disk. */
interface Kernel {
  readonly locks: Set<{ readonly path: string; readonly holder: object }>
  /** The files that root has written, which the user cannot read. */
  readonly rootsFiles: Set<string>
  processes: number
}

const kernels = new WeakMap<Machine, Kernel>()

export class SimulatedProcess {
  readonly io: UpdaterIo
  readonly subscriptionIo: SubscriptionIo
  readonly store: SimulatedStore
  /** Resolves when the process is killed. */
  readonly killed: Promise<void>
  /** The options of the detached checks that it has started. */
  readonly detached: UpdaterOptions[] = []
  isAlive = true
  hasGoneOnline = false
  /** It is killed instead of making this many further changes to its disk. */
  changesLeft = Infinity
  readonly #machine: Machine
  readonly #kernel: Kernel
  readonly #disk: Disk
  readonly #watchers = new Set<{ readonly listener: () => void; readonly always: boolean }>()
  #onExit: ExitListener = noop
  #onKill: () => void = noop

  constructor(machine: Machine, { isRoot = false } = {}) {
    this.#machine = machine
    this.#kernel = kernels.get(machine) ?? { locks: new Set(), rootsFiles: new Set(), processes: 0 }
    kernels.set(machine, this.#kernel)
    this.killed = new Promise((resolve) => (this.#onKill = resolve))
    const { clock: shared, authority } = machine.hub
    const clock: Clock = {
      wallMs: () => shared.wallMs(),
      steadyMs: () => shared.steadyMs(),
      after: (delayMs, fn) =>
        delayMs === Infinity ? noop : shared.after(delayMs, () => this.isAlive && fn())
    }
    const disk = (this.#disk = this.#guardedDisk(isRoot))
    this.store = new SimulatedStore(disk, toZ32(authority.trustState.network), this.#kernel)
    this.store.owner = {
      require() {
        if (isRoot) throw new OtaError('NO_PERMISSION', "the folder is another user's")
      },
      explain: (error) => error
    }
    const { hub, random } = machine
    const node = {
      clock,
      disk,
      random,
      log: noop,
      network: this.#network,
      ...(hub.isShared && { shared: hub })
    }
    this.subscriptionIo = node
    this.io = {
      clock,
      idleClock: clock,
      processName: `p${this.#kernel.processes++}x`,
      atExit: this.#atExit(),
      onExit: (_, listener) => (this.#onExit = listener),
      onInterrupt: (listener, always) => {
        const watcher = { listener, always }
        this.#watchers.add(watcher)
        return () => void this.#watchers.delete(watcher)
      },
      bootedMs: () => machine.bootedMs ?? 0,
      link: async () => {},
      openSession: (deps) => {
        this.hasGoneOnline = true
        return Session.open(deps, node)
      },
      updateDetached: (options) => void this.detached.push(options),
      relaunch: async () => this.exit('ok')
    }
  }

  exit(end: ProcessEnd, exitCode?: number): void {
    if (this.isAlive) this.#onExit(end, exitCode)
    this.kill()
  }

  /** Sends a signal to stop. An app that handles it exits with `end`. */
  signal(end?: ProcessEnd): void {
    for (const { listener, always } of Array.from(this.#watchers))
      if (always || end !== undefined) listener()
    if (end === undefined) this.kill()
    else this.exit(end)
  }

  kill(): void {
    this.isAlive = false
    this.store.releaseAll()
    this.#onKill()
  }

  /** The calls of a dead process never return. */
  #guardedDisk(isRoot: boolean): Disk {
    const machine = this.#machine
    const { rootsFiles } = this.#kernel
    return new Proxy(machine.disk, {
      get: (disk, name: keyof Disk) => {
        const method = disk[name as 'remove']
        if (typeof method !== 'function') return method
        return async (...args: [string]) => {
          if (changes.has(name) && this.changesLeft-- <= 0) this.kill()
          if (!this.isAlive) return await never
          if (name === 'writeDurable' && isRoot) rootsFiles.add(args[0])
          if (name === 'read' && !isRoot && rootsFiles.has(args[0]))
            throw new OtaError('NO_PERMISSION', 'the file belongs to root')
          // A shared pool has these records already.
          if (name === 'read' && machine.hub.isShared && args[0].endsWith('/evidence')) return null
          if (machine.isFull && (name === 'writeDurable' || name === 'create'))
            throw new OtaError('NO_SPACE', 'the disk is full')
          return await method.apply(disk, args)
        }
      }
    })
  }

  /** The memory disk has made a change by the time that its method returns. */
  #atExit(): UpdaterIo['atExit'] {
    const machine = this.#machine
    const { disk } = machine
    const mayWrite = (): boolean => this.isAlive && !machine.isFull
    return {
      list: (path) => disk.files().flatMap((file) => file.split(`${path}/`)[1] ?? []),
      rename: (from, to) => void (this.isAlive && disk.rename(from, to)),
      write: (path, text) => mayWrite() && Boolean(disk.writeDurable(path, fromText(text))),
      append: (path, text) => void (mayWrite() && disk.append(path, fromText(text)))
    }
  }

  readonly #network: NonNullable<SubscriptionIo['network']> = (replica) => {
    const machine = this.#machine
    const isConnected = (): boolean => this.isAlive && machine.isOnline && machine.hub.isOnline
    const countTraffic = (): void => void (machine.traffic = (machine.traffic ?? 0) + 1)
    countTraffic()
    const store = {
      ready: noop,
      close: noop,
      openFeeds: noop,
      onBlock: () => noop,
      drop: noop,
      rebuild: async () => {},
      fetchTree: async ({ treeDigest }: Artifact, { into }: { readonly into: string }) => {
        if (!isConnected()) throw new OtaError('NO_PEERS', 'no peer has the release')
        countTraffic()
        await machine.hub.duringDownload()
        await this.#disk.makeFolder(into)
        for (const [name, text] of Object.entries(machine.hub.trees.get(toHex(treeDigest))!))
          await this.#disk.create(`${into}/${name}`, fromText(text), 0o444)
      }
    }
    const gossip = gossipWithHub(machine.hub, replica, isConnected, countTraffic)
    return {
      createStore: () => store as unknown as ReleaseStore,
      createGossip: async () => gossip as unknown as GossipNetwork
    }
  }
}

class SimulatedStore extends VersionStore {
  readonly #locks: Kernel['locks']
  #isKilled = false

  constructor(disk: Disk, network: string, { locks }: Kernel) {
    super(disk, noop, '/simulated/updates', network)
    this.#locks = locks
  }

  override tryLock(path: string, create = true): FileLock | null {
    // A run's file keeps its lock when it gets an ending.
    const file = path.includes('/runs/') ? path.split('.')[0]! : path
    if (this.#isTaken(file)) return null
    if (create && path.includes('/runs/')) this.disk.writeDurable(path, concat([])).catch(noop)
    return this.#take(file)
  }

  override async waitForLock(name: string, shared: boolean): Promise<FileLock> {
    const path = this.path('locks', name)
    if (!shared) while (this.#isTaken(path)) await new Promise(setImmediate)
    return this.#take(path)
  }

  releaseAll(): void {
    this.#isKilled = true
    for (const lock of this.#locks) if (lock.holder === this) this.#locks.delete(lock)
  }

  #isTaken(path: string): boolean {
    return [...this.#locks].some((lock) => lock.path === path)
  }

  #take(path: string): FileLock {
    const lock = { path, holder: this }
    // Background work that was under way at the kill may still ask for one.
    if (!this.#isKilled) this.#locks.add(lock)
    return { close: () => void this.#locks.delete(lock) }
  }
}

interface Replica {
  readonly authority: Authority
  readonly pool: Pool
  readonly identity: { readonly membership: Bytes | null }
}

/** Statements arrive when the process connects, and evidence only with a sync round. */
function gossipWithHub(
  hub: Hub,
  { authority, pool, identity }: Replica,
  isUp: () => boolean,
  onRound: () => void
) {
  let syncedMs = -Infinity
  const copy = (from: Pool, to: Pool): void => {
    const held = new Set(to.sets().flatMap(({ members }) => members.map(({ id }) => toHex(id))))
    for (const { id, wire } of from.sets().flatMap(({ members }) => members))
      if (!held.has(toHex(id))) to.offer(wire, hub.clock.wallMs())
  }
  const peer = { key: Uint8Array.of(1), ready: true, verdict: 'none', trustVersion: 1 }
  return {
    async ready() {
      for (let round = 0; round < 2 && isUp() && authority !== hub.authority; round++) {
        const offered = hub.authority.list(authority.trustState.trust?.body.version)
        for (const id of authority.wants(offered))
          await authority.intake(hub.authority.read(id)!, 'peer')
      }
      if (identity.membership !== null) pool.offer(identity.membership, hub.clock.wallMs())
    },
    startSyncRound() {
      if (!isUp()) return
      onRound()
      if (pool !== hub.pool) {
        copy(hub.pool, pool)
        copy(pool, hub.pool)
      }
      syncedMs = hub.clock.steadyMs()
    },
    publish(wire: Bytes) {
      const verdict = pool.offer(wire, hub.clock.wallMs())
      for (const listener of hub.listeners) listener()
      return verdict
    },
    settled: (sinceMs: number) => syncedMs > -Infinity && syncedMs >= sinceMs,
    peers: () => (isUp() ? [{ ...peer, digest: authorityDigest(hub.authority.trustState) }] : []),
    coverage: () => PPM,
    clockSkewMs: () => null,
    onChange(listener: () => void) {
      if (hub.pushesReports) hub.listeners.add(listener)
      return () => hub.listeners.delete(listener)
    },
    onStream: () => noop,
    search: noop,
    whyNoPeers: () => null,
    close: noop,
    names: { report: noop },
    failures: { serve: noop },
    status: {
      refresh: noop,
      flush: async () => false,
      table: {
        countFollowers: () => 0,
        suspendersOf: (id: Bytes, isForFollower?: boolean) =>
          findSuspenders(hub.statuses, id, isForFollower)
      }
    }
  }
}
