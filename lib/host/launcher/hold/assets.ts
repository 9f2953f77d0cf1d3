/** Decides which requests are for the assets of a release other than the one that would answer. */
import { join } from 'node:path'
import { readAssetIndex } from '../asset-index.ts'
import type { Request } from './request.ts'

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
  find(release: string, listen: string, request: Request): Asset | null {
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
