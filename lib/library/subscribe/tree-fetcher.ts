/**
 * Downloads and verifies a release's files (its tree) in a staging folder, then swaps them into the app's
 * folder.
 */

import { access, constants, realpath, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import native from 'fs-native-extensions'
import { equal, toHex } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { KeyedMutex } from '../../core/base/queue.ts'
import { encodeManifest, totalFileBytes, treeDigest } from '../../core/artifact/manifest.ts'
import { scanTree } from '../../core/artifact/scan.ts'
import type { FetchTreeOptions } from '../../net/feed/static-cores.ts'
import type { Disk } from '../../core/base/ports.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { isImageRelease } from '../../core/records/ota-json/image-section.ts'
import { forEachConcurrent } from '../../core/artifact/task-pool.ts'
import { nullIfMissing } from '../../host/system/disk.ts'
import { onDisk } from '../../host/system/system-errors.ts'
import type { Components } from './components.ts'
import { readParams, withParams } from './release-params.ts'

export interface TreeRequest extends Omit<FetchTreeOptions, 'into'> {
  /** The z32 id of the release. */
  readonly release: string
  readonly artifact: Artifact
  readonly folder: string
  /** The folder is an absolute path that the caller owns, and is replaced whatever it contains. */
  readonly overwrite?: boolean
  /** Checks the verified tree before it replaces the folder. If it throws, the tree is discarded. */
  readonly validate?: (tree: string) => Promise<void>
}

/** Downloads releases into the app's folders. */
export class TreeFetcher {
  readonly #disk: Disk
  readonly #mutex = new KeyedMutex()
  /** Releases found to be container images, which are not unpacked again. */
  readonly #images = new Set<string>()

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /**
   * A folder that holds an unmodified release is replaced, since nothing is lost. Throws `USAGE`
   * for any other content, and `NOT_ELIGIBLE` for a container image.
   */
  async fetch(components: Components, request: TreeRequest): Promise<void> {
    if (this.#images.has(request.release)) throw imageError()
    const { folder, overwrite = false } = request
    const path = overwrite ? folder : await resolveDestination(this.#disk, folder)
    await this.#mutex.run(path, () => this.#install(components, request, path))
  }

  async #install(components: Components, request: TreeRequest, path: string): Promise<void> {
    const { identity, memory, store } = components
    const { release, artifact } = request
    const disk = this.#disk
    const staging = stagingPath(path, toHex(identity.pair.key).slice(0, 8))
    await disk.remove(staging)
    const storeParams = async (folder: string): Promise<void> => {
      try {
        const text = await readParams(disk, folder)
        // After `close`, the state file may belong to another subscription.
        request.signal?.throwIfAborted()
        memory.set({ params: withParams(memory.value.params, release, text) })
      } catch (error) {
        // A tree with invalid parameters must not be run.
        if (isOtaError(error, 'BAD_TREE')) await disk.remove(folder)
        throw error
      }
    }
    const present = await this.#replaceableTree(components, request, path)
    if (present !== null && equal(present.treeDigest, artifact.treeDigest)) {
      await request.validate?.(path)
      return await storeParams(path)
    }
    const bases = [...(request.bases ?? [])]
    if (present !== null) bases.push({ folder: path, treeDigest: present.treeDigest })
    await installFolder(disk, { path, staging }, async (into) => {
      await store.fetchTree(artifact, { ...request, into, bases })
      if (await isImage(disk, into)) {
        this.#images.add(release)
        throw imageError()
      }
      await request.validate?.(into)
      await storeParams(into)
      // The app may have written to the destination during the download.
      if (into !== path) await this.#replaceableTree(components, request, path)
    })
  }

  /** The release tree in `path`; null if there is none. Throws if other content would be lost. */
  async #replaceableTree(
    { authority }: Components,
    { folder, overwrite = false }: TreeRequest,
    path: string
  ): Promise<Artifact | null> {
    if ((await this.#disk.list(path)).length === 0) return null
    const artifacts = authority.trustState.releases.flatMap(({ body }) => body.artifacts)
    const found = await identifyTree(this.#disk, path, artifacts)
    if (found !== null || overwrite) return found
    throw new OtaError('USAGE', `"${folder}" is not empty and is not an unmodified release`, {
      hint: 'remove it, or name a folder that does not exist yet'
    })
  }
}

async function isImage(disk: Disk, tree: string): Promise<boolean> {
  const bytes = await disk.read(`${tree}/ota.json`)
  return bytes !== null && isImageRelease(decodeOtaJson(bytes))
}

function imageError(): OtaError {
  const text = 'the release is a container image, which only ota-node runs'
  const hint = 'publish images on a channel that the library does not follow'
  return new OtaError('NOT_ELIGIBLE', text, { hint })
}

async function identifyTree(
  disk: Disk,
  folder: string,
  artifacts: readonly Artifact[]
): Promise<Artifact | null> {
  try {
    const manifest = await scanTree(disk, folder)
    const bytes = totalFileBytes(manifest)
    const matches = (artifact: Artifact): boolean =>
      artifact.bytes === bytes &&
      equal(treeDigest(encodeManifest(manifest, artifact.platform)), artifact.treeDigest)
    return artifacts.find(matches) ?? null
  } catch (error) {
    if (isOtaError(error, 'BAD_TREE') || isOtaError(error, 'OVER_LIMIT')) return null
    throw error
  }
}

/** The absolute path of `folder`, through any symbolic links. Throws `USAGE` for a file. */
async function resolveDestination(disk: Disk, folder: string): Promise<string> {
  if (typeof folder !== 'string' || folder === '') {
    throw new OtaError('USAGE', 'fetch needs a folder')
  }
  const path =
    (await onDisk('resolve', folder, () => nullIfMissing(realpath(folder)))) ?? resolve(folder)
  const found = await disk.stat(path)
  if (found === null || found.type === 'folder') return path
  throw new OtaError('USAGE', `"${folder}" exists and is not a folder`)
}

/** The staging folder for `path`. Its name is fixed, so that a retry removes what a kill left. */
function stagingPath(path: string, owner: string): string {
  return join(dirname(path), `.${basename(path)}.${owner}.partial`)
}

/** Replaces `path` with the tree that `build` writes. After an error, `path` is unchanged. */
async function installFolder(
  disk: Disk,
  { path, staging }: { readonly path: string; readonly staging: string },
  build: (into: string) => Promise<void>
): Promise<void> {
  const existing = await disk.stat(path)
  const isEmpty = existing !== null && (await disk.list(path)).length === 0
  if (isEmpty && !(await canRename(path))) {
    try {
      await build(path)
    } catch (error) {
      for (const name of await disk.list(path)) await disk.remove(join(path, name))
      throw error
    }
    return await applyModes(disk, path, existing.mode)
  }
  await disk.makeFolder(staging, 0o777)
  try {
    // A new folder shows the umask, which cannot be read safely in a process with threads.
    const mode = ((await disk.stat(staging))?.mode ?? 0) | 0o700
    const tree = join(staging, 'new')
    await build(tree)
    await applyModes(disk, tree, mode)
    if (existing === null) await disk.rename(tree, path)
    else {
      await disk.chmod(tree, existing.mode)
      await exchange(disk, tree, path)
    }
    await disk.syncFolder(dirname(path))
  } finally {
    await disk.remove(staging)
  }
}

/** False for a mount point, the working directory, or a folder whose parent is read-only. */
async function canRename(path: string): Promise<boolean> {
  try {
    await access(dirname(path), constants.W_OK)
    return path !== process.cwd() && (await stat(path)).dev === (await stat(dirname(path))).dev
  } catch {
    return false
  }
}

/** Where the file system has no atomic exchange, `path` is absent between two renames. */
async function exchange(disk: Disk, tree: string, path: string): Promise<void> {
  try {
    if (process.platform !== 'win32') return await native.swap(tree, path)
  } catch {
    // Any cause other than missing support makes the renames fail too.
  }
  const old = `${tree}.old`
  await disk.rename(path, old)
  try {
    await disk.rename(tree, path)
  } catch (error) {
    await disk.rename(old, path)
    throw error
  }
}

/** Files stay read-only, because releases share them through hard links. */
async function applyModes(disk: Disk, folder: string, mode: number): Promise<void> {
  if ((await disk.stat(folder))?.mode !== mode) await disk.chmod(folder, mode)
  const folders: string[] = []
  await forEachConcurrent(await disk.list(folder), async (name) => {
    const path = join(folder, name)
    const found = await disk.stat(path)
    if (found?.type === 'folder') folders.push(path)
    else if (found?.type === 'file' && (found.mode & ~mode) !== 0) {
      await disk.chmod(path, found.mode & mode)
    }
  })
  for (const path of folders) await applyModes(disk, path, mode)
}
