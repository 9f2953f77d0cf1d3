import type { Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { formatSize, MIB } from '../../core/base/units.ts'
import { findJail, type FindJailOptions, type Jail } from '../sandbox/jail/jail.ts'
import type { Artifact, Source } from '../../core/records/authority/release.ts'
import { findProgram, systemPath } from '../sandbox/jail/system-mounts.ts'
import { buildRelease } from './build.ts'
import { gitMissingError } from './git.ts'

/** Disk space to keep free beyond the build's estimate. */
const reserveBytes = 64 * MIB

/** One release to be built; everything lies below `folder`, which the caller removes. */
export interface SourceBuildJob {
  readonly source: Source
  readonly artifact: Artifact
  /** The bundle's blocks, read only after the host has passed its checks. */
  readonly blocks: AsyncIterable<Bytes>
  readonly folder: string
  /** The destination; must not exist. */
  readonly into: string
  readonly signal?: AbortSignal | undefined
}

/** Builds releases from source on nodes that are configured to do so. */
export class SourceBuilder {
  readonly #disk: Disk
  readonly #options: FindJailOptions & { readonly git?: string }

  constructor(disk: Disk, options: FindJailOptions & { readonly git?: string } = {}) {
    this.#disk = disk
    this.#options = options
  }

  /** Throws `CANNOT_BUILD` without git or a jail; builds never run unjailed. */
  async check(): Promise<void> {
    await this.#jail()
    const { git = 'git', path = systemPath } = this.#options
    if ((await findProgram(git, path)) === null) throw gitMissingError()
  }

  /**
   * Builds the signed tree into `into`. Throws like `buildRelease`, `NO_SPACE` before writing
   * anything, and `LENGTH_EXCEEDED` for an oversized bundle.
   */
  async build({ folder, blocks, ...job }: SourceBuildJob): Promise<void> {
    const jail = await this.#jail()
    const disk = this.#disk
    const { source, artifact, into, signal } = job
    await disk.makeFolder(into.slice(0, into.lastIndexOf('/')))
    await disk.makeFolder(folder)
    await this.#checkSpace(folder, source, artifact)
    const bundle = `${folder}/bundle`
    await writeSource(disk, bundle, { source, blocks })
    const workspace = { disk, jail, folder: `${folder}/shop`, signal, git: this.#options.git }
    await buildRelease(workspace, { source, artifact, bundle, into })
  }

  async #jail(): Promise<Jail> {
    const found = await findJail(this.#options)
    if (found.tag === 'jail') return found.jail
    throw new OtaError('CANNOT_BUILD', `no jail is available on this machine: ${found.why}`)
  }

  /** Allows for the bundle, repository and checkout, and two copies of the tree. */
  async #checkSpace(folder: string, { core }: Source, { bytes }: Artifact): Promise<void> {
    const have = await this.#disk.freeBytes(folder)
    const need = 8 * core.bytes + 2 * bytes + reserveBytes
    if (have >= need) return
    const text = `a build needs ${formatSize(need)} of free disk in "${folder}"`
    throw new OtaError('NO_SPACE', text, { facts: { have, need } })
  }
}

/**
 * Writes a bundle's blocks to the new `file`. Checks only the length (`LENGTH_EXCEEDED`);
 * `openSource` verifies the hash.
 */
export async function writeSource(
  disk: Disk,
  file: string,
  { source, blocks }: { readonly source: Source; readonly blocks: AsyncIterable<Bytes> }
): Promise<void> {
  await disk.create(file, new Uint8Array(0), 0o600)
  let size = 0
  for await (const block of blocks) {
    size += block.byteLength
    if (size > source.core.bytes) {
      throw new OtaError('LENGTH_EXCEEDED', 'the source is longer than its release says')
    }
    await disk.append(file, block)
  }
}
