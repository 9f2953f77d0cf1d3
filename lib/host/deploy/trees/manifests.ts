import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import {
  decodeManifest,
  encodeManifest,
  treeDigest,
  type Manifest
} from '../../../core/artifact/manifest.ts'
import type { ExpectedTree } from '../../../core/artifact/verify.ts'
import { equal } from '../../../core/base/bytes.ts'
import { isOtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { onDisk } from '../../system/system-errors.ts'
import { stagedSuffix } from '../home/home.ts'
import type { Baseline } from './compare.ts'

export interface StoredManifest extends Baseline {
  /** Whether the release has run here, and so may have written into its folder. */
  readonly hasRun: boolean
}

/**
 * The signed manifests of installed releases, in `manifests/`. They tell a release's own files from
 * those that the app wrote. A file's name has a suffix until the release first runs.
 */
export class ManifestStore {
  readonly #disk: Disk
  readonly #folder: string

  constructor(disk: Disk, home: string) {
    this.#disk = disk
    this.#folder = join(home, 'manifests')
  }

  async save(
    release: string,
    {
      manifest,
      hasRun,
      installedMs
    }: Pick<StoredManifest, 'manifest' | 'hasRun'> & Partial<Baseline>
  ): Promise<void> {
    const path = this.#path(release, hasRun)
    await this.#disk.makeFolder(this.#folder)
    await this.#disk.remove(this.#path(release, !hasRun))
    await this.#disk.writeDurable(path, encodeManifest(manifest))
    if (installedMs === undefined) return
    const time = new Date(installedMs)
    await onDisk('date', path, async () => await fs.utimes(path, time, time))
  }

  /** Null if it is missing or not the one that `expected` names. */
  async load(release: string, expected: ExpectedTree | null): Promise<StoredManifest | null> {
    const hasRun = await this.hasRun(release)
    const path = this.#path(release, hasRun)
    const bytes = await this.#disk.read(path)
    if (bytes === null) return null
    if (expected !== null && !equal(treeDigest(bytes), expected.treeDigest)) return null
    const manifest = tryDecode(bytes)
    const { mtimeMs } = await onDisk('stat', path, async () => await fs.lstat(path))
    return manifest === null ? null : { manifest, hasRun, installedMs: mtimeMs }
  }

  /** True as well for a release without a manifest, which an older version installed. */
  async hasRun(release: string): Promise<boolean> {
    return (await this.#disk.stat(this.#path(release, false))) === null
  }

  async markRun(release: string): Promise<void> {
    if (await this.hasRun(release)) return
    await this.#disk.rename(this.#path(release, false), this.#path(release, true))
    await this.#disk.syncFolder(this.#folder)
  }

  async keepOnly(releases: readonly string[]): Promise<void> {
    for (const name of await this.#disk.list(this.#folder)) {
      if (!releases.includes(name.replace(stagedSuffix, ''))) {
        await this.#disk.remove(join(this.#folder, name))
      }
    }
  }

  #path(release: string, hasRun: boolean): string {
    return join(this.#folder, hasRun ? release : `${release}${stagedSuffix}`)
  }
}

function tryDecode(bytes: Uint8Array): Manifest | null {
  try {
    return decodeManifest(bytes)
  } catch (error) {
    if (isOtaError(error)) return null
    throw error
  }
}
