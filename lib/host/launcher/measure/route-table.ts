/** Groups request paths into routes, by replacing the segments that are identifiers. */
import { METHODS } from 'node:http'
import { maxRoutes } from '../../../core/records/measurement.ts'

/** Stands for an identifier. */
const idSegment = ':id'
/** Longer paths are cut, which bounds the work and memory per request. */
const maxPathLength = 256
const maxSegmentLength = 80

const knownMethods = new Set([...METHODS, 'QUERY'])
const staticFile =
  /\.(m?js|css|map|wasm|png|jpe?g|gif|svg|webp|avif|ico|woff2?|ttf|otf|mp[34]|webm|pdf|zip|t?gz)$/i
const format = /\.(json|xml|html?|csv|txt|rss|atom|data)$/
const foreignCharacter = /[^\w.~:$%-]|%40|%2[bf]|%3d/i
const escapes = /%[\da-f]{2}/gi
const numeric = /^[\d._:-]*\d[\d._:-]*$/
const hexadecimal = /^(?=.*\d)[\da-f]{7,}$|^[\da-f]{16,}$/i
const manyDigits = /(?:\d\D*){4}|(?:\d+\D+){2}\d/
const unbrokenLetters = /[a-z]{28}/
const words = /[A-Z]?[a-z]+|[A-Z]|\d/g
const fingerprint = /[./-](?=[\w-]*[\dA-Z])[\w-]{8,}[./]/
const buildOutput =
  /\.(?:m?js|css|map|wasm|woff2?|ttf|otf)$|\/(?:assets|static|_next|_nuxt|_astro|_app)\//

/** `METHOD /path`, without the query and the host. */
export function requestKey(method: string, target: string): string {
  const path = target.startsWith('/') ? target : target.replace(/^[^/?]*(?:\/\/[^/?]*)?\/?/, '/')
  const query = path.indexOf('?')
  const end = Math.min(query < 0 ? path.length : query, maxPathLength)
  const name = knownMethods.has(method) ? method : 'OTHER'
  return `${name} ${end === path.length ? path : path.slice(0, end)}`
}

/**
 * The placeholder for a segment, or null if it may be a fixed word. Static files are grouped by
 * type, because their names often change with each build.
 */
function placeholderOf(segment: string): string | null {
  const type = staticFile.exec(segment)?.[0]
  if (type !== undefined) return `:file${type.toLowerCase()}`
  const suffix = format.exec(segment)?.[0] ?? ''
  return isIdentifier(segment.slice(0, segment.length - suffix.length)) ? idSegment + suffix : null
}

/** Whether a static file's path holds a build hash, so that the next release removes the file. */
export function isFingerprinted(path: string): boolean {
  return (staticFile.test(path) || path.includes('/_next/data/')) && fingerprint.test(path)
}

/** What a hashed file's URL and its path in a tree have in common; null for another file. */
export function hashedName(path: string): string | null {
  if (!isFingerprinted(path)) return null
  // Next.js puts the hash of some files into their folder's name.
  return /(?<=\/)(?=[\w-]*[\dA-Z])[\w-]{20,}\/[^/]+$|[^/]+$/.exec(path)?.[0] ?? null
}

/** Tells the files of a front-end build from uploads, whose names can look hashed too. */
export function isBuildOutput(path: string): boolean {
  return buildOutput.test(path)
}

function isIdentifier(segment: string): boolean {
  if (segment.length > maxSegmentLength || foreignCharacter.test(segment)) return true
  const text = segment.replaceAll(escapes, '~')
  if ([numeric, hexadecimal, manyDigits, unbrokenLetters].some((form) => form.test(text))) {
    return true
  }
  // Random text falls into far more words than camel case does.
  const lettersPerWord = text.length / (text.match(words)?.length ?? 0)
  const isLong = text.length >= (/\d/.test(text) ? 16 : 20)
  return text.length >= 10 && lettersPerWord < (isLong ? 3 : 2)
}

export interface RouteEntry {
  /** Rises with each route that is added. */
  readonly id: number
  readonly name: string
  /** Whether one of its answers with status 200 had a body. */
  hasBody: boolean
  /** Its successes since `sinceMs`; older ones fade. */
  uses: number
  sinceMs: number
}

/** One segment of the paths that have worked. */
interface Branch {
  readonly path: string
  readonly children: Map<string, Branch>
  /** By method. */
  readonly routes: Map<string, RouteEntry>
  uses: number
}

/** Stands for the words at one position that are too rare for a route of their own. */
export const anySegment = '*'
const maxDepth = 8
/** A position with more words than this may hold data, such as slugs or user names. */
const maxFreeWords = 24
/** Beyond this many routes, no word gets a route at its first use. */
const maxFreeRoutes = maxRoutes / 2
/** Nor does a position with this many words get more, so that data leaves room for real routes. */
const maxWords = 100
const maxBranches = 4 * maxRoutes
/** The successes after which any word gets a route. */
const frequentUses = 20
/** Below this, a word loses its route when room is needed. */
const rareUses = 3
const maxCandidates = 2_048
const halfLifeMs = 3_600_000
/** Uses fade only under working traffic, so that an outage does not erase the routes. */
const halfLifeUses = 1_000
const pruneIntervalMs = 60_000

/**
 * Names routes, in bounded memory and alike for both versions. Only requests that succeed add
 * names, so neither a scanner nor a broken version can displace one. A word is kept at its first
 * success, unless its position has many words: there only frequent ones are, and the rest share `*`.
 */
export class RouteTable {
  /** In the order of their ids. */
  readonly routes = new Set<RouteEntry>()
  readonly #root = newBranch('')
  /** Approximate counts of the words without a route (Misra-Gries), by hash. */
  readonly #candidates = new Map<number, number>()
  #branches = 0
  #lastId = 0
  /** The hold proxy reports the requests for one path together. */
  #latest = { key: '', method: '', segments: segmentsOf('') }
  #fadedMs: number | null = null
  #usesSinceFade = 0
  #prunedMs = -Infinity

  /** The route of a `requestKey`, if requests like it have succeeded. */
  find(key: string): RouteEntry | null {
    let branch: Branch | undefined = this.#root
    for (const segment of segmentsOf(key)) {
      const children: ReadonlyMap<string, Branch> = branch.children
      const name = children.has(segment) ? segment : placeholderOf(segment)
      branch = children.get(name ?? anySegment)
      if (branch === undefined) return null
    }
    return branch.routes.get(methodOf(key)) ?? null
  }

  /** Records a success and returns its route; null if the table is full. */
  learn(key: string, nowMs: number): RouteEntry | null {
    this.#maintain(nowMs)
    let branch: Branch | null = this.#root
    let isCrowded = this.routes.size >= maxFreeRoutes
    if (key !== this.#latest.key)
      this.#latest = { key, method: methodOf(key), segments: segmentsOf(key) }
    const { method, segments } = this.#latest
    for (const segment of segments) {
      isCrowded ||= branch.children.has(anySegment)
      branch = branch.children.get(segment) ?? this.#branchFor(branch, segment, isCrowded)
      if (branch === null) return null
      branch.uses++
    }
    const route = this.#routeOf(branch, method, nowMs)
    if (route !== null) route.uses++
    return route
  }

  /** Adds a route by the name that an earlier launcher gave it. */
  restore(name: string, nowMs: number): RouteEntry | null {
    let branch: Branch | null = this.#root
    for (const segment of segmentsOf(name)) {
      branch = this.#child(branch, segment)
      if (branch === null) return null
      branch.uses = frequentUses
    }
    return this.#routeOf(branch, methodOf(name), nowMs)
  }

  #branchFor(parent: Branch, segment: string, isCrowded: boolean): Branch | null {
    const placeholder = placeholderOf(segment)
    if (placeholder !== null) return this.#child(parent, placeholder)
    if (!isCrowded) {
      if (parent.children.size < maxFreeWords) return this.#child(parent, segment)
      this.#removeRareWords(parent)
    }
    const hasRoom = this.routes.size < maxFreeRoutes || parent.children.size < maxWords
    const isKept =
      hasRoom && !this.#isFull && this.#isFrequent(hashOf(segment, hashOf(parent.path)))
    const word = isKept ? this.#child(parent, segment) : null
    if (word === null) return this.#child(parent, anySegment)
    word.uses = frequentUses
    return word
  }

  /** Leaves room for the placeholders. */
  get #isFull(): boolean {
    return this.routes.size >= 0.9 * maxRoutes || this.#branches >= 0.9 * maxBranches
  }

  #isFrequent(word: number): boolean {
    const candidates = this.#candidates
    const uses = (candidates.get(word) ?? 0) + 1
    if (uses >= frequentUses) return candidates.delete(word)
    if (uses > 1 || candidates.size < maxCandidates) candidates.set(word, uses)
    else this.#lowerCandidates((count) => count - 1)
    return false
  }

  #lowerCandidates(lower: (uses: number) => number): void {
    for (const [word, uses] of this.#candidates) {
      if (lower(uses) > 0) this.#candidates.set(word, lower(uses))
      else this.#candidates.delete(word)
    }
  }

  #child(parent: Branch, segment: string): Branch | null {
    const known = parent.children.get(segment)
    if (known !== undefined || this.#branches >= maxBranches) return known ?? null
    // A substring would keep its whole URL in memory.
    const copy = Buffer.from(segment, 'latin1').toString('latin1')
    const child = newBranch(`${parent.path}/${copy}`)
    parent.children.set(copy, child)
    this.#branches++
    return child
  }

  #routeOf(branch: Branch, method: string, nowMs: number): RouteEntry | null {
    const known = branch.routes.get(method)
    if (known !== undefined || this.routes.size >= maxRoutes) return known ?? null
    const name = `${method} ${branch.path === '' ? '/' : branch.path}`
    const route = { id: ++this.#lastId, name, hasBody: false, uses: 0, sinceMs: nowMs }
    branch.routes.set(method, route)
    this.routes.add(route)
    return route
  }

  #maintain(nowMs: number): void {
    this.#fadedMs ??= nowMs
    const isDue = ++this.#usesSinceFade >= halfLifeUses && nowMs - this.#fadedMs >= halfLifeMs
    if (!isDue && !(this.#isFull && nowMs - this.#prunedMs >= pruneIntervalMs)) return
    this.#prunedMs = nowMs
    this.#prune(this.#root, this.routes.size >= maxFreeRoutes, isDue ? 0.5 : 1)
    if (!isDue) return
    this.#fadedMs = nowMs
    this.#usesSinceFade = 0
    this.#lowerCandidates((uses) => uses >> 1)
    for (const route of this.routes) {
      route.uses /= 2
      route.sinceMs = (route.sinceMs + nowMs) / 2
    }
  }

  #prune(branch: Branch, isParentCrowded: boolean, weight: number): void {
    const isCrowded = isParentCrowded || branch.children.has(anySegment)
    for (const [segment, child] of branch.children) {
      if (isCrowded && child.uses < rareUses) this.#remove(branch, segment, child)
      else this.#prune(child, isCrowded, weight)
      child.uses *= weight
    }
  }

  #removeRareWords(parent: Branch): void {
    for (const [segment, child] of parent.children) {
      if (child.uses < rareUses && !segment.startsWith(':')) this.#remove(parent, segment, child)
    }
  }

  #remove(parent: Branch, segment: string, branch: Branch): void {
    for (const [name, child] of branch.children) this.#remove(branch, name, child)
    for (const route of branch.routes.values()) this.routes.delete(route)
    parent.children.delete(segment)
    this.#branches--
  }
}

/** FNV-1a, cut to a small integer. */
export function hashOf(text: string, seed = 0x11c9dc5): number {
  let hash = seed
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x1000193)
  return (hash ^ (hash >>> 15)) & 0x3fffffff
}

function newBranch(path: string): Branch {
  return { path, children: new Map(), routes: new Map(), uses: 0 }
}

function methodOf(key: string): string {
  return key.slice(0, key.indexOf(' '))
}

function segmentsOf(key: string): readonly string[] {
  const segments: string[] = []
  for (let at = key.indexOf(' ') + 2; at < key.length && segments.length < maxDepth;) {
    const slash = key.indexOf('/', at)
    const end = slash < 0 ? key.length : slash
    if (end > at) segments.push(key.slice(at, end))
    at = end + 1
  }
  return segments
}
