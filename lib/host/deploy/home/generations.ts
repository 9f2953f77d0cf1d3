/**
 * Creates, finds and removes generations. A generation is one folder of the app's data; each migration to a
 * new schema (data format) makes another. It is sealed once all its data is on disk. The pointer names the
 * current and previous release with their generations, and an `op` is the number of an upgrade.
 */

import { dirname, join } from 'node:path'
import { fromText, toText, type Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { genNumber } from '../../../core/cutover/choose-pointer.ts'
import type { Pointer } from '../../../core/records/current-pointer.ts'
import * as json from '../../../core/records/json-format.ts'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { checkPathIsSafe, chownFolder } from '../../sandbox/privileges/safe-folders.ts'
import {
  generationName,
  isGen,
  isLiveReplaced,
  linkTarget,
  movedMark
} from '../../system/persist-disk.ts'
import { replaceLink } from './replace-link.ts'
import { removeState, sealTree, type Owner } from './walk.ts'

const metaFormat = json.struct(
  {
    schema: json.count,
    class: json.oneOf('none', 'snapshot', 'append-only', 'external'),
    /** The generation it was made from; null: it began empty. */
    from: json.nullable(json.matching(generationName)),
    /** The upgrade that made it. */
    op: json.count,
    /** All data is on disk. An unsealed generation is garbage. */
    sealed: json.boolean,
    /** A rolled-back version wrote to it; only the operator removes it. */
    rejected: json.boolean,
    /** Digest of the check result at creation, if the check reported hashes. */
    digest: json.optional(json.nullable(json.string))
  },
  { v: 1 }
)

/** The content of `state/<gen>.meta`, which the app never sees. */
export type GenMeta = json.Infer<typeof metaFormat>

function encodeMeta(meta: GenMeta): Bytes {
  return fromText(json.stringify(metaFormat, meta) + '\n')
}

/** Throws `JOURNAL_DAMAGED`, for another format `JOURNAL_NEWER`. */
function decodeMeta(bytes: Bytes, path: string): GenMeta {
  const text = toText(bytes)
  json.rejectNewer(text, `"${path}"`)
  const hint = 'the app state is untouched; restore this file from a backup'
  const meta = json.parse(metaFormat, text, `"${path}"`, hint)
  return { ...meta, digest: meta.digest ?? null }
}

/** No name that an operator would give to a folder, as `live.tmp` is. */
const newLink = '.live-link'

/** The metadata needed to create a generation. */
export type GenDraft = Pick<GenMeta, 'schema' | 'class' | 'from' | 'op'>

/**
 * The `state` folder: one generation of app data per schema, each with a metadata file. An unsealed
 * generation is garbage. One that was rolled back from stays until the operator removes it.
 */
export class Generations {
  readonly folder: string
  /** The folder of a linked generation, once `adoptLive` has found it safe. */
  checkedTarget: string | null = null
  /** Called before a migrated generation is removed. It may move the folder away. */
  onReplaced: ((gen: string) => Promise<void>) | null = null
  readonly #disk: Disk
  readonly #user: AppUser | null
  readonly #runnerFolders: readonly string[]

  /** `user` is the app user, or null for the daemon's own. It does not get `runnerFolders`. */
  constructor(
    disk: Disk,
    folder: string,
    user: AppUser | null,
    runnerFolders: readonly string[] = []
  ) {
    this.#disk = disk
    this.folder = folder
    this.#user = user
    this.#runnerFolders = runnerFolders
  }

  /** The folder of the data, which the operator may have moved and linked. */
  path(gen: string): string {
    const path = join(this.folder, gen)
    return (gen === '' ? null : linkTarget(path)) ?? path
  }

  metaPath(gen: string): string {
    return join(this.folder, `${gen}.meta`)
  }

  /** Throws `NO_PERMISSION` if another user could tamper with the path, or it is an unchecked link. */
  async check(gen: string | null = null): Promise<void> {
    const isChecked = gen === null || this.path(gen) === this.checkedTarget
    const path = isChecked ? this.folder : join(this.folder, gen)
    await checkPathIsSafe(dirname(this.folder), path, this.#user)
  }

  /** Null if the generation is missing or predates metadata files. */
  async metaOf(gen: string): Promise<GenMeta | null> {
    const path = this.metaPath(gen)
    const bytes = await this.#disk.read(path)
    return bytes === null ? null : decodeMeta(bytes, path)
  }

  /** The digest of its check result at creation; null if unknown. */
  async digestOf(gen: string): Promise<string | null> {
    return (await this.#tryMeta(gen))?.digest ?? null
  }

  /** The generation that `live` links to; null if the link or its target is missing. */
  async live(): Promise<string | null> {
    const path = join(this.folder, 'live')
    if ((await this.#disk.stat(path))?.type !== 'link') return null
    const gen = await this.#disk.readLink(path)
    return isGen(gen) && (await this.#exists(gen)) ? gen : null
  }

  /** The newest generation that is complete, not empty and not rolled back from. */
  async newestWithData(): Promise<string | null> {
    const gens = (await this.#disk.list(this.folder)).filter(isGen)
    for (const gen of gens.toSorted((a, b) => genNumber(b) - genNumber(a))) {
      const { sealed, rejected } = (await this.#tryMeta(gen)) ?? legacyMeta(gen)
      if (sealed && !rejected && (await this.#disk.list(this.path(gen))).length > 0) return gen
    }
    return null
  }

  /** The highest op that created a generation. */
  async lastOp(): Promise<number> {
    return Math.max(0, ...(await this.#listWithMeta()).map(({ meta }) => meta.op))
  }

  /**
   * The generation for an install without a pointer: the data the app last used, else an empty one.
   * Throws `NOT_ELIGIBLE` if that data would need a migration, which takes the previous release.
   */
  async forFirstInstall(draft: GenDraft): Promise<string> {
    const gen = await this.live()
    if (gen === null) return await this.fresh(draft)
    const meta = (await this.#tryMeta(gen)) ?? legacyMeta(gen)
    const isMigrated = meta.class === 'snapshot' || draft.class === 'snapshot'
    if (meta.schema === draft.schema || !isMigrated) return gen
    throw new OtaError(
      'NOT_ELIGIBLE',
      `"${this.path(gen)}" holds app data of schema ${meta.schema}, the release needs schema ` +
        `${draft.schema}: restore "current" or "journal", or move "${this.folder}" away to start empty`
    )
  }

  /** Creates a sealed, empty generation. Idempotent per op. */
  async fresh(draft: GenDraft): Promise<string> {
    const existing = await this.#emptyOf(draft)
    if (existing !== null) return existing
    const gen = await this.make(draft)
    await this.#write(gen, { ...draft, sealed: true, rejected: false })
    return gen
  }

  /** An empty folder that is garbage until it is sealed. */
  async make(draft: GenDraft): Promise<string> {
    await this.check()
    const gen = `${draft.schema}-${await this.#nextNumber()}`
    // Metadata first: a folder without it would pass for complete legacy state.
    await this.#write(gen, { ...draft, sealed: false, rejected: false })
    await this.#disk.makeFolder(this.path(gen), 0o700)
    if (this.#user !== null) await chownFolder(this.path(gen), this.#user)
    await this.#disk.syncFolder(this.folder)
    return gen
  }

  /** Syncs and chowns all data, and only then marks it sealed. */
  async seal(gen: string, digest: string | null = null): Promise<void> {
    await sealTree(this.path(gen), this.#user ?? rootOwner(), this.#runnerFolders)
    await this.#disk.chmod(this.path(gen), 0o700)
    await this.#disk.syncFolder(this.folder)
    await this.#change(gen, { sealed: true, digest })
  }

  /** Marks a generation as rolled back from, which protects it from clean-up. */
  async reject(gen: string): Promise<void> {
    await this.#change(gen, { rejected: true })
  }

  /** Undoes `reject`, for a generation that the app uses again. */
  async reinstate(gen: string): Promise<void> {
    if ((await this.#tryMeta(gen))?.rejected === true) await this.#change(gen, { rejected: false })
  }

  /** The symlink `live`, for programs that insist on one path, and for recovery. The operator's stays. */
  async linkLive(gen: string): Promise<void> {
    const path = join(this.folder, 'live')
    const found = await this.#disk.stat(path)
    if (found?.type === 'link' && (await this.#disk.readLink(path)) === gen) return
    if (isLiveReplaced(this.folder, gen) || found?.type === 'folder') return
    await replaceLink(this.#disk, path, gen, join(this.folder, newLink))
    await this.#disk.syncFolder(this.folder)
  }

  /** Removes the unused output of an op: incomplete, or a copy of the data that is still in use. */
  async discard(op: number, pointer: Pointer | null): Promise<void> {
    const used = await this.#used(pointer)
    for (const { gen, meta } of await this.#listWithMeta()) {
      if (meta.op !== op || meta.rejected || used.includes(gen)) continue
      const isCopy = meta.from === pointer?.gen && (await this.#exists(meta.from))
      if (isCopy || !meta.sealed) await this.#remove(gen)
    }
  }

  /** Removes unsealed generations left by a crash. */
  async sweep(pointer: Pointer | null = null): Promise<void> {
    const used = await this.#used(pointer)
    for (const { gen, meta } of await this.#listWithMeta()) {
      if (!meta.sealed && !meta.rejected && !used.includes(gen)) await this.#remove(gen)
    }
    await this.#disk.remove(join(this.folder, newLink))
  }

  /** Removes the generations that `current` replaced, except those in `keep`. */
  async gc([current, ...keep]: readonly [current: string, ...keep: string[]]): Promise<void> {
    if (!(await this.#exists(current))) return
    const live = await this.live()
    // Oldest first, so that a crash does not cut the chain of records that leads to the rest.
    for (const gen of (await this.#replacedBy(current)).toReversed()) {
      if (gen === live || keep.includes(gen)) continue
      if (!this.#isMoved(gen)) await this.onReplaced?.(gen)
      await this.#remove(gen)
    }
  }

  /** The rolled-back generations kept for the operator. */
  async rejected(): Promise<readonly string[]> {
    return (await this.#listWithMeta()).flatMap(({ gen, meta }) => (meta.rejected ? [gen] : []))
  }

  /** The generations recorded as migrated into `gen`, directly or in steps, newest first. */
  async #replacedBy(gen: string): Promise<readonly string[]> {
    const meta = await this.#tryMeta(gen)
    if (meta === null || !meta.sealed || meta.from === null) return []
    const source = await this.#tryMeta(meta.from)
    if (source === null || genNumber(meta.from) >= genNumber(gen)) return []
    const older = await this.#replacedBy(meta.from)
    // A downward migration can drop data, so its source is kept even if it was not marked.
    return source.rejected || source.schema > meta.schema ? older : [meta.from, ...older]
  }

  async #used(pointer: Pointer | null): Promise<readonly string[]> {
    return [pointer?.gen, pointer?.prev?.gen, await this.live()].filter(isGen)
  }

  async #exists(gen: string): Promise<boolean> {
    return this.#isMoved(gen) || (await this.#disk.stat(this.path(gen)))?.type === 'folder'
  }

  #isMoved(gen: string): boolean {
    return linkTarget(join(this.folder, gen)) !== null
  }

  async #listWithMeta(): Promise<readonly { readonly gen: string; readonly meta: GenMeta }[]> {
    const entries: { gen: string; meta: GenMeta }[] = []
    for (const name of await this.#disk.list(this.folder)) {
      const gen = name.replace(/\.meta$/, '')
      if (name === gen || !isGen(gen)) continue
      const meta = await this.#tryMeta(gen)
      if (meta !== null) entries.push({ gen, meta })
    }
    return entries
  }

  /** Unreadable metadata counts as missing, so it never causes a removal. */
  async #tryMeta(gen: string): Promise<GenMeta | null> {
    try {
      return await this.metaOf(gen)
    } catch (error) {
      if (isOtaError(error, 'JOURNAL_DAMAGED') || isOtaError(error, 'JOURNAL_NEWER')) return null
      throw error
    }
  }

  async #emptyOf(draft: GenDraft): Promise<string | null> {
    for (const { gen, meta } of await this.#listWithMeta()) {
      const isSame = meta.op === draft.op && meta.schema === draft.schema && meta.from === null
      const exists = await this.#exists(gen)
      if (draft.from === null && isSame && meta.sealed && !meta.rejected && exists) return gen
    }
    return null
  }

  /** Removes the metadata last, since it marks the data as removable. Works on a full disk. */
  async #remove(gen: string): Promise<void> {
    // A leftover app process could swap in a symlink, so follow none. The operator's folder stays too.
    const path = join(this.folder, gen)
    await (this.#user === null ? this.#disk.remove(path) : removeState(path))
    await this.#disk.remove(movedMark(this.folder, gen))
    await this.#disk.remove(this.metaPath(gen))
    await this.#disk.syncFolder(this.folder)
  }

  async #change(gen: string, change: Partial<GenMeta>): Promise<void> {
    const meta = (await this.metaOf(gen)) ?? legacyMeta(gen)
    await this.#write(gen, { ...meta, ...change })
  }

  async #write(gen: string, meta: GenMeta): Promise<void> {
    await this.#disk.writeDurable(this.metaPath(gen), encodeMeta(meta))
  }

  /** Never reuses a number: the file `last` covers removed generations. */
  async #nextNumber(): Promise<number> {
    const path = join(this.folder, 'last')
    const stored = await this.#disk.read(path)
    const last = stored === null ? 0 : Number(toText(stored).trim())
    const names = await this.#disk.list(this.folder)
    const seen = names.map((name) => Number(/^\d+-(\d+)/.exec(name)?.[1] ?? 0))
    const next = Math.max(Number.isSafeInteger(last) ? last : 0, ...seen) + 1
    await this.#disk.writeDurable(path, fromText(`${next}\n`))
    return next
  }
}

/** Defaults for a generation without metadata: complete, and of unknown origin. */
function legacyMeta(gen: string): GenMeta {
  const schema = Number(gen.split('-')[0])
  return { schema, class: 'none', from: null, op: 0, sealed: true, rejected: false }
}

/** Under root, the jail user wrote the files, so they must be chowned back. */
function rootOwner(): Owner | null {
  const [uid, gid] = [process.getuid?.(), process.getgid?.()]
  return uid === 0 && gid !== undefined ? { uid, gid } : null
}
