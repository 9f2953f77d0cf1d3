/** Finds the front-end files of other releases, which browsers still request after a handover. */
import { join } from 'node:path'
import { readOrNull } from '../../system/files.ts'
import { parseObject } from '../unix-socket.ts'
import type { ProxiedRequest } from './message.ts'

// `assets/index.json`: the front-end files of recent releases, which the daemon writes and the
// proxies read. It is declared without a schema library, because the launcher loads no packages.

export interface ReleaseAssets {
  readonly release: string
  /** The names of all its files that hold a build hash. */
  readonly hashed: readonly string[]
  /** By `LISTEN:/path`, the name of the file beside the index. Null if no folders are named. */
  readonly files: Readonly<Record<string, string>> | null
  /** When the release was removed from this node. */
  readonly removedMs: number | null
}

export const assetIndexFile = 'index.json'

export function assetFolder(home: string): string {
  return join(home, 'assets')
}

export function encodeAssetIndex(index: readonly ReleaseAssets[]): string {
  const releases = index.map(({ release, hashed, files, removedMs }) => ({
    release,
    hashed,
    files,
    removedMs
  }))
  return JSON.stringify({ v: 1, releases })
}

/** Oldest first. What is missing or damaged is left out, and the daemon writes it again. */
export function readAssetIndex(folder: string): readonly ReleaseAssets[] {
  const text = readOrNull(join(folder, assetIndexFile))?.toString()
  const { v, releases } = parseObject(text ?? '') ?? {}
  return v === 1 && Array.isArray(releases) ? releases.filter(isReleaseAssets) : []
}

function isReleaseAssets(value: unknown): value is ReleaseAssets {
  const { release, hashed, files, removedMs }: Record<string, unknown> = Object(value)
  return (
    typeof release === 'string' &&
    Array.isArray(hashed) &&
    typeof files === 'object' &&
    Object.values(files ?? {}).every((name) => /^[\da-f]{64}$/.test(String(name))) &&
    (removedMs === null || typeof removedMs === 'number')
  )
}

export interface Asset {
  readonly url: string
  readonly hash: string
  readonly path: string
}

export class Assets {
  readonly #folder: string
  /** By release, the files that only others have. Nothing in a request becomes part of a path. */
  readonly #lacking = new Map<string, ReadonlyMap<string, string>>()

  constructor(folder: string) {
    this.#folder = folder
    const index = readAssetIndex(folder)
    const all = [...new Map(index.flatMap(({ files }) => Object.entries(files ?? {})))]
    for (const { release, files } of index) {
      const lacking = files === null ? [] : all.filter(([key]) => !Object.hasOwn(files, key))
      if (lacking.length > 0) this.#lacking.set(release, new Map(lacking))
    }
  }

  /** Null if the request is for the app. */
  find(release: string, listen: string, request: ProxiedRequest): Asset | null {
    const lacking = this.#lacking.get(release)
    if (lacking === undefined || !request.isRepeatable || request.isUpgrade) return null
    const { method, url: target } = request.head
    if (method !== 'GET' && method !== 'HEAD') return null
    const url = decodePath(target)
    const hash = lacking.get(`${listen}:${url}`)
    return hash === undefined ? null : { url, hash, path: join(this.#folder, hash) }
  }
}

function decodePath(target: string): string {
  const query = target.indexOf('?')
  const path = query < 0 ? target : target.slice(0, query)
  try {
    return path.includes('%') ? decodeURIComponent(path) : path
  } catch (error) {
    if (error instanceof URIError) return ''
    throw error
  }
}
