import pLimit from 'p-limit'
import { equal, toHex, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { openCoresMax } from '../base/limits.ts'
import type { Clock, Dice, Disk, Log } from '../base/ports.ts'
import type { Pack } from '../artifact/pack.ts'
import type { TreeWork } from '../artifact/work.ts'
import { KeyedMutex } from '../base/queue.ts'
import type { Artifact, CoreRef } from '../records/authority/release.ts'
import { storedBlocks } from './bundle/stored.ts'
import { buildCore, clearHalfBuilt, type BuildTools } from './build.ts'
import type { Cores } from './cores.ts'
import { atDoor } from './failure.ts'
import type { Fetch } from './fetch.ts'
import { Fetches, type FetchCoreOptions } from './fetches.ts'
import type { Mirrors } from './mirror/mirrors.ts'
import { Presence } from './presence.ts'
import { Gauge } from './progress.ts'
import { makesWhole, type Seed } from './seeding.ts'
import { checkRoom, Space } from './space.ts'
import { Ways, type Failures, type LocalTree } from './ways/ways.ts'

export interface FetchTreeOptions extends FetchCoreOptions {
  /** A folder that does not exist yet; it holds the tree, or nothing after an error. */
  readonly into: string
  /** Local trees that patches may start from; their contents and chunks are not fetched. */
  readonly bases?: readonly LocalTree[]
  /** Other local folders whose contents and chunks need not be fetched. */
  readonly reuse?: readonly string[]
  /** Other releases of the same platform, through which a chain of patches may lead. */
  readonly others?: readonly Artifact[]
  /** Largest decoder window this machine grants, in bits; as the store was told unless told. */
  readonly lgwinMax?: number
}

/** What came of making a tree core whole from files. */
export type Rebuilt = 'whole' | 'rebuilt' | 'differs' | 'sparse'

interface Seeding {
  readonly seed: Seed
  readonly ticket: Bytes | null
  readonly bytesMax: number
}

export interface TreePorts {
  readonly mirrors?: Mirrors | undefined
  readonly clock: Clock
  readonly dice: Dice
  readonly log: Log
  readonly disk: Disk
  readonly work: TreeWork
  readonly lgwinMax: number
}

/**
 * The static cores of one store: built, fetched, rebuilt from files, dropped.
 */
export class TreeCores {
  readonly #ports: TreePorts
  readonly #cores: Cores
  readonly #build: BuildTools
  readonly #streams: () => readonly object[]
  readonly #folder: string
  readonly #seeding: Seeding
  readonly #presence: Presence
  readonly #fetches: Fetches
  /** Ways that gave wrong bytes, by tree core; forgotten with the release. */
  readonly #failures = new Map<string, Failures>()
  readonly #mutex = new KeyedMutex()
  readonly #limit = pLimit(openCoresMax)

  constructor(
    ports: TreePorts,
    cores: Cores,
    options: {
      folder: string
      seeding: Seeding
      journal: string
      streams: () => readonly object[]
      dataOf: (stream: object) => object | null
      stallMs: number
    }
  ) {
    this.#ports = ports
    this.#cores = cores
    this.#build = { cores, dice: ports.dice, disk: ports.disk, journal: options.journal }
    this.#folder = options.folder
    this.#seeding = options.seeding
    const { streams, dataOf, stallMs } = options
    const { clock, dice, log, mirrors } = ports
    this.#streams = streams
    this.#presence = new Presence({ clock, cores, streams })
    const given = { clock, dice, log, cores, mirrors, streams, dataOf, stallMs }
    this.#fetches = new Fetches(given)
  }

  async open(): Promise<void> {
    await atDoor('clear a half-built core', async () => await clearHalfBuilt(this.#build))
  }

  async close(): Promise<void> {
    await this.#presence.close()
  }

  /** Ends every fetch with `error`, and waits until nothing is under way. */
  async stop(error: OtaError): Promise<void> {
    this.#fetches.stop(error)
    await this.#mutex.idle()
  }

  async isWhole(ref: CoreRef): Promise<boolean> {
    return await atDoor('look at a core', async () => {
      return await this.#cores.isWhole(ref.key, ref.blocks)
    })
  }

  async build(pack: Pick<Pack, 'core' | 'blocks'>): Promise<void> {
    await this.#mutex.run(toHex(pack.core.key), async () => await this.#makeWhole(pack))
  }

  async fetch(artifact: Artifact, options: FetchTreeOptions): Promise<void> {
    const { tree, patch } = artifact
    const deed = async (): Promise<void> => await this.#fetchNow(artifact, options)
    const alone = async (): Promise<void> =>
      patch === null ? await deed() : await this.#mutex.run(toHex(patch.key), deed)
    await unlessEnded(options.signal, async () => {
      await this.#limit(async () => await this.#mutex.run(toHex(tree.key), alone))
    })
  }

  /** Fetches a whole core as it is, and shows it. */
  async fetchCore(ref: CoreRef, options: FetchCoreOptions): Promise<void> {
    await unlessEnded(options.signal, async () => await this.#coreNow(ref, options))
  }

  async #coreNow(ref: CoreRef, options: FetchCoreOptions): Promise<void> {
    await this.#limit(async () => {
      await this.#mutex.run(toHex(ref.key), async () => {
        if (await this.isWhole(ref)) return
        await checkRoom(this.#ports.disk, this.#folder, ref.bytes)
        const gauge = new Gauge(this.#ports.clock, options.onProgress)
        const opening = this.#fetches.open(ref, gauge, options)
        let route: string | null = null
        try {
          const fetch = await opening
          gauge.onto('core', fetch)
          const all = Array.from({ length: ref.blocks }, (_, index) => index)
          await fetch.ask(all, ref.bytes / ref.blocks)
          for (const index of all) await fetch.here(index)
          route = 'core'
        } finally {
          await this.#endFetch(ref, opening, route)
        }
      })
    })
  }

  async rebuild(artifact: Artifact, folder: string): Promise<Rebuilt> {
    return await this.#mutex.run(toHex(artifact.tree.key), async () => {
      if (await this.isWhole(artifact.tree)) return 'whole'
      if (!(await this.#carries(artifact.tree))) return 'sparse'
      const { platform, bytes } = artifact
      return await this.#ports.work.packed({ folder, platform, bytes }, async (pack) => {
        return await this.#fromPack(artifact, folder, pack)
      })
    })
  }

  async #fromPack(artifact: Artifact, folder: string, pack: Pack): Promise<Rebuilt> {
    if (!equal(pack.treeDigest, artifact.treeDigest)) {
      const text = `"${folder}" is not the signed tree: nothing is built from it`
      throw new OtaError('HASH_MISMATCH', text, { facts: { folder } })
    }
    if (!equal(pack.core.key, artifact.tree.key)) {
      this.#ports.log('REBUILD_DIFFERS', { core: toHex(artifact.tree.key), folder })
      return 'differs'
    }
    await this.#makeWhole(pack)
    return 'rebuilt'
  }

  /** The blocks of a core that is whole here; `INCOMPLETE` where one is missing. */
  blocks(ref: CoreRef): AsyncIterable<Bytes> {
    return storedBlocks(this.#cores, ref)
  }

  /** Peers, each once, that hold the core whole; the first call starts to look. */
  holders(ref: Pick<CoreRef, 'key' | 'blocks'>): number {
    return this.#presence.holders(ref)
  }

  async drop(ref: CoreRef): Promise<void> {
    await this.#mutex.run(toHex(ref.key), async () => {
      this.#failures.delete(toHex(ref.key))
      await this.#presence.leave(ref.key)
      await atDoor('drop a core', async () => {
        await this.#cores.clear(ref.key)
        await this.#cores.erase(ref.key)
      })
    })
  }

  async #carries(core: CoreRef): Promise<boolean> {
    const { seed, ticket, bytesMax } = this.#seeding
    if (!makesWhole(seed, ticket, core)) return false
    if (bytesMax === Infinity) return true
    const stored = await this.#cores.storedBytes()
    if (stored + core.bytes <= bytesMax) return true
    this.#ports.log('seed-quota', { core: toHex(core.key), stored, need: core.bytes, bytesMax })
    return false
  }

  async #makeWhole(pack: Pick<Pack, 'core' | 'blocks'>): Promise<void> {
    if (await this.isWhole(pack.core)) return
    await checkRoom(this.#ports.disk, this.#folder, pack.core.bytes)
    const wasWatched = this.#presence.isWatched(pack.core.key)
    await this.#presence.leave(pack.core.key)
    await atDoor('delete a sparse core', async () => await this.#cores.erase(pack.core.key))
    await buildCore(this.#build, pack.core, pack.blocks())
    if (wasWatched) this.#presence.watch(pack.core.key)
    await this.#announce(pack.core.key)
  }

  async #fetchNow(artifact: Artifact, options: FetchTreeOptions): Promise<void> {
    const { clock, disk, log, work, lgwinMax } = this.#ports
    const gauge = new Gauge(clock, options.onProgress)
    const sessions = new Map<string, { readonly ref: CoreRef; readonly fetch: Promise<Fetch> }>()
    const open = async (ref: CoreRef): Promise<Fetch> => {
      const name = toHex(ref.key)
      const found = sessions.get(name) ?? { ref, fetch: this.#fetches.open(ref, gauge, options) }
      sessions.set(name, found)
      return await found.fetch
    }
    const space = new Space({ clock, disk }, { artifact, into: options.into, store: this.#folder })
    await space.check()
    const isAlone = (): boolean => this.#streams().length === 0
    const failures = this.#failuresOf(artifact)
    const ways = new Ways(
      { disk, log, work, gauge, failures, open, isAlone },
      {
        artifact,
        into: options.into,
        bases: options.bases ?? [],
        reuse: options.reuse ?? [],
        others: options.others ?? [],
        lgwinMax: options.lgwinMax ?? lgwinMax,
        signal: options.signal
      }
    )
    space.watch((error) => this.#fetches.end(error))
    let route: string | null = null
    try {
      route = await ways.go()
      log('fetched', { core: toHex(artifact.tree.key), route, bytes: gauge.bytes })
    } finally {
      space.close()
      for (const { ref, fetch } of sessions.values()) await this.#endFetch(ref, fetch, route)
    }
  }

  async #endFetch(ref: CoreRef, opening: Promise<Fetch>, route: string | null): Promise<void> {
    await this.#fetches.close(await opening)
    if (await this.#cores.isWhole(ref.key, ref.blocks)) await this.#announce(ref.key)
    // A channel that was refused is not opened again while the core stays in memory.
    else if (route === null && !this.#presence.has(ref.key)) await this.#cores.unload(ref.key)
  }

  #failuresOf({ tree }: Artifact): Failures {
    const name = toHex(tree.key)
    const found = this.#failures.get(name) ?? { wrong: new Set<string>(), lostBytes: 0 }
    this.#failures.set(name, found)
    return found
  }

  async #announce(key: Bytes): Promise<void> {
    if (this.#seeding.seed !== 'off') await this.#presence.announce(key)
  }
}

/** What was ended from outside says so, whatever broke first of what it was doing. */
async function unlessEnded(signal: AbortSignal | undefined, deed: () => Promise<void>) {
  try {
    signal?.throwIfAborted()
    await deed()
  } catch (error) {
    signal?.throwIfAborted()
    throw error
  }
}
