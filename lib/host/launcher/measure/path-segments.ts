/** Recognises the parts of a path that are identifiers by their form. */
import { METHODS } from 'node:http'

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
export function placeholderOf(segment: string): string | null {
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
