/**
 * Reads ustar, PAX and GNU tar streams. The system's `tar` and Node's libraries cannot serve here:
 * names must stay bytes, and owners and modes must not depend on the user or the file system.
 */
import { alloc, isZero, toChars, type Bytes } from '../../core/base/bytes.ts'
import { MIB } from '../../core/base/units.ts'
import { badImage, showPath } from './errors.ts'
import type { StreamReader } from './streams.ts'

const blockBytes = 512
const extensionBytesMax = 8 * MIB
const types = {
  '0': 'file',
  '\0': 'file',
  '7': 'file',
  S: 'file',
  '1': 'hardlink',
  '2': 'symlink',
  '3': 'special',
  '4': 'special',
  '5': 'folder',
  '6': 'special'
} as const

/** Names have one character per byte. */
export interface TarHeader {
  /** `special` is a device or a FIFO. */
  readonly type: (typeof types)[keyof typeof types]
  readonly name: string
  readonly target: string
  readonly mode: number
  readonly uid: number
  readonly gid: number
  readonly mtime: number
  /** Includes the holes of a sparse file. */
  readonly size: number
  /** The names of its extended attributes. */
  readonly attributes: readonly string[]
}

export interface TarEntry extends TarHeader {
  /** The position of the content in the stream; null for a sparse file. */
  readonly offset: number | null
  /** Yields at most 1 MiB at a time. It can be read once, before the next entry. */
  readonly content: () => AsyncGenerator<Bytes>
}

type Records = readonly (readonly [key: string, value: string])[]

/** Stops at the end marker, which may be missing. Throws `BAD_TREE`. */
export async function* readTar(reader: StreamReader): AsyncGenerator<TarEntry> {
  let records: Records = []
  for (;;) {
    const block = await reader.read(blockBytes)
    if (isZero(block)) return
    checkHeader(block)
    const flag = toChars(block.subarray(156, 157))
    if ('xLKgV'.includes(flag)) {
      records = [...records, ...(await readExtension(reader, flag, numberAt(block, 124, 12)))]
      continue
    }
    const pax = new Map(records.filter(([, value]) => value !== ''))
    const stored = parseHeader(block, flag, pax)
    const oldMap = flag === 'S' ? await readOldSparseMap(reader, block) : null
    const offset = reader.position
    const map = oldMap ?? (await readSparseMap(reader, records))
    const realSize = pax.get('GNU.sparse.realsize') ?? pax.get('GNU.sparse.size')
    const size = map === null ? stored.size : oldMap ? numberAt(block, 483, 12) : decimal(realSize)
    const end = offset + stored.size
    const regions = map ?? [0, size]
    checkRegions(regions, size, end - reader.position)
    const content = (): AsyncGenerator<Bytes> => readContent(reader, regions, size)
    yield { ...stored, size, offset: map === null ? offset : null, content }
    await reader.skipTo(end)
    if (reader.position < end) throw truncated()
    await reader.skipTo(padded(end))
    records = []
  }
}

function checkHeader(block: Bytes): void {
  if (block.byteLength < blockBytes) throw truncated()
  // The checksum counts its own field as spaces.
  let sum = 8 * 0x20
  for (let i = 0; i < blockBytes; i += 1) if (i < 148 || i >= 156) sum += block[i] ?? 0
  if (sum !== Number.parseInt(textAt(block, 148, 8), 8)) throw badImage('a tar header is damaged')
}

function parseHeader(block: Bytes, flag: string, pax: ReadonlyMap<string, string>): TarHeader {
  const prefix = textAt(block, 257, 6) === 'ustar' ? textAt(block, 345, 155) : ''
  const name =
    pax.get('GNU.sparse.name') ??
    pax.get('path') ??
    (prefix && `${prefix}/`) + textAt(block, 0, 100)
  const target = pax.get('linkpath') ?? textAt(block, 157, 100)
  if (`${name}${target}`.includes('\0')) throw badImage(`${showPath(name)} has a NUL in a name`)
  if (!Object.hasOwn(types, flag)) throw badImage(`${showPath(name)} has an unknown tar type`)
  const declared = types[flag as keyof typeof types]
  const type = declared === 'file' && name.endsWith('/') ? 'folder' : declared
  const field = (key: string, offset: number, size: number): number =>
    pax.has(key) ? decimal(pax.get(key)) : numberAt(block, offset, size)
  return {
    type,
    name,
    target,
    mode: numberAt(block, 100, 8) & 0o7777,
    uid: field('uid', 108, 8),
    gid: field('gid', 116, 8),
    mtime: field('mtime', 136, 12),
    size: declared === 'file' ? field('size', 124, 12) : 0,
    attributes: [...pax.keys()].flatMap(
      (key) => /^SCHILY\.(?:xattr\.|(?=acl\.))(.+)/.exec(key)?.[1] ?? []
    )
  }
}

/** Returns the records for the next entry. Like container runtimes, it ignores global ones. */
async function readExtension(reader: StreamReader, flag: string, size: number): Promise<Records> {
  if (size < 0 || size > extensionBytesMax) throw badImage('an extended tar header is too large')
  const bytes = await reader.read(padded(size))
  if (bytes.byteLength < size) throw truncated()
  if (flag === 'L' || flag === 'K')
    return [[flag === 'L' ? 'path' : 'linkpath', textAt(bytes, 0, size)]]
  const text = flag === 'x' ? toChars(bytes.subarray(0, size)) : ''
  const records: [string, string][] = []
  for (let at = 0; at < text.length;) {
    const length = Number.parseInt(text.slice(at, at + 10), 10)
    const [, key, value = ''] = /^\d+ ([^=]+)=([^]*)\n$/.exec(text.slice(at, at + length)) ?? []
    if (key === undefined) throw badImage('an extended tar header is damaged')
    records.push([key, value])
    at += length
  }
  return records
}

/** A sparse map alternates the offset and the size of each stored region. */
async function readOldSparseMap(reader: StreamReader, header: Bytes): Promise<readonly number[]> {
  const map: number[] = []
  for (
    let table = header.subarray(386, 483);
    ;
    table = (await reader.read(blockBytes)).subarray(0, 505)
  ) {
    if (table.byteLength === 0 || map.length > extensionBytesMax) throw truncated()
    for (let at = 0; at + 24 < table.byteLength && table[at] !== 0; at += 24) {
      map.push(numberAt(table, at, 12), numberAt(table, at + 12, 12))
    }
    if (table.at(-1) === 0) return map
  }
}

/** Reads the three PAX forms. Null if the file is not sparse. */
async function readSparseMap(
  reader: StreamReader,
  records: Records
): Promise<readonly number[] | null> {
  if (!records.some(([key]) => key.startsWith('GNU.sparse.'))) return null
  if (!records.some(([key, value]) => key === 'GNU.sparse.major' && value === '1')) {
    return records
      .filter(([key, value]) => /^GNU\.sparse\.(?:map|offset|numbytes)$/.test(key) && value !== '')
      .flatMap(([, value]) => value.split(',').map(decimal))
  }
  const lines: string[] = []
  let rest = ''
  while (lines.length === 0 || lines.length <= 2 * decimal(lines[0])) {
    const block = await reader.read(blockBytes)
    if (block.byteLength === 0 || lines.length + rest.length > extensionBytesMax) throw truncated()
    lines.push(...(rest + toChars(block)).split('\n'))
    rest = lines.pop() ?? ''
  }
  return lines.slice(1, 1 + 2 * decimal(lines[0])).map(decimal)
}

function checkRegions(map: readonly number[], size: number, storedBytes: number): void {
  let [end, total] = [0, 0]
  for (let i = 0; i < map.length; i += 2) {
    const [offset = -1, length = -1] = map.slice(i, i + 2)
    end = offset < end || length < 0 ? Infinity : offset + length
    total += length
  }
  if (end > size || total !== storedBytes) throw badImage('a tar entry has an invalid size')
}

async function* readContent(
  reader: StreamReader,
  map: readonly number[],
  size: number
): AsyncGenerator<Bytes> {
  let position = 0
  for (let i = 0; i <= map.length; i += 2) {
    const [offset = size, length = 0] = map.slice(i, i + 2)
    while (position < offset + length) {
      const isHole = position < offset
      const step = Math.min(MIB, (isHole ? offset : offset + length) - position)
      const part = isHole ? alloc(step) : await reader.read(step)
      if (part.byteLength < step) throw truncated()
      position += step
      yield part
    }
  }
}

function textAt(bytes: Bytes, offset: number, size: number): string {
  const field = bytes.subarray(offset, offset + size)
  const end = field.indexOf(0)
  return toChars(end === -1 ? field : field.subarray(0, end))
}

/** Octal text, or GNU's binary form. Every negative number is read as -1. */
function numberAt(bytes: Bytes, offset: number, size: number): number {
  const first = bytes[offset] ?? 0
  if (first >= 0xc0) return -1
  if (first >= 0x80) {
    return bytes
      .subarray(offset + 1, offset + size)
      .reduce((sum, byte) => sum * 256 + byte, first - 0x80)
  }
  const text = textAt(bytes, offset, size).trim()
  if (!/^[0-7]*$/.test(text)) throw badImage('a tar header is damaged')
  return Number.parseInt(text || '0', 8)
}

/** Drops a fraction. */
function decimal(text = ''): number {
  if (!/^-?\d{1,15}(?:\.\d*)?$/.test(text)) throw badImage('an extended tar header is damaged')
  return Number.parseInt(text, 10)
}

function padded(size: number): number {
  return Math.ceil(size / blockBytes) * blockBytes
}

function truncated(): Error {
  return badImage('the tar data ends too early')
}
