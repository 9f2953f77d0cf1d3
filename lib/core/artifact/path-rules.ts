/** Rules that keep the paths in a release tree safe and portable, and the report of all entries that break them. */
import { equal, fromText, textBytes, toText, type Bytes } from '../base/bytes.ts'
import { attempt, isOtaError, OtaError } from '../base/errors.ts'
import { fileBytesMax, pathBytesMax, pathDepthMax, pathPartBytesMax } from '../base/limits.ts'
import { GIB } from '../base/units.ts'

const windowsDeviceNames = new Set(['con', 'prn', 'aux', 'nul'])
for (let n = 0; n <= 9; n += 1) windowsDeviceNames.add(`com${n}`).add(`lpt${n}`)

/** Characters rejected on every platform: control characters, `\` and `:`. */
// oxlint-disable-next-line no-control-regex -- the controls are what is looked for
const forbiddenChars = /[\u0000-\u001f\u007f-\u009f\\:]/u
const nfcHint = 'macOS creates such names: rename it, or run "convmv -f utf8 -t utf8 --nfc"'
const renameHint = 'such names are special on some systems: rename or exclude them'
const shortenHint = 'shorten or exclude long paths'
export const forbiddenOnWindows = /[<>"|?*]/u
/** Fast path: printable ASCII needs no normalisation. */
const printableAscii = /^[\u0020-\u007e]*$/u
const ordinaryPart = `(?!(?:${[...windowsDeviceNames].join('|')})(?:[./]|$))[\\w.@+-]*[\\w@+-]`
/** Most paths match this, and then break no rule except perhaps a length limit. */
const ordinaryPath = new RegExp(`^${ordinaryPart}(?:/${ordinaryPart}){0,${pathDepthMax - 1}}$`, 'i')

/** A `BAD_TREE` error for a path, JSON-quoted to keep control characters out of terminals. */
export function badPath(path: string, reason: string, hint: string | null = null): OtaError {
  const facts = { path }
  const shown = path.length > pathBytesMax ? `${path.slice(0, 64)}…${path.slice(-64)}` : path
  const text = `${JSON.stringify(shown)} ${reason}`
  return new OtaError('BAD_TREE', text, hint === null ? { facts } : { facts, hint })
}

export function tooDeep(path: string): OtaError {
  return badPath(path, `is deeper than ${pathDepthMax} folders`, shortenHint)
}

export function fileTooLarge(path: string): OtaError {
  const hint = 'divide a large file, or let the app download it'
  return badPath(path, `is larger than ${fileBytesMax / GIB} GiB`, hint)
}

/** Decodes a path. Throws `BAD_TREE` if it is not valid UTF-8. */
export function pathFromBytes(bytes: Bytes): string {
  const path = toText(bytes)
  // Invalid bytes decode to this character.
  if (!path.includes('\ufffd') || equal(fromText(path), bytes)) return path
  throw badPath(path, 'is not UTF-8')
}

/**
 * Throws `BAD_TREE` unless the path is relative, in NFC, free of control characters and device
 * names, and within the length and depth limits. `platform` is Node's `platform-arch`;
 * `win32-*` is stricter.
 */
export function checkPath(path: string, platform: string): void {
  if (path.length <= pathPartBytesMax && ordinaryPath.test(path)) return
  if (textBytes(path) > pathBytesMax) {
    throw badPath(path, `is a path of more than ${pathBytesMax} bytes`, shortenHint)
  }
  if (path.normalize('NFC') !== path) {
    throw badPath(path, 'has a decomposed character (not Unicode normal form C)', nfcHint)
  }
  if (forbiddenChars.test(path)) {
    throw badPath(path, 'has a control character, a backslash or a colon', renameHint)
  }
  if (platform.startsWith('win32') && forbiddenOnWindows.test(path)) {
    throw badPath(path, 'has a character that is not allowed on Windows', renameHint)
  }
  const parts = path.split('/')
  if (parts.length > pathDepthMax) throw tooDeep(path)
  for (const part of parts) checkPart(path, part)
}

function checkPart(path: string, part: string): void {
  if (part === '') throw badPath(path, 'has an empty part: it must be relative and normalised')
  if (part === '.' || part === '..') throw badPath(path, `has the part "${part}"`)
  if (part.endsWith('.') || part.endsWith(' '))
    throw badPath(path, 'has a part ending in dot or space', renameHint)
  if (textBytes(part) > pathPartBytesMax) {
    throw badPath(path, `has a part of more than ${pathPartBytesMax} bytes`, shortenHint)
  }
  const dot = part.indexOf('.')
  const base = (dot === -1 ? part : part.slice(0, dot)).toLowerCase()
  if (windowsDeviceNames.has(base))
    throw badPath(path, `has the Windows device name "${base}"`, renameHint)
}

/**
 * Case-folds a path so that names a file system may treat as equal compare equal. Upper-casing
 * first makes ß match ss (node-tar CVE-2026-23950).
 */
export function foldPathCase(path: string): string {
  if (printableAscii.test(path)) return path.toLowerCase()
  return path.normalize('NFC').toUpperCase().toLowerCase().normalize('NFC')
}

/** Outermost first: `a/b/c` gives `a` and `a/b`. */
export function ancestorFolders(path: string): string[] {
  const folders: string[] = []
  for (let slash = path.indexOf('/'); slash !== -1; slash = path.indexOf('/', slash + 1)) {
    folders.push(path.slice(0, slash))
  }
  return folders
}

/** Its message stays short enough for a node's log; `ota-publish` prints the whole list. */
export class RefusedPaths extends OtaError {
  readonly errors: readonly OtaError[]

  constructor(first: OtaError, errors: readonly OtaError[]) {
    super('BAD_TREE', `${first.message}, and ${errors.length - 1} more refused`, {
      ...(first.hint !== null && { hint: first.hint }),
      facts: { ...first.facts, refused: errors.length }
    })
    this.errors = errors
  }
}

export class Refusals {
  readonly #byPath = new Map<string, OtaError>()

  get isEmpty(): boolean {
    return this.#byPath.size === 0
  }

  /** Takes an error of `badPath`. Keeps one per path, and none below a refused folder. */
  add(error: OtaError): void {
    const path = String(error.facts['path'])
    if ([...ancestorFolders(path), path].some((name) => this.#byPath.has(name))) return
    this.#byPath.set(path, error)
  }

  /** Returns null if `check` refuses a path. */
  attempt<T>(check: () => T): T | null {
    const result = attempt(check, 'BAD_TREE')
    if (!isOtaError(result)) return result
    this.add(result)
    return null
  }

  throwIfAny(): void {
    const errors = [...this.#byPath.values()]
    const [first] = errors
    if (first !== undefined) throw errors.length === 1 ? first : new RefusedPaths(first, errors)
  }
}
