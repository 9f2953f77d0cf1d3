import { join } from 'node:path'
import { assetsIn, type AssetFile } from '../../../core/artifact/assets.ts'
import { hashFile } from '../../../core/artifact/scan.ts'
import { equal, fromText, toHex } from '../../../core/base/bytes.ts'
import { isOtaError, orNull } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { DAY, HOUR } from '../../../core/base/units.ts'
import {
  assetFolder,
  assetIndexFile,
  encodeAssetIndex,
  readAssetIndex,
  type ReleaseAssets
} from '../../launcher/http-proxy/assets.ts'
import { unlessRefused, type LauncherClient } from '../../launcher/client.ts'
import { hashedName } from '../../launcher/measure/route-table.ts'
import type { AssetFolder } from '../../../core/records/ota-json/top-level.ts'
import { readOtaJson } from '../spec/runspec.ts'
import type { InstalledTrees } from '../trees/installed-trees.ts'
import type { HomeContext } from '../spec/installation.ts'

/** Other nodes can still run a release that this one has removed, such as a superseded one. */
const retentionMs = DAY
const removedMax = 5

export interface AssetStoreDeps extends HomeContext {
  readonly trees: Pick<InstalledTrees, 'list' | 'manifests'>
  readonly launcher: () => Pick<LauncherClient, 'request'>
}

/**
 * Keeps the assets of recent releases in `assets/`, named by their hash, for the hold proxy. A page
 * from one node can name a file that only another release has.
 */
export class AssetStore {
  readonly #deps: AssetStoreDeps
  readonly #folder: string
  readonly #queue = new SerialQueue()
  #index: readonly ReleaseAssets[] | null = null
  #withdrawn: readonly string[] = []
  #fault: string | null = null
  #cancelTimer: () => void = noop
  #isClosed = false

  constructor(deps: AssetStoreDeps) {
    this.#deps = deps
    this.#folder = assetFolder(deps.home.path)
  }

  get warnings(): readonly string[] {
    return this.#fault === null ? [] : [this.#fault]
  }

  /** Follows the installed releases. A failure is reported, and never stops an upgrade. */
  async sync(): Promise<void> {
    await this.#queue.run(async () => {
      if (this.#isClosed) return
      const fault = await this.#update().then(
        () => null,
        (error: unknown) => {
          if (!isOtaError(error)) throw error
          return `the assets of other releases may be missing: ${error.message}`
        }
      )
      if (fault !== null && fault !== this.#fault)
        this.#deps.log('assets-not-served', { text: fault })
      this.#fault = fault
      this.#cancelTimer()
      if (fault === null && this.#index?.some(({ removedMs }) => removedMs !== null) !== true)
        return
      this.#cancelTimer = this.#deps.clock.after(HOUR, () => void this.sync().catch(inBackground))
    })
  }

  /** Serves the files of these releases no longer, even if they are installed. */
  async withdraw(releases: readonly string[]): Promise<void> {
    if (releases.join() === this.#withdrawn.join()) return
    this.#withdrawn = releases
    await this.sync()
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#queue.idle()
    this.#cancelTimer()
  }

  async #update(): Promise<void> {
    const { disk } = this.#deps
    const index = await this.#withInstalled(this.#index ?? readAssetIndex(this.#folder))
    this.#index = index
    if (index.every(isEmpty) && (await disk.stat(this.#folder)) === null) return
    const path = join(this.#folder, assetIndexFile)
    const bytes = fromText(encodeAssetIndex(index))
    await disk.makeFolder(this.#folder, 0o700)
    if (!equal(bytes, (await disk.read(path)) ?? fromText(''))) await disk.writeDurable(path, bytes)
    const used = new Set(index.flatMap(({ files }) => Object.values(files ?? {})))
    for (const name of await disk.list(this.#folder)) {
      if (name !== assetIndexFile && !used.has(name)) await disk.remove(join(this.#folder, name))
    }
    await unlessRefused(this.#deps.launcher().request('assets'))
  }

  async #withInstalled(before: readonly ReleaseAssets[]): Promise<readonly ReleaseAssets[]> {
    const nowMs = this.#deps.clock.wallMs()
    const installed = await this.#deps.trees.list()
    const index = new Map<string, ReleaseAssets>()
    for (const known of before) {
      const entry = this.#withdrawn.includes(known.release) ? { ...known, files: null } : known
      const removedMs = installed.includes(entry.release) ? null : (entry.removedMs ?? nowMs)
      if (removedMs === null || (!isEmpty(entry) && Math.abs(nowMs - removedMs) < retentionMs))
        index.set(entry.release, { ...entry, removedMs })
    }
    const removed = [...index.values()].filter(({ removedMs }) => removedMs !== null)
    removed.sort((a, b) => (a.removedMs ?? 0) - (b.removedMs ?? 0))
    for (const { release } of removed.slice(0, -removedMax)) index.delete(release)
    const named = await Promise.all(installed.map(async (name) => await this.#foldersOf(name)))
    for (const [at, release] of installed.entries()) {
      // So the release that introduces `assets`, and a rollback past it, are covered too.
      const usual = named[at] ?? named.find((other) => other !== null) ?? null
      const folders = this.#withdrawn.includes(release) ? null : usual
      const known = index.get(release)
      if (known !== undefined && (known.files !== null || folders === null)) continue
      const entry = await this.#add(release, folders)
      if (entry !== null) index.set(release, entry)
    }
    return [...index.values()]
  }

  async #foldersOf(release: string): Promise<readonly AssetFolder[] | null> {
    const { disk, home } = this.#deps
    // A damaged tree is reported when it is verified.
    const ota = await orNull(() => readOtaJson(disk, home.tree(release)))
    return ota?.handover.proxy === 'hold' ? (ota.assets ?? null) : null
  }

  async #add(
    release: string,
    folders: readonly AssetFolder[] | null
  ): Promise<ReleaseAssets | null> {
    const stored = await this.#deps.trees.manifests.load(release, null)
    if (stored === null) return null
    const own = stored.manifest.entries.filter(({ path }) => !path.includes('node_modules/'))
    const hashed = [...new Set(own.flatMap(({ path }) => hashedName(`/${path}`) ?? []))]
    const files: Record<string, string> = {}
    for (const folder of folders ?? []) {
      for (const file of assetsIn(stored.manifest, folder)) {
        files[`${folder.listen}:${file.url}`] = toHex(file.hash)
        await this.#copy(release, file)
      }
    }
    return { release, hashed, files: folders === null ? null : files, removedMs: null }
  }

  /** Takes only signed content: the app may have changed the file, or made its folder a link. */
  async #copy(release: string, { path, size, hash }: AssetFile): Promise<void> {
    const { disk, home } = this.#deps
    const from = join(home.tree(release), path)
    const [draft, to] = [join(this.#folder, 'tmp'), join(this.#folder, toHex(hash))]
    if ((await disk.stat(to)) !== null) return
    const found = await disk.stat(from)
    if (found?.type !== 'file' || found.size !== size) return
    await disk.makeFolder(this.#folder, 0o700)
    await disk.remove(draft)
    await disk.clone(draft, from, 0o444)
    if (equal(await hashFile(disk, draft, size), hash)) await disk.rename(draft, to)
  }
}

function isEmpty({ hashed, files }: ReleaseAssets): boolean {
  return hashed.length === 0 && files === null
}
