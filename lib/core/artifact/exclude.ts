import ignore from 'ignore'
import { alloc, fromText } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { decodeUserText, lookAlikeHint, formatParseError } from '../base/user-text.ts'
import { MIB } from '../base/units.ts'

const ignoreFile = '.otaignore'
const execFile = '.otaexec'

export interface Exclusions {
  /** A disk whose folder listings omit the excluded paths, and whose `stat` follows `.otaexec`. */
  readonly disk: Disk
  /** Relative to the folder. The content of an excluded folder is not listed. */
  readonly excluded: readonly string[]
}

/** Applies the folder's `.otaexec`, its `.otaignore` and then `patterns`, all in gitignore syntax. */
export async function applyExclusions(
  source: Disk,
  folder: string,
  patterns: readonly string[] = []
): Promise<Exclusions> {
  if ((await source.stat(folder))?.type !== 'folder') return { disk: source, excluded: [] }
  const disk = await applyExecFile(source, folder)
  const lines = [...((await readPatterns(disk, folder, ignoreFile)) ?? []), ...patterns]
  if (lines.length === 0) return { disk, excluded: [] }
  const matches = compile(lines, 'ignored')
  const excluded: string[] = []
  const visit = async (prefix: string): Promise<void> => {
    for (const name of await disk.list(`${folder}/${prefix}`)) {
      const path = prefix + name
      const isFolder = (await disk.stat(`${folder}/${path}`))?.type === 'folder'
      if (matches(isFolder ? `${path}/` : path)) excluded.push(path)
      else if (isFolder) await visit(`${path}/`)
    }
  }
  await visit('')
  const hidden = new Set(excluded.map((path) => `${folder}/${path}`))
  const list = async (path: string): Promise<readonly string[]> => {
    const prefix = path.endsWith('/') ? path : `${path}/`
    return (await disk.list(path)).filter((name) => !hidden.has(prefix + name))
  }
  return { disk: { ...disk, list }, excluded }
}

/** Tests whether a line with `!` matches a path itself. Expects a slash after that of a folder. */
export async function readIncludes(
  disk: Disk,
  folder: string,
  patterns: readonly string[]
): Promise<(path: string) => boolean> {
  const lines = [...((await readPatterns(disk, folder, ignoreFile)) ?? []), ...patterns]
  return compile(lines, 'unignored')
}

/**
 * Combines `.gitignore` files as git does. The keys are their folders, outermost first, each as a
 * pattern that ends in a slash. The result expects a slash after the path of a folder.
 */
export function compileGitignores(files: ReadonlyMap<string, string>): (path: string) => boolean {
  const lines = [...files].flatMap(([folder, text]) =>
    text.split('\n').flatMap((line) => {
      const [, sign = '', pattern = ''] = /^(!?)(.*)$/s.exec(normalize(line)) ?? []
      if (pattern === '' || line.startsWith('#')) return []
      const isAnchored = pattern.slice(0, -1).includes('/')
      return sign + folder + (isAnchored ? pattern.replace(/^\//, '') : `**/${pattern}`)
    })
  )
  return compile(lines, 'ignored')
}

/** With `.otaexec`, exactly the files it matches are executable, on every platform. */
async function applyExecFile(disk: Disk, folder: string): Promise<Disk> {
  const lines = await readPatterns(disk, folder, execFile)
  if (lines === null) return disk
  const matches = compile(lines, 'ignored')
  const stat: Disk['stat'] = async (path) => {
    const found = await disk.stat(path)
    if (found?.type !== 'file' || !path.startsWith(`${folder}/`)) return found
    return { ...found, exec: matches(path.slice(folder.length + 1)) }
  }
  return { ...disk, stat }
}

/** The result expects a slash after the path of a folder. */
function compile(
  lines: readonly string[],
  verdict: 'ignored' | 'unignored'
): (path: string) => boolean {
  const patterns = lines.flatMap((line) => [
    ...new Set([line, normalize(line)].flatMap((one) => [one, ...accentForms(one)]))
  ])
  const rules = ignore({ ignorecase: false, allowRelativePaths: true }).add(patterns.map(byteWise))
  return (path) => {
    const found = rules.test(byteWise(path))
    // A folder and a file in it can be written in different forms.
    return (found.ignored || found.unignored ? found : rules.test(byteWise(path.normalize())))[
      verdict
    ]
  }
}

/** A letter and its accent can be one character or two, and look the same. */
function accentForms(text: string): readonly string[] {
  // In a class, the letter alone would match.
  return (['NFC', 'NFD'] as const).map((form) =>
    text.replaceAll(/\[[^\]]*\]|([^[]+)/g, (all, plain?: string) => plain?.normalize(form) ?? all)
  )
}

/** Git matches bytes, so each byte outside ASCII becomes a letter of its own. */
function byteWise(text: string): string {
  return text.replaceAll(/\P{ASCII}/gu, (character) =>
    String.fromCharCode(...Array.from(fromText(character), (byte) => 0x100 + byte))
  )
}

/**
 * In git, stray white space or a leading `./` stops a match. Here that would publish the file, so
 * a pattern also applies without them.
 */
function normalize(pattern: string): string {
  return pattern
    .trimStart()
    .replace(/(?<!\\)\s+$/, '')
    .replace(/^(!?)\.\//, '$1/')
}

/** Null if there is no such file. */
async function readPatterns(
  disk: Disk,
  folder: string,
  name: string
): Promise<readonly string[] | null> {
  const path = `${folder}/${name}`
  const stat = await disk.stat(path)
  if (stat === null) return null
  if (stat.type !== 'file' || stat.size > MIB) {
    throw new OtaError('BAD_TREE', `${name} must be a regular file of at most 1 MiB`)
  }
  const text = decodeUserText((await disk.read(path)) ?? alloc(0))
  if (typeof text !== 'string') {
    throw new OtaError('BAD_TREE', `${name}, ${formatParseError(text)}`, { hint: text.hint })
  }
  const lines = text.split('\n')
  for (const [index, line] of lines.entries()) {
    const invisible = /^[^#]*?(\p{Cf})/u.exec(line.trim())?.[1]
    if (invisible === undefined) continue
    throw new OtaError('BAD_TREE', `${name}, line ${index + 1}: ${lookAlikeHint(invisible)}`)
  }
  return lines
}
