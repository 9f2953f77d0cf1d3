import { dirname, join } from 'node:path'
import { fromText, toText } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { genNumber } from '../../cutover/choose-pointer.ts'
import type { Pointer } from '../../records/pointer.ts'
import { checkWay, giveFolder } from '../rights/folders.ts'
import type { AppUser } from '../rights/user.ts'
import { decodeMeta, encodeMeta, isGen, type GenMeta } from './meta.ts'
import { removeState, sealTree, type Owner } from './walk.ts'

/** What a new generation is for. */
export type GenDraft = Pick<GenMeta, 'schema' | 'class' | 'from' | 'op'>

/**
 * The folder `state`: one generation of the app's data per schema it went through, each with what
 * this node knows of it. A generation that is not sealed is garbage; one that a version wrote to
 * and was taken back from stays until the operator removes it.
 */
export class Generations {
  readonly folder: string
  readonly #disk: Disk
  readonly #user: AppUser | null

  /** `user`: whom the app runs as; null: as ourselves. */
  constructor(disk: Disk, folder: string, user: AppUser | null) {
    this.#disk = disk
    this.folder = folder
    this.#user = user
  }

  path(gen: string): string {
    return join(this.folder, gen)
  }

  /** `NO_PERMISSION` where another user could put something else in place of the state. */
  async check(gen: string | null = null): Promise<void> {
    const path = gen === null ? this.folder : this.path(gen)
    await checkWay(dirname(this.folder), path, this.#user)
  }

  /** Null for a generation of before these notes were kept, and for none. */
  async metaOf(gen: string): Promise<GenMeta | null> {
    const path = `${this.path(gen)}.meta`
    const bytes = await this.#disk.read(path)
    return bytes === null ? null : decodeMeta(bytes, path)
  }

  /** What its check found when it was made, in one hash; null: nobody knows. */
  async digestOf(gen: string): Promise<string | null> {
    return (await this.#readable(gen))?.digest ?? null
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
      const { sealed, rejected } = (await this.#readable(gen)) ?? unnoted(gen)
      if (sealed && !rejected && (await this.#disk.list(this.path(gen))).length > 0) return gen
    }
    return null
  }

  /** The highest op that created a generation. */
  async lastOp(): Promise<number> {
    return Math.max(0, ...(await this.#noted()).map(({ meta }) => meta.op))
  }

  /**
   * The generation for an install without a pointer: the data the app last used, else an empty one.
   * Throws `NOT_ELIGIBLE` if that data would need a migration, which takes the previous release.
   */
  async forFirstInstall(draft: GenDraft): Promise<string> {
    const gen = await this.live()
    if (gen === null) return await this.fresh(draft)
    const meta = (await this.#readable(gen)) ?? unnoted(gen)
    const isMigrated = meta.class === 'snapshot' || draft.class === 'snapshot'
    if (meta.schema === draft.schema || !isMigrated) return gen
    throw new OtaError(
      'NOT_ELIGIBLE',
      `"${this.path(gen)}" holds app data of schema ${meta.schema}, the release needs schema ` +
        `${draft.schema}: restore "current" or "journal", or move "${this.folder}" away to start empty`
    )
  }

  /** An empty one of a number that was never used; told again for one op, the one it made. */
  async fresh(draft: GenDraft): Promise<string> {
    const made = await this.#emptyOf(draft)
    if (made !== null) return made
    const gen = await this.make(draft)
    await this.#write(gen, { ...draft, sealed: true, rejected: false })
    return gen
  }

  /** An empty folder that is garbage until it is sealed. */
  async make(draft: GenDraft): Promise<string> {
    await this.check()
    const gen = `${draft.schema}-${await this.#nextNumber()}`
    // the note first: a folder without one would pass for state of an earlier version
    await this.#write(gen, { ...draft, sealed: false, rejected: false })
    await this.#disk.makeFolder(this.path(gen), 0o700)
    if (this.#user !== null) await giveFolder(this.path(gen), this.#user)
    await this.#disk.syncFolder(this.folder)
    return gen
  }

  /** All of it on disk, bottom-up, the app's own, and only then the note that says so. */
  async seal(gen: string, digest: string | null = null): Promise<void> {
    await sealTree(this.path(gen), this.#user ?? ourselves())
    await this.#disk.chmod(this.path(gen), 0o700)
    await this.#disk.syncFolder(this.folder)
    await this.#change(gen, { sealed: true, digest })
  }

  /** "What was written since the hand-over is never silently discarded." */
  async reject(gen: string): Promise<void> {
    await this.#change(gen, { rejected: true })
  }

  /** The symlink `live`, for programs that insist on one path, and for recovery. */
  async showLive(gen: string): Promise<void> {
    const path = join(this.folder, 'live')
    const found = await this.#disk.stat(path)
    if (found?.type === 'link' && (await this.#disk.readLink(path)) === gen) return
    await this.#disk.remove(`${path}.tmp`)
    await this.#disk.makeLink(`${path}.tmp`, gen)
    await this.#disk.rename(`${path}.tmp`, path)
    await this.#disk.syncFolder(this.folder)
  }

  /** Removes the unused output of an op: incomplete, or a copy of the data that is still in use. */
  async discard(op: number, pointer: Pointer | null): Promise<void> {
    const used = await this.#used(pointer)
    for (const { gen, meta } of await this.#noted()) {
      if (meta.op !== op || meta.rejected || used.includes(gen)) continue
      const isCopy = meta.from === pointer?.gen && (await this.#exists(meta.from))
      if (isCopy || !meta.sealed) await this.#remove(gen)
    }
  }

  /** Removes what was never sealed: left by a crash. */
  async sweep(pointer: Pointer | null = null): Promise<void> {
    const used = await this.#used(pointer)
    for (const { gen, meta } of await this.#noted()) {
      if (!meta.sealed && !meta.rejected && !used.includes(gen)) await this.#remove(gen)
    }
    await this.#disk.remove(join(this.folder, 'live.tmp'))
  }

  /** Removes the generations that `current` replaced, except those in `keep`. */
  async gc([current, ...keep]: readonly [current: string, ...keep: string[]]): Promise<void> {
    if (!(await this.#exists(current))) return
    const live = await this.live()
    // Oldest first, so that a crash does not cut the chain of records that leads to the rest.
    for (const gen of (await this.#replacedBy(current)).toReversed()) {
      if (gen !== live && !keep.includes(gen)) await this.#remove(gen)
    }
  }

  /** What was written to and is kept for the operator. */
  async rejected(): Promise<readonly string[]> {
    return (await this.#noted()).flatMap(({ gen, meta }) => (meta.rejected ? [gen] : []))
  }

  /** The generations recorded as migrated into `gen`, directly or in steps, newest first. */
  async #replacedBy(gen: string): Promise<readonly string[]> {
    const meta = await this.#readable(gen)
    if (meta === null || !meta.sealed || meta.from === null) return []
    const source = await this.#readable(meta.from)
    if (source === null || genNumber(meta.from) >= genNumber(gen)) return []
    const older = await this.#replacedBy(meta.from)
    // A downward migration can drop data, so its source is kept even if it was not marked.
    return source.rejected || source.schema > meta.schema ? older : [meta.from, ...older]
  }

  async #used(pointer: Pointer | null): Promise<readonly string[]> {
    return [pointer?.gen, pointer?.prev?.gen, await this.live()].filter(isGen)
  }

  async #exists(gen: string): Promise<boolean> {
    return (await this.#disk.stat(this.path(gen)))?.type === 'folder'
  }

  async #noted(): Promise<readonly { readonly gen: string; readonly meta: GenMeta }[]> {
    const noted: { gen: string; meta: GenMeta }[] = []
    for (const name of await this.#disk.list(this.folder)) {
      const gen = name.replace(/\.meta$/, '')
      if (name === gen || !isGen(gen)) continue
      const meta = await this.#readable(gen)
      if (meta !== null) noted.push({ gen, meta })
    }
    return noted
  }

  /** What cannot be read says nothing about the state beside it, least of all that it may go. */
  async #readable(gen: string): Promise<GenMeta | null> {
    try {
      return await this.metaOf(gen)
    } catch (error) {
      if (isOtaError(error, 'JOURNAL_DAMAGED') || isOtaError(error, 'JOURNAL_NEWER')) return null
      throw error
    }
  }

  async #emptyOf(draft: GenDraft): Promise<string | null> {
    for (const { gen, meta } of await this.#noted()) {
      const isSame = meta.op === draft.op && meta.schema === draft.schema && meta.from === null
      const isThere = await this.#exists(gen)
      if (draft.from === null && isSame && meta.sealed && !meta.rejected && isThere) return gen
    }
    return null
  }

  /** The folder before its note, which says that the rest may go; a full disk is no hindrance. */
  async #remove(gen: string): Promise<void> {
    // Of another user, who may have left a process that writes there: no path of it is followed.
    if (this.#user === null) await this.#disk.remove(this.path(gen))
    else await removeState(this.path(gen))
    await this.#disk.remove(`${this.path(gen)}.meta`)
    await this.#disk.syncFolder(this.folder)
  }

  async #change(gen: string, change: Partial<GenMeta>): Promise<void> {
    const meta = (await this.metaOf(gen)) ?? unnoted(gen)
    await this.#write(gen, { ...meta, ...change })
  }

  async #write(gen: string, meta: GenMeta): Promise<void> {
    await this.#disk.writeDurable(`${this.path(gen)}.meta`, encodeMeta(meta))
  }

  /** Above every number that is or was here: `last` remembers those that were removed. */
  async #nextNumber(): Promise<number> {
    const path = join(this.folder, 'last')
    const said = await this.#disk.read(path)
    const last = said === null ? 0 : Number(toText(said).trim())
    const names = await this.#disk.list(this.folder)
    const seen = names.map((name) => Number(/^\d+-(\d+)/.exec(name)?.[1] ?? 0))
    const next = Math.max(Number.isSafeInteger(last) ? last : 0, ...seen) + 1
    await this.#disk.writeDurable(path, fromText(`${next}\n`))
    return next
  }
}

/** A generation of before the notes: it is whole, and what made it is not known. */
function unnoted(gen: string): GenMeta {
  const schema = Number(gen.split('-')[0])
  return { schema, class: 'none', from: null, op: 0, sealed: true, rejected: false }
}

/** As root the program that filled it was another user. */
function ourselves(): Owner | null {
  const [uid, gid] = [process.getuid?.(), process.getgid?.()]
  return uid === 0 && gid !== undefined ? { uid, gid } : null
}
