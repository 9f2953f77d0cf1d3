/**
 * `image.json`: the configuration of an image, and the owners, modes, times, links and names of its
 * files. Nodes apply it as root, so no accepted path leaves the root or passes through a link.
 */
import * as v from 'valibot'
import { fromChars, fromText, toChars, toText, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { manifestBytesMax, pathPartBytesMax, treeEntriesMax } from '../../base/limits.ts'
import * as json from '../json-format.ts'
import type { ImageEntry, ImageMetadata } from './types.ts'

export const imageMetadataFile = 'image.json'
/** The folder of a release that holds the image's regular files. */
export const imageRootFolder = 'rootfs'
/** Linux's limit for a path or the target of a link. */
const imagePathBytesMax = 4_095
export const imageIdMax = 0xffff_fffe
export const imageTimeMax = 2 ** 33
/** Permissions and the sticky bit. */
export const imageModeBits = 0o1777

const text = json.matching(/^[^\0]*$/)
const configFormat = json.struct({
  entrypoint: json.array(text),
  cmd: json.array(text),
  env: json.array(json.matching(/^[^=\0]+=[^\0]*$/)),
  workdir: json.matching(/^(?:\/[^\0]*)?$/),
  user: text,
  stopSignal: json.matching(/^(?:SIG[A-Z0-9+-]+)?$/),
  volumes: json.array(json.matching(/^(?:\/(?!\.\.?(?:\/|$))[^/\0]+)+$/))
})

const integer = (min: number, max: number): v.GenericSchema<unknown, number> =>
  v.pipe(v.number(), v.integer(), v.minValue(min), v.maxValue(max))
const escaped = v.pipe(v.string(), v.regex(/^(?:[ -$&-~]|%(?!00)[0-9A-F]{2})*$/))
const id = integer(0, imageIdMax)
const mode = v.pipe(v.string(), v.regex(/^1?[0-7]{3}$/))
/** May also have the set-group-ID bit. */
const folderMode = v.pipe(v.string(), v.regex(/^[1-3]?[0-7]{3}$/))
/** Relative to the previous row, so that a rebuild which moves all times changes few rows. */
const timeStep = integer(-imageTimeMax, imageTimeMax)
const storedName = v.pipe(v.string(), v.regex(/^%[\w.+-]{1,200}$/))
const rowSchema = v.union([
  v.strictTuple([v.literal('f'), escaped, id, id, timeStep, mode, v.optional(storedName)]),
  v.strictTuple([v.literal('d'), escaped, id, id, timeStep, folderMode]),
  v.strictTuple([v.literal('l'), escaped, id, id, timeStep, escaped]),
  v.strictTuple([v.literal('h'), escaped, escaped])
])
type Row = v.InferOutput<typeof rowSchema>

const fileFormat = json.struct(
  { config: configFormat, entries: json.array<Row>({ schema: rowSchema, toJson: (row) => row }) },
  { v: 1 }
)

/** JSON with one entry a line. */
export function encodeImageMetadata({ config, entries }: ImageMetadata): Bytes {
  let time = 0
  const rows = entries.map((entry): Row => {
    const path = escapeBytes(entry.path)
    if (entry.tag === 'hardlink') return ['h', path, escapeBytes(entry.target)]
    const inode = [path, entry.uid, entry.gid, entry.mtime - time] as const
    time = entry.mtime
    if (entry.tag === 'symlink') return ['l', ...inode, escapeBytes(entry.target)]
    const octal = entry.mode.toString(8).padStart(3, '0')
    if (entry.tag === 'folder') return ['d', ...inode, octal]
    return ['f', ...inode, octal, entry.storedAs ?? undefined]
  })
  const lines = rows.map((row) => JSON.stringify(row.filter((value) => value !== undefined)))
  const head = `{"v":1,"config":${json.stringify(configFormat, config)},"entries":[`
  return fromText(`${head}\n${lines.join(',\n')}\n]}\n`)
}

/** Throws `BAD_TREE`. */
export function decodeImageMetadata(bytes: Bytes): ImageMetadata {
  if (bytes.byteLength > manifestBytesMax) fail('the file is too large')
  const { config, entries: rows } = json.parseOr(fileFormat, toText(bytes), fail)
  if (rows.length > treeEntriesMax) fail(`more than ${treeEntriesMax} entries`)
  let time = 0
  const entries = rows.map((row): ImageEntry => {
    const path = unescapeBytes(row[1])
    if (row[0] === 'h') return { tag: 'hardlink', path, target: unescapeBytes(row[2]) }
    time += row[4]
    if (time < 0 || time > imageTimeMax) refuse(path, 'has a time out of range')
    const inode = { path, uid: row[2], gid: row[3], mtime: time }
    if (row[0] === 'l') return { tag: 'symlink', ...inode, target: unescapeBytes(row[5]) }
    if (row[0] === 'd') return { tag: 'folder', ...inode, mode: Number.parseInt(row[5], 8) }
    return { tag: 'file', ...inode, mode: Number.parseInt(row[5], 8), storedAs: row[6] ?? null }
  })
  checkEntries(entries)
  return { config, entries }
}

function checkEntries(entries: readonly ImageEntry[]): void {
  const [root, ...rest] = entries
  if (root?.tag !== 'folder' || root.path.byteLength > 0) fail('the first entry is not the root')
  const tags = new Map<string, ImageEntry['tag']>([['', 'folder']])
  const stored = new Set<string>()
  let previous = ''
  for (const entry of rest) {
    const path = toChars(entry.path)
    if (path <= previous) refuse(entry.path, 'is listed twice or out of order')
    previous = path
    const slash = path.lastIndexOf('/')
    const name = path.slice(slash + 1)
    if (slash === 0 || ['', '.', '..'].includes(name)) refuse(entry.path, 'is not a clean path')
    if (name.length > pathPartBytesMax || path.length > imagePathBytesMax) {
      refuse(entry.path, 'is too long')
    }
    if (tags.get(path.slice(0, Math.max(slash, 0))) !== 'folder') {
      refuse(entry.path, 'is not inside a folder')
    }
    checkTarget(entry, tags)
    tags.set(path, entry.tag)
    if (entry.tag !== 'file' || entry.storedAs === null) continue
    if (stored.has(entry.storedAs)) refuse(entry.path, 'is stored in the place of another file')
    stored.add(entry.storedAs)
  }
  for (const name of stored) if (tags.has(name)) fail(`"${name}" is both a path and a stored name`)
}

function checkTarget(entry: ImageEntry, earlier: ReadonlyMap<string, ImageEntry['tag']>): void {
  if (entry.tag === 'hardlink' && earlier.get(toChars(entry.target)) !== 'file') {
    refuse(entry.path, 'is not a hard link to an earlier file')
  }
  if (entry.tag !== 'symlink') return
  const { byteLength } = entry.target
  if (byteLength === 0 || byteLength > imagePathBytesMax) refuse(entry.path, 'has no valid target')
}

/**
 * Throws `BAD_TREE` unless `rootfs` holds exactly the regular files that the metadata lists. `tree`
 * is the release's manifest, which could otherwise place a link where the metadata has a folder.
 */
export function checkImageFiles(
  { entries }: ImageMetadata,
  tree: readonly { readonly tag: 'file' | 'link' | 'folder'; readonly path: string }[]
): void {
  const expected = new Set<string>()
  for (const entry of entries) {
    if (entry.tag === 'file')
      expected.add(`${imageRootFolder}/${entry.storedAs ?? toChars(entry.path)}`)
  }
  if (expected.size === 0) fail('the image has no files')
  for (const { tag, path } of tree) {
    if (!`${path}/`.startsWith(`${imageRootFolder}/`)) continue
    const bytes = fromText(path)
    if (tag !== 'file' || !expected.delete(toChars(bytes))) refuse(bytes, 'is not a listed file')
  }
  for (const path of expected) refuse(fromChars(path), 'is missing from the release')
}

/** Printable ASCII, with `%XX` for other bytes and for `%`. */
export function escapeBytes(bytes: Bytes): string {
  return toChars(bytes).replaceAll(
    /[^ -$&-~]/g,
    (char) => `%${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`
  )
}

function unescapeBytes(value: string): Bytes {
  return fromChars(
    value.replaceAll(/%(..)/g, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
  )
}

function refuse(path: Bytes, reason: string): never {
  return fail(`"${escapeBytes(path).slice(0, 256)}" ${reason}`)
}

function fail(reason: string): never {
  throw new OtaError('BAD_TREE', `${imageMetadataFile}: ${reason}`, {
    hint: 'the file is generated: name the image itself in "ota-publish release"'
  })
}
