import { readFileSync } from 'node:fs'
import { replaceFileSync } from '../../system/files.ts'
import { bestEffort } from '../../system/system-errors.ts'
import type { ReleaseAssets } from '../http-proxy/assets.ts'
import { hashedName, hashOf, isBuildOutput, RouteTable } from './route-table.ts'

const saveIntervalMs = 60_000
/** A name, followed by ` +` if the route has answered with a body. */
const storedRoute = /^([A-Z-]+ \/[!-~]*)( \+)?$/
const storedListener = /^(?:TCP|TLS) [^/]+$/

/**
 * What has worked, under either version. The names are stored, one per line, so that they still
 * match the baseline after the launcher restarts.
 */
export class RouteMemory {
  readonly table = new RouteTable()
  /** `TCP name` and `TLS name` of the listen entries on which the app has answered. */
  readonly listeners = new Set<string>()
  /** Hashes of exact paths; newer ones overwrite older ones. */
  readonly #worked = new Uint32Array(65_536)
  /** By release, the names of its files that hold a build hash. */
  #hashed = new Map<string, ReadonlySet<string>>()
  #path: string | null = null
  #saved = ''
  #savedMs = -Infinity

  markWorked(key: string): void {
    const hash = hashOf(key)
    this.#worked[hash % this.#worked.length] = hash
  }

  hasWorked(key: string): boolean {
    const hash = hashOf(key)
    return this.#worked[hash % this.#worked.length] === hash
  }

  setHashedFiles(releases: readonly Pick<ReleaseAssets, 'release' | 'hashed'>[]): void {
    this.#hashed = new Map(releases.map(({ release, hashed }) => [release, new Set(hashed)]))
  }

  /**
   * Whose hashed file a request names, as seen by `release`; null if that is unknown. A file that no
   * tree lists, such as an embedded one, is known by having worked.
   */
  buildOf(key: string, release: string): 'own' | 'other' | null {
    const name = hashedName(key)
    if (name === null) return null
    if (this.#hashed.get(release)?.has(name) === true) return 'own'
    const isListed = [...this.#hashed.values()].some((names) => names.has(name))
    return isListed || (isBuildOutput(key) && this.hasWorked(key)) ? 'other' : null
  }

  /** Names in a missing or damaged file are learned again. */
  load(path: string, nowMs: number): void {
    this.#path = path
    bestEffort(() => void (this.#saved = readFileSync(path, 'latin1')))
    for (const line of this.#saved.split('\n').slice(0, -1)) {
      const [, name, body] = storedRoute.exec(line) ?? []
      const route = name === undefined ? null : this.table.restore(name, nowMs)
      if (route !== null) route.hasBody = body !== undefined
      else if (storedListener.test(line)) this.listeners.add(line)
    }
  }

  /** Writes changed names, at most once a minute if given the time. */
  save(nowMs = Infinity): void {
    const path = this.#path
    if (path === null || nowMs - this.#savedMs < saveIntervalMs) return
    const routes = [...this.table.routes].map(({ name, hasBody }) => (hasBody ? `${name} +` : name))
    const text = [...this.listeners, ...routes, ''].join('\n')
    if (text === this.#saved) return
    this.#savedMs = nowMs
    bestEffort(() => {
      replaceFileSync(path, text, { encoding: 'latin1' })
      this.#saved = text
    })
  }
}
