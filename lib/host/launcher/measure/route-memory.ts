import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { bestEffort } from '../../system/system-errors.ts'
import { hashOf, RouteTable } from './route-table.ts'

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
      writeFileSync(`${path}.tmp`, text, { encoding: 'latin1', mode: 0o600 })
      renameSync(`${path}.tmp`, path)
      this.#saved = text
    })
  }
}
