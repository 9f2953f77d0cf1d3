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
import type { Components } from './components.ts'
import { installFolder, resolveDestination, stagingPath } from './install-folder.ts'
import { readParams, withParams } from './release-params.ts'

export interface TreeRequest extends Omit<FetchTreeOptions, 'into'> {
  /** The z32 id of the release. */
  readonly release: string
  readonly artifact: Artifact
  readonly folder: string
  /** Replaces the folder whatever it contains. */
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
    const path = await resolveDestination(this.#disk, request.folder)
    await this.#mutex.run(path, () => this.#install(components, request, path))
  }

  async #install(components: Components, request: TreeRequest, path: string): Promise<void> {
    const { identity, memory, store } = components
    const { release, artifact } = request
    const disk = this.#disk
    const staging = stagingPath(path, toHex(identity.pair.key).slice(0, 8))
    await disk.remove(staging)
    const storeParams = async (folder: string): Promise<void> => {
      const { params, running } = memory.value
      try {
        const text = await readParams(disk, folder, params[running ?? ''] ?? null)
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
  return new OtaError(
    'NOT_ELIGIBLE',
    'the release is a container image, which only ota-node runs',
    {
      hint: 'publish images on a channel that the library does not follow'
    }
  )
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
