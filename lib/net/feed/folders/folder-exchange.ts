import type { TreeWorker } from '../../../core/artifact/tree-worker.ts'
import { toHex, type Bytes } from '../../../core/base/bytes.ts'
import { sampleItems } from '../../../core/base/collections.ts'
import { attempt, isOtaError, orNull } from '../../../core/base/errors.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { SECOND } from '../../../core/base/units.ts'
import type { Artifact } from '../../../core/records/authority/release.ts'
import { muxOf } from '../own-core-replication.ts'
import type { FetchTreeOptions } from '../static-cores.ts'
import { decodeBlockCount } from './folder-blocks.ts'
import { downloadFolder, unlessAborted, type FolderSource } from './folder-download.ts'
import { FolderLink } from './folder-link.ts'
import { FolderServer, type FolderDeps, type FolderLookup } from './folder-server.ts'

const askEveryMs = 2 * SECOND
/** A peer hashes its folder before it answers, so only a few are asked at once. */
const askedAtOnce = 3
/** A plain tree has the chunks of its core, and a head of at most this many blocks. */
const headBlocksMax = 1_024
const unavailableCodes: readonly string[] = ['NO_PEERS', 'TIMEOUT']
const invalidCodes: readonly string[] = [
  'BAD_TREE',
  'HASH_MISMATCH',
  'LENGTH_EXCEEDED',
  'UNSUPPORTED'
]

interface FolderExchangeDeps extends FolderDeps {
  readonly work: TreeWorker
  /** Holds the blocks of unfinished downloads. */
  readonly folder: string
}

interface FolderPeer {
  readonly link: FolderLink
  readonly sinceMs: number
  /** By tree, when the peer last answered and whether it had the tree. */
  readonly answers: Map<string, { atMs: number; hasTree: boolean; isAsking: boolean }>
}

/** Serves installed folders to peers, and downloads from theirs when no peer has a signed core. */
export class FolderExchange {
  readonly #deps: FolderExchangeDeps
  readonly #server: FolderServer
  readonly #peers = new Map<object, FolderPeer>()
  /** One folder is downloaded at a time, and only its blocks are kept. */
  readonly #downloads = new SerialQueue()

  constructor(deps: FolderExchangeDeps, lookUp: FolderLookup) {
    this.#deps = deps
    this.#server = new FolderServer(deps, lookUp)
  }

  add(stream: object, network: Bytes): void {
    const { clock } = this.#deps
    const serve: FolderServer['serve'] = (request) => this.#server.serve(request)
    const link = new FolderLink({ clock, mux: muxOf(stream), network, serve })
    this.#peers.set(stream, { link, sinceMs: clock.steadyMs(), answers: new Map() })
  }

  remove(stream: object): void {
    this.#peers.get(stream)?.link.close()
    this.#peers.delete(stream)
  }

  close(): void {
    this.#server.close()
    for (const stream of this.#peers.keys()) this.remove(stream)
  }

  /** The streams whose peers have just said that they can serve a tree. Each call keeps asking. */
  holders(artifact: Artifact): readonly object[] {
    const { clock } = this.#deps
    const name = toHex(artifact.tree.key)
    return [...this.#peers].flatMap(([stream, { link, answers }]) => {
      const answer = answers.get(name) ?? { atMs: -Infinity, hasTree: false, isAsking: false }
      answers.set(name, answer)
      const ageMs = clock.steadyMs() - answer.atMs
      if (ageMs >= askEveryMs && !answer.isAsking) {
        answer.isAsking = true
        ask(link, artifact).then((source) => {
          answers.set(name, { atMs: clock.steadyMs(), hasTree: source !== null, isAsking: false })
        }, inBackground)
      }
      return answer.hasTree && ageMs < 2 * askEveryMs ? [stream] : []
    })
  }

  /** Runs `fromCores`, and turns to a peer's folder if that stalls. Throws as `fromCores`. */
  async fetchTree(
    artifact: Artifact,
    options: FetchTreeOptions,
    fromCores: (options: FetchTreeOptions) => Promise<void>
  ): Promise<void> {
    const { clock, disk, folder } = this.#deps
    const name = toHex(artifact.tree.key)
    const failed = new Set<FolderLink>()
    for (let isFirst = true; ; isFirst = false) {
      const startedMs = clock.steadyMs()
      const source = await this.#tryCores(artifact, options, { fromCores, failed })
      if (source === null) break
      // A peer that has only just connected may have a patch too, which is cheaper.
      const isNew = [...this.#peers.values()].some(
        ({ link, sinceMs }) => link === source.link && sinceMs > startedMs
      )
      if (isFirst && isNew) continue
      if (await this.#downloads.run(() => this.#tryFolder(source, artifact, options))) break
      failed.add(source.link)
    }
    if ((await disk.list(folder)).includes(name))
      await this.#downloads.run(() => disk.remove(`${folder}/${name}`))
  }

  /** Null once the tree is built. Otherwise a peer that has its folder. */
  async #tryCores(
    artifact: Artifact,
    options: FetchTreeOptions,
    { fromCores, failed }: Attempts
  ): Promise<FolderSource | null> {
    const { clock } = this.#deps
    const switching = new AbortController()
    const search = { source: null as FolderSource | null, atMs: -Infinity }
    const onStalled = (): void => {
      if (search.source !== null) return switching.abort()
      if (clock.steadyMs() < search.atMs) return
      search.atMs = Infinity
      this.#findSource(artifact, failed).then((source) => {
        Object.assign(search, { source, atMs: clock.steadyMs() + askEveryMs })
        if (source === null) options.onStalled?.()
      }, inBackground)
    }
    const signal = AbortSignal.any([switching.signal, ...(options.signal ? [options.signal] : [])])
    try {
      await fromCores({ ...options, signal, onStalled })
      return null
    } catch (error) {
      options.signal?.throwIfAborted()
      if (switching.signal.aborted) return search.source
      if (!isOtaError(error) || !unavailableCodes.includes(error.code)) throw error
      const source = await unlessAborted(this.#findSource(artifact, failed), options.signal)
      if (source === null) throw error
      return source
    }
  }

  async #findSource(artifact: Artifact, failed: Attempts['failed']): Promise<FolderSource | null> {
    const links = [...this.#peers.values()].flatMap(({ link }) => (failed.has(link) ? [] : [link]))
    const shuffled = sampleItems(this.#deps.random, links, links.length)
    while (shuffled.length > 0) {
      const asked = shuffled.splice(0, askedAtOnce).map((link) => ask(link, artifact))
      const offers = asked.map(async (answer) => (await answer) ?? Promise.reject())
      const source = await Promise.any(offers).catch(() => null)
      if (source !== null) return source
    }
    return null
  }

  /** False if the peer has failed. */
  async #tryFolder(
    source: FolderSource,
    artifact: Artifact,
    options: FetchTreeOptions
  ): Promise<boolean> {
    const { disk, log, folder } = this.#deps
    const core = toHex(artifact.tree.key)
    const partial = `${folder}/${core}`
    for (const other of await disk.list(folder))
      if (other !== core) await disk.remove(`${folder}/${other}`)
    const isResumed = (await disk.list(partial)).length > 0
    const deps = { ...this.#deps, partial }
    const error = await attempt(() => downloadFolder(deps, source, artifact, options))
    if (!isOtaError(error)) return true
    options.signal?.throwIfAborted()
    const isInvalid = invalidCodes.includes(error.code)
    if (!isInvalid && !unavailableCodes.includes(error.code)) throw error
    log('way-failed', { core, route: 'folder', code: error.code, message: error.message })
    if (!isInvalid) return false
    await disk.remove(partial)
    // The wrong block may have come from an earlier peer.
    return isResumed && (await this.#tryFolder(source, artifact, options))
  }
}

interface Attempts {
  readonly fromCores: (options: FetchTreeOptions) => Promise<void>
  readonly failed: ReadonlySet<FolderLink>
}

async function ask(link: FolderLink, { tree }: Artifact): Promise<FolderSource | null> {
  const body = await link.ask({ tree: tree.key, block: null })
  const blocks = body && orNull(() => decodeBlockCount(body))
  return blocks === null || blocks > tree.blocks + headBlocksMax ? null : { link, blocks }
}
