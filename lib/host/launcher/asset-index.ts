/**
 * `assets/index.json`: the front-end files of recent releases, which the daemon writes and the
 * proxies read. It is declared without a schema library, because the launcher loads no packages.
 */
import { join } from 'node:path'
import { readOrNull } from '../system/files.ts'
import { parseObject } from './json-lines.ts'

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
