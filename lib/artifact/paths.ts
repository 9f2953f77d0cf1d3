import { fromText, toText, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import { pathBytesMax, pathDepthMax, pathPartBytesMax } from '../base/limits.ts'

const devices = new Set(['con', 'prn', 'aux', 'nul'])
for (let n = 0; n <= 9; n += 1) devices.add(`com${n}`).add(`lpt${n}`)

/** Characters that no platform of ours takes in a name: controls, `\` and `:`. */
// oxlint-disable-next-line no-control-regex -- the controls are what is looked for
const neverInPath = /[\u0000-\u001f\u007f-\u009f\\:]/u
const apart = 'macOS writes names so: rename it, by hand or with "convmv -f utf8 -t utf8 --nfc"'
const neverOnWindows = /[<>"|?*]/u
/** Most paths: one byte a character, and one form. */
const plainText = /^[\u0020-\u007e]*$/u

/** The refusal that names the path; quotes are JSON's, so that no control reaches a terminal. */
export function badPath(path: string, why: string, hint: string | null = null): OtaError {
  const facts = { path }
  const text = `${JSON.stringify(path)} ${why}`
  return new OtaError('BAD_TREE', text, hint === null ? { facts } : { facts, hint })
}

/** The path that these bytes spell; `BAD_TREE` if they are not UTF-8. */
export function pathFromBytes(bytes: Bytes): string {
  const path = toText(bytes)
  const back = fromText(path)
  if (back.byteLength !== bytes.byteLength || back.some((byte, i) => byte !== bytes[i])) {
    throw badPath(path, 'is not UTF-8')
  }
  return path
}

/**
 * Throws `BAD_TREE` for a path that is not relative, NFC, free of controls and device names, or too
 * long or deep (S33). `platform` is Node's `platform-arch`; `win32-*` refuses more.
 */
export function checkPath(path: string, platform: string): void {
  const isPlain = plainText.test(path)
  if (sizeOf(path, isPlain) > pathBytesMax) {
    throw badPath(path.slice(0, 64), `is a path of more than ${pathBytesMax} bytes`)
  }
  if (!isPlain && path.normalize('NFC') !== path) {
    throw badPath(path, 'has an accent as a character of its own (not normal form C)', apart)
  }
  if (neverInPath.test(path)) {
    const hint = 'some systems take these for something else: rename it'
    throw badPath(path, 'has a control character, a backslash or a colon', hint)
  }
  if (platform.startsWith('win32') && neverOnWindows.test(path)) {
    throw badPath(path, 'has a character that Windows refuses')
  }
  const parts = path.split('/')
  if (parts.length > pathDepthMax) throw badPath(path, `is deeper than ${pathDepthMax} folders`)
  for (const part of parts) checkPart(path, part, isPlain)
}

function sizeOf(text: string, isPlain: boolean): number {
  return isPlain ? text.length : fromText(text).byteLength
}

function checkPart(path: string, part: string, isPlain: boolean): void {
  if (part === '') throw badPath(path, 'has an empty part: it must be relative and plain')
  if (part === '.' || part === '..') throw badPath(path, `has the part "${part}"`)
  if (part.endsWith('.') || part.endsWith(' '))
    throw badPath(path, 'has a part ending in dot or space')
  if (sizeOf(part, isPlain) > pathPartBytesMax) {
    throw badPath(path, `has a part of more than ${pathPartBytesMax} bytes`)
  }
  const dot = part.indexOf('.')
  const base = (dot === -1 ? part : part.slice(0, dot)).toLowerCase()
  if (devices.has(base)) throw badPath(path, `has the Windows device name "${base}"`)
}

/**
 * What two paths share when some file system takes one for the other. Upper case first: ß and ss
 * become one (node-tar CVE-2026-23950).
 */
export function fold(path: string): string {
  if (plainText.test(path)) return path.toLowerCase()
  return path.normalize('NFC').toUpperCase().toLowerCase().normalize('NFC')
}

/** The folders above a path, outermost first: `a/b/c` gives `a`, `a/b`. */
export function foldersOf(path: string): string[] {
  const folders: string[] = []
  for (let at = path.indexOf('/'); at !== -1; at = path.indexOf('/', at + 1)) {
    folders.push(path.slice(0, at))
  }
  return folders
}
