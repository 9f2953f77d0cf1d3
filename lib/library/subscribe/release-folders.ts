import { resolve } from 'node:path'
import { equal, fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { attempt, isOtaError, orNull } from '../../core/base/errors.ts'
import type { Disk, Log } from '../../core/base/ports.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import type { Artifact } from '../../core/records/authority/release.ts'
import * as json from '../../core/records/json-format.ts'
import { selectArtifact } from '../../core/rollout/eligibility/select-artifact.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { FolderLookup } from '../../net/feed/folders/folder-server.ts'

const fetchesMax = 16
/** The latest fetches, oldest first. */
const fetchesFormat = json.array(json.struct({ release: json.string, folder: json.string }))

/** What a caller that installs the releases knows about serving them. */
export interface Seeding {
  /** Whether the program stays online, so that peers can count on its copies. */
  readonly seeds: boolean
  /** The folders that may hold a release. By default, those into which it was fetched. */
  foldersOf?(release: { readonly id: string; readonly label: string }): Promise<readonly string[]>
}

interface ReleaseFoldersDeps {
  readonly disk: Disk
  readonly log: Log
  readonly file: string
  readonly platform: string
  readonly seeding: Seeding | undefined
  readonly releases: () => readonly KnownRelease[]
  readonly running: () => string | null
}

/** Knows where the program keeps its releases, so that peers can download them from there. */
export class ReleaseFolders {
  readonly #deps: ReleaseFoldersDeps
  readonly #writes = new SerialQueue()
  #lastFetched: string | null = null

  constructor(deps: ReleaseFoldersDeps) {
    this.#deps = deps
  }

  /** Remembers a fetch across restarts. If that fails, the release is only not served. */
  async add(release: string, path: string): Promise<void> {
    const { disk, log, file, seeding } = this.#deps
    this.#lastFetched = release
    if (seeding?.foldersOf !== undefined) return
    const folder = resolve(path)
    const write = async (): Promise<void> => {
      const others = (await this.#fetches()).filter((one) => one.folder !== folder)
      const fetches = [...others, { release, folder }].slice(-fetchesMax)
      await disk.writeDurable(file, fromText(json.stringify(fetchesFormat, fetches)))
    }
    const error = await attempt(() => this.#writes.run(write))
    if (isOtaError(error)) log('subscribe.not-seeding', { release, text: error.message })
  }

  /** The key of the tree core that peers are most likely to need from here. */
  readonly offeredTree = (): Bytes | null => {
    const { seeding, releases, running } = this.#deps
    const name = seeding?.seeds === false ? null : (this.#lastFetched ?? running())
    const known = releases().find(({ id }) => toZ32(id) === name)
    return (known && this.#artifactOf(known)?.tree.key) ?? null
  }

  /** A rollback or a repeated release has the files of another, so those are tried too. */
  readonly find: FolderLookup = async (tree) => {
    const releases = this.#deps.releases()
    const artifacts = releases.map((known) => this.#artifactOf(known))
    const artifact = artifacts.find((one) => one !== null && equal(one.tree.key, tree))
    if (!artifact) return null
    const folders = new Set<string>()
    for (const [index, { id, body }] of releases.entries()) {
      const digest = artifacts[index]?.treeDigest
      if (digest === undefined || !equal(digest, artifact.treeDigest)) continue
      // The dot follows a symbolic link.
      for (const folder of await this.#foldersOf(toZ32(id), body.label)) folders.add(`${folder}/.`)
    }
    return { artifact, folders: [...folders] }
  }

  #artifactOf({ body }: KnownRelease): Artifact | null {
    return selectArtifact(body.artifacts, this.#deps.platform).artifact
  }

  async #foldersOf(id: string, label: string): Promise<readonly string[]> {
    const { seeding } = this.#deps
    if (seeding?.foldersOf !== undefined) return await seeding.foldersOf({ id, label })
    return (await this.#fetches()).flatMap(({ release, folder }) =>
      release === id ? [folder] : []
    )
  }

  async #fetches(): Promise<json.Infer<typeof fetchesFormat>> {
    const bytes = await orNull(() => this.#deps.disk.read(this.#deps.file))
    return bytes === null ? [] : json.parseOr(fetchesFormat, toText(bytes), () => [])
  }
}
