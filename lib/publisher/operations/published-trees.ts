/** Recovers the files of published releases from the home's store or from peers, and their cores. */
import type { Manifest } from '../../core/artifact/manifest.ts'
import type { PackLayout } from '../../core/artifact/pack.ts'
import { hasSolidStream } from '../../core/artifact/patch/pack-patches.ts'
import { contentHashes, deltaSources } from '../../core/artifact/patch/tree-delta.ts'
import { equal } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { batchDisk } from '../../host/system/batch-disk.ts'
import { OtaError, errorMessage, isOtaError, attempt } from '../../core/base/errors.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import { SECOND } from '../../core/base/units.ts'
import type { ReleaseStore } from '../../net/feed/release-store.ts'
import {
  type Artifact,
  type CoreRef,
  type Source,
  treesKey
} from '../../core/records/authority/release.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { releaseCores } from '../../core/records/authority/privacy.ts'
import { syncUntil, type PeerSession } from '../network/peer-session.ts'
import { finishPack } from './pack.ts'
import type { ReleaseContent } from './propose.ts'
import { byteProgress } from '../pack/pack-work.ts'
import { leastVersion } from '../pack/older-nodes.ts'
import { cachedManifest, cachedOtaJson } from '../pack/pack.ts'
import {
  cacheBlocks,
  extractMetadata,
  withStoredFiles,
  type StoredFolder
} from '../pack/stored-tree.ts'
import { findBaseTrees } from '../patches/base-trees.ts'
import { withWorkFolder } from '../home/work-folder.ts'
import type { PublisherContext, Operation } from '../context.ts'
import { isPrivateNetwork } from '../private/usable-record.ts'
import { cacheSource } from '../home/source-cache.ts'
import { buildPublished } from '../network/release-cores.ts'
import { releaseName } from '../release/select.ts'

/** Longer than the interval at which nodes redial a static peer. */
const CONNECT_MS = 15 * SECOND
/** Time for connected peers to say which cores they have. */
const ANSWER_MS = 4 * SECOND

/** Like `findBaseTrees`, but uses the session's store and downloads the trees it lacks. */
export function baseTreeFinder(operation: Operation, session: PeerSession): typeof findBaseTrees {
  return async (publisher, bases, options) => {
    if (bases.length === 0) return { trees: [], missing: [] }
    const cores = bases.map(({ artifact }) => artifact.tree)
    return await withCores(operation, session, cores, (store) =>
      findBaseTrees(publisher, bases, { ...options, store })
    )
  }
}

type ReleasePack = ReleaseContent['packs'][number]

interface ContentOptions {
  /** Is given a disk on which it can read each pack's folder. */
  readonly check?: (pack: ReleasePack, disk: Disk) => Promise<void>
  /** The nodes still have these files, so only the patches that are quick to make are worth it. */
  readonly isInstalled?: boolean
}

/**
 * Returns the content of a published release, ready for a new draft. Patches that are no longer
 * available are made again, as are those of a private network, where every release has its own key.
 * Throws `INCOMPLETE` if neither this home nor a peer has the files.
 */
export async function publishedContent(
  operation: Operation,
  session: PeerSession,
  release: KnownRelease,
  { check, isInstalled = false }: ContentOptions = {}
): Promise<ReleaseContent> {
  const { publisher } = session
  const { artifacts, source } = release.body
  const isPrivate = isPrivateNetwork(session.authority.trustState)
  const cores = [...artifacts.map(({ tree }) => tree), ...(source === null ? [] : [source.core])]
  return await withWorkFolder(publisher, async (work) => {
    const trees: PublishedTree[] = []
    const plainSource = await withCores(operation, session, cores, async (store) => {
      if ((await missingCores(store, cores)).length > 0) {
        throw new OtaError(
          'INCOMPLETE',
          `neither this home nor a peer has the files of ${releaseName(release)}`,
          {
            hint: 'name a machine that has them with --peers, or build them again and run: ota-publish release DIR'
          }
        )
      }
      for (const [index, artifact] of artifacts.entries()) {
        const stored = { publisher, store, artifact, folder: `${work}/${index}` }
        trees.push(await readPublishedTree(operation, stored, { release, isPrivate, check }))
      }
      return isPrivate && source !== null
        ? await keepSource(publisher, store, source, work)
        : source
    })
    const packs: ReleasePack[] = []
    for (const tree of trees) packs.push(await withPatches(operation, session, tree, isInstalled))
    return { packs, source: plainSource }
  })
}

interface PublishedTree extends ReleasePack {
  /** As it is stored, which in a private network is encrypted. */
  readonly published: Artifact
  /** Null unless its patches must be made again. */
  readonly toPatch: PackLayout | null
}

async function readPublishedTree(
  operation: Operation,
  stored: StoredFolder,
  options: {
    readonly release: KnownRelease
    readonly isPrivate: boolean
    readonly check: ((pack: ReleasePack, disk: Disk) => Promise<void>) | undefined
  }
): Promise<PublishedTree> {
  const { publisher, store, artifact, folder } = stored
  const { release, isPrivate, check } = options
  const { patch } = artifact
  const hasPatches = patch === null || (!isPrivate && (await store.hasWhole(patch)))
  const tree = (await store.cipherOf(artifact.tree))?.plain ?? artifact.tree
  return await withStoredFiles(stored, async (files) => {
    const { otaJson, ignored, isPlain } = await extractMetadata(operation, stored, files)
    const { manifest } = files.head
    if (ignored.length > 0) {
      operation.out.warn(
        `this version of Upswell cannot review ${listFirst(ignored.map(escapeText), 4)} in the ota.json of ${releaseName(release)}; the file is published unchanged`
      )
    }
    // Only the published release tells which nodes can run the keys that this version does not know.
    const named = ignored.length > 0 ? release.body.policy.targeting.requires.daemon : ''
    const daemon = named || leastVersion(otaJson)
    const plain = { ...artifact, tree, patch: hasPatches ? patch : null }
    const pack = { file: { artifact: plain, folder, ...(daemon && { daemon }) }, otaJson, manifest }
    await check?.(pack, files.view(publisher.disk, folder))
    const layout =
      hasPatches && !isPrivate ? null : await cacheBlocks(operation, stored, files.head)
    return { ...pack, published: artifact, toPatch: !hasPatches && isPlain ? layout : null }
  })
}

/** Extracts only the files that the patches read. */
async function withPatches(
  operation: Operation,
  session: PeerSession,
  { published, toPatch: pack, ...content }: PublishedTree,
  isInstalled: boolean
): Promise<ReleasePack> {
  if (pack === null) return content
  const { file, otaJson } = content
  const findTrees: typeof findBaseTrees = async (publisher, bases, options) => {
    const cores = [published, ...bases.map(({ artifact }) => artifact)].map(({ tree }) => tree)
    return await withCores(operation, session, cores, (store) =>
      withStoredFiles({ store, artifact: published }, async (files) => {
        const extractChanged = async (base: Manifest): Promise<void> => {
          const changed = deltaSources(pack.manifest.entries, contentHashes(base))
          await files.extract(batchDisk(), file.folder, changed, operation.signal)
        }
        if (hasSolidStream(pack, 'fast')) await extractChanged({ entries: [] })
        // First, so that the chunks which a base shares with them are decompressed only once.
        for (const { artifact } of isInstalled ? [] : bases) {
          const manifest = await cachedManifest(publisher, artifact.treeDigest)
          if (manifest !== null) await extractChanged(manifest)
        }
        const found = await findBaseTrees(publisher, bases, { ...options, store })
        for (const { tree } of found.trees)
          if (tree.isSkipped !== true) await extractChanged(tree.manifest)
        return found
      })
    )
  }
  const urgentBases = isInstalled ? () => [] : undefined
  const result = await finishPack(
    operation,
    session.publisher,
    { file, otaJson, pack, exclude: [] },
    { enabled: true, from: [], memoryBytes: null, compression: 'fast', findTrees, urgentBases }
  )
  return { ...content, file: result.file }
}

/** Caches the plaintext of a published source, so that it can be encrypted again. */
async function keepSource(
  publisher: PublisherContext,
  store: ReleaseStore,
  source: Source,
  work: string
): Promise<Source> {
  const { writeSource } = await import('../../host/builder/source-builder.ts')
  const bundle = `${work}/bundle`
  await writeSource(publisher.disk, bundle, { source, blocks: store.plainBlocks(source.core) })
  await cacheSource(publisher, source, { bundle, tree: work })
  return { ...source, core: (await store.cipherOf(source.core))?.plain ?? source.core }
}

/** Returns the `ota.json` of a published tree, or null if its files are unavailable. */
export async function publishedOtaJson(
  operation: Operation,
  session: PeerSession,
  artifact: Artifact
): Promise<OtaJson | null> {
  const { publisher } = session
  const cached = await cachedOtaJson(publisher, artifact.treeDigest)
  if (cached !== null) return cached
  return await withCores(operation, session, [artifact.tree], async (store) => {
    if (!(await store.hasWhole(artifact.tree))) return null
    if (isOtaError(await attempt(() => store.cipherOf(artifact.tree), 'NO_KEY'))) return null
    return await withWorkFolder(publisher, async (folder) => {
      const stored = { publisher, store, artifact, folder }
      // The review compares the new release with this one, in a dry run too.
      const caching = { ...operation, dryRun: false }
      return (await withStoredFiles(stored, (files) => extractMetadata(caching, stored, files)))
        .otaJson
    })
  })
}

/** Runs `work` with the store, after downloading those of `cores` that peers can supply. */
async function withCores<T>(
  operation: Operation,
  session: PeerSession,
  cores: readonly CoreRef[],
  work: (store: ReleaseStore) => Promise<T>
): Promise<T> {
  const { peer } = session
  const local = await session.withStore('offline', async () =>
    (await missingCores(peer.store, cores)).length > 0 ? null : { result: await work(peer.store) }
  )
  if (local !== null) return local.result
  return await session.withStore('online', async () => {
    if (peer.canHavePeers) await download(operation, session, await missingCores(peer.store, cores))
    return await work(peer.store)
  })
}

async function download(
  operation: Operation,
  session: PeerSession,
  cores: readonly CoreRef[]
): Promise<void> {
  const { out, signal } = operation
  const { store, gossip } = session.peer
  const what = 'downloading earlier releases'
  const offered = (): readonly CoreRef[] => cores.filter((core) => store.holders(core) > 0)
  await syncUntil(operation, session, {
    what,
    withinMs: CONNECT_MS,
    isDone: () => gossip?.peers().length !== 0
  })
  await syncUntil(operation, session, {
    what,
    withinMs: ANSWER_MS,
    isDone: () => offered().length === cores.length
  })
  for (const core of offered()) {
    const show = byteProgress(session.publisher, operation, what)
    show(0, core.bytes)
    try {
      await store.fetchCore(core, { signal, onProgress: (now) => show(now.bytes, now.bytesNeeded) })
    } catch (error) {
      if (!isOtaError(error, 'NO_PEERS') && !isOtaError(error, 'TIMEOUT')) throw error
      out.warn(`cannot download an earlier release: ${errorMessage(error)}`)
    }
  }
}

async function missingCores(
  store: ReleaseStore,
  cores: readonly CoreRef[]
): Promise<readonly CoreRef[]> {
  const stored = await Promise.all(cores.map((core) => store.hasWhole(core)))
  return cores.filter((_, index) => stored[index] !== true)
}

/**
 * Builds the cores of a published release that the store lacks, so that a repeated command can seed
 * it, even from another home. `pack` puts its files and patches into the home's cache; by default
 * they come from another release with the same files. Failures are only reported, since the nodes
 * may have the release already.
 */
export async function restoreCores(
  operation: Operation,
  session: PeerSession,
  release: KnownRelease,
  pack: () => Promise<unknown> = async () => await packFromTwin(operation, session, release)
): Promise<void> {
  const { publisher, peer } = session
  const cores = releaseCores(release.body)
  const name = releaseName(release)
  const report = (error: unknown): void => {
    operation.signal.throwIfAborted()
    if (!isOtaError(error)) throw error
    operation.out.warn(`cannot restore the files of ${name}: ${error.message}`)
  }
  const stored = await session.withStore('offline', () =>
    Promise.all(cores.map((core) => peer.store.hasWhole(core)))
  )
  if (!stored.includes(false)) return
  await pack().catch(report)
  const build = async (): Promise<void> => {
    for (const { platform } of await buildPublished(publisher, peer, release.body))
      operation.out.warn(
        `this home lacks the ${platform} files of ${name}: nodes need another source`
      )
  }
  await session.withStore('offline', build).catch(report)
}

async function packFromTwin(
  operation: Operation,
  session: PeerSession,
  { id, body }: KnownRelease
): Promise<void> {
  const twin = session.authority.trustState.releases.find(
    (other) => !equal(other.id, id) && treesKey(other.body.artifacts) === treesKey(body.artifacts)
  )
  if (twin !== undefined) await publishedContent(operation, session, twin)
}
