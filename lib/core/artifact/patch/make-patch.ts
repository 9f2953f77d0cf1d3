/** Generates a binary patch between two trees. */
import { concat, fromText, equal, type Bytes } from '../../base/bytes.ts'
import { OtaError, isOtaError } from '../../base/errors.ts'
import { noop } from '../../base/noop.ts'
import type { Disk } from '../../base/ports.ts'
import { MIB, KIB } from '../../base/units.ts'
import { Hasher } from '../../trust/hash.ts'
import { ByteReader, ByteSink } from '../byte-codec.ts'
import {
  encodeManifest,
  treeDigest,
  isSameList,
  type Manifest,
  type FileEntry
} from '../manifest.ts'
import { cacheKey, noCache, type WorkCache } from '../work-cache.ts'
import { hashFile } from '../scan.ts'
import { ConcatenatedFiles } from './concatenated-files.ts'
import { encodeWindow, type WindowEncoder, type WindowStreams } from './encode-window.ts'
import {
  deltaBytesMax,
  encodePatch,
  maxPatchHeaderBytes,
  windowBytesMax,
  windowsMax,
  decodePatchHeader,
  payloadSize,
  type PatchHeader
} from './format.ts'
import { packStream, requiredWindowBits, type Effort } from './stream-compression.ts'
import { readStreamDescriptor, writeStreamDescriptor } from './stream-descriptor.ts'
import { isTextAt, textBlockBytes } from './text-detection.ts'
import { encodeDelta, type TreeDelta } from './tree-delta.ts'
import { splitIntoWindows, type FilePair, type PatchWindow, type ByteRange } from './windows.ts'
import { readStream, readTargets, type PatchSource } from './read-patch.ts'
import { completeManifest, decodeDelta } from './tree-delta-reader.ts'

/** A tree and its manifest. The folder of a base needs only the files that the new tree lacks. */
export interface TreeOnDisk {
  readonly folder: string
  readonly manifest: Manifest
  /** Saves computing it from the manifest. */
  readonly treeDigest?: Bytes
  /** Its files were hashed as they were written, to a folder that nothing else uses. */
  readonly isVerified?: boolean
}

/** `urgent` is like `fast`, but spends less time on a large patch, which then is larger. */
export type Compression = 'urgent' | 'fast' | 'best'

/** Memory needed per byte of window while generating a patch. */
const bytesPerWindowByte = 20
/** The same for a solid stream, which needs no index (measured: 15). */
const bytesPerSolidByte = 16
const minWindowBytes = MIB
const maxWindowBytes = { best: 64 * MIB, fast: windowBytesMax, urgent: windowBytesMax }
/** Up to this many new bytes, high compression takes about a second. */
const smallTargetBytes = 2 * MIB
/** Up to this many, even an urgent patch is made with the usual effort, in about two seconds. */
const mediumTargetBytes = 8 * MIB

export interface MakePatchOptions {
  /** Memory limit in bytes (`--patch-memory`). A lower limit means smaller windows. */
  readonly memoryBytes?: number
  /** `best` by default. Applying a patch takes the same time with either. */
  readonly compression?: Compression
  readonly cache?: WorkCache
  /** Is given all windows at once. By default they are encoded in turn, on this thread. */
  readonly encode?: WindowEncoder
  readonly signal?: AbortSignal
  /** Counts the new bytes of the windows that are not cached. */
  readonly onProgress?: (bytes: number, totalBytes: number) => void
}

export interface Patch {
  readonly bytes: Bytes
  /** Largest decoder window required, in bits: 24 or 27. */
  readonly lgwin: number
}

/**
 * Generates a patch, or a solid stream if `from` is null, and verifies it by applying it. Returns
 * null if it exceeds the format's limits or does not reproduce the tree.
 */
export async function makePatch(
  disk: Disk,
  from: TreeOnDisk | null,
  to: TreeOnDisk,
  options: MakePatchOptions = {}
): Promise<Patch | null> {
  const base = from ?? { folder: '', manifest: { entries: [] }, treeDigest: new Uint8Array(8) }
  const delta = encodeDelta(base.manifest, to.manifest)
  if (delta.bytes.byteLength > deltaBytesMax) return null
  const source = new ConcatenatedFiles(disk, base.folder, delta.sources)
  const target = new ConcatenatedFiles(disk, to.folder, delta.targets)
  const windows = await planWindows(delta, { source, target }, from === null, options)
  if (windows.length > windowsMax) return null
  const effort = effortFor(target.size, options.compression)
  const encoded = await encodeWindows(disk, { source, target, windows, effort }, options)
  const packedDelta = await packStream(delta.bytes, effort)
  const bytes = encodePatch({
    from: digestOf(base),
    to: digestOf(to),
    delta: packedDelta,
    sourceSize: source.size,
    targetSize: target.size,
    windows: encoded
  })
  const streams = [packedDelta, ...encoded.flatMap((window) => window.streams)]
  const packed = streams.reduce((sum, stream) => sum + stream.bytes.byteLength, 0)
  if (bytes.byteLength - packed > maxPatchHeaderBytes) return null
  const verified = { targets: delta.targets, windows: encoded.map(({ isCached }) => isCached) }
  const check = { from: base, to: to.manifest, verified, signal: options.signal }
  if (!(await verifyPatch(disk, bytes, check))) return null
  // Only now are the windows known to match the file hashes in their keys.
  for (const window of encoded) {
    if (!window.isCached) await options.cache?.put(window.key, encodeCached(window.streams))
  }
  return { bytes, lgwin: requiredWindowBits(streams) }
}

function effortFor(targetBytes: number, compression: Compression = 'best'): Effort {
  if (compression === 'best') return 'best'
  if (targetBytes <= smallTargetBytes) return 'high'
  return targetBytes <= mediumTargetBytes ? 'fast' : compression
}

export function digestOf(tree: TreeOnDisk): Bytes {
  return tree.treeDigest ?? treeDigest(encodeManifest(tree.manifest))
}

interface Contents {
  readonly source: ConcatenatedFiles
  readonly target: ConcatenatedFiles
}

async function planWindows(
  delta: TreeDelta,
  contents: Contents,
  isSolid: boolean,
  { memoryBytes, compression = 'best' }: MakePatchOptions
): Promise<readonly PatchWindow[]> {
  const max = isSolid
    ? windowSizeFor(memoryBytes, bytesPerSolidByte, windowBytesMax)
    : windowSizeFor(memoryBytes, bytesPerWindowByte, maxWindowBytes[compression])
  const pairs = pairFiles(delta, contents)
  const { size } = contents.source
  if (compression === 'best') return splitIntoWindows(pairs, { start: 0, end: size }, max)
  // Text is quick to diff again, and its files often share edits.
  const binaries = new Set<FilePair>()
  for (const pair of pairs.filter(isLargePair)) {
    if (!isTextAt(await contents.target.read(pair.target.start, textBlockBytes), 0))
      binaries.add(pair)
  }
  return splitAround(pairs, binaries, size, max)
}

/**
 * The largest window, up to `maxSize`, that fits the memory limit. Throws `USAGE` if the limit is
 * too low for any patch.
 */
function windowSizeFor(memoryBytes: number | undefined, perByte: number, maxSize: number): number {
  if (memoryBytes === undefined) return maxSize
  if (memoryBytes >= bytesPerWindowByte * minWindowBytes) {
    return Math.min(maxSize, Math.floor(memoryBytes / perByte))
  }
  throw new OtaError('USAGE', `patches need ${bytesPerWindowByte} MiB of memory or more`)
}

function pairFiles(delta: TreeDelta, { source, target }: Contents): readonly FilePair[] {
  return delta.targets.map((entry, index) => {
    const partner = delta.partners[index] ?? null
    const start = target.starts[index] ?? 0
    return {
      target: { start, end: start + entry.size },
      partner: partner === null ? null : source.rangeOf(partner)
    }
  })
}

interface KeyedWindow {
  readonly source: PatchWindow['source']
  readonly targetSize: number
  readonly streams: WindowStreams
  readonly key: Bytes
  readonly isCached: boolean
}

async function encodeWindows(
  disk: Disk,
  plan: Contents & { readonly windows: readonly PatchWindow[]; readonly effort: Effort },
  { cache = noCache, encode = inTurn(disk), onProgress = noop }: MakePatchOptions
): Promise<readonly KeyedWindow[]> {
  const { source, target, windows, effort } = plan
  const progress = { bytes: 0, total: 0 }
  return await Promise.all(
    windows.map(async (window) => {
      const targetSize = window.target.end - window.target.start
      const inputs = [source.identify(window.source), target.identify(window.target)]
      const key = cacheKey('window', [...inputs, fromText(effort)])
      const known = { source: window.source, targetSize, key }
      const cached = await cache.get(key)
      if (cached !== null) return { ...known, streams: decodeCached(cached), isCached: true }
      progress.total += targetSize
      let counted = 0
      const report = (share: number): void => {
        const more = Math.max(0, Math.round(share * targetSize) - counted)
        counted += more
        progress.bytes += more
        onProgress(progress.bytes, progress.total)
      }
      report(0)
      const job = { source: source.slice(window.source), target: target.slice(window.target) }
      const streams = await encode({ ...job, effort, key }, report)
      report(1)
      return { ...known, streams, isCached: false }
    })
  )
}

/** Encodes one window at a time, which bounds memory. A failure also fails those that wait. */
export function inTurn(disk: Disk): WindowEncoder {
  let last: Promise<unknown> = Promise.resolve()
  return async (job, onProgress) => {
    const next = last.then(() => encodeWindow(disk, job, onProgress))
    last = next
    return await next
  }
}

function encodeCached(streams: WindowStreams): Bytes {
  const header = new ByteSink()
  for (const { desc } of streams) writeStreamDescriptor(header, desc)
  return concat([header.toBytes(), ...streams.map(({ bytes }) => bytes)])
}

function decodeCached(value: Bytes): WindowStreams {
  const reader = new ByteReader(value, 'a cache entry')
  const describe = () => readStreamDescriptor(reader, 4 * windowBytesMax)
  const [control, zeros, differences, extra] = [describe(), describe(), describe(), describe()]
  const read = (desc: typeof control) => ({ desc, bytes: reader.bytes(desc.packedSize) })
  return [read(control), read(zeros), read(differences), read(extra)]
}

const largeFileBytes = 2 * MIB
/** More new bytes than this may have moved from anywhere, and are compared with all old files. */
const maxUnpairedBytes = 64 * KIB

/** Whether a large file replaces one of a comparable size. */
function isLargePair({ target, partner }: FilePair): boolean {
  return partner !== null && Math.min(sizeOf(target), 2 * sizeOf(partner)) >= largeFileBytes
}

/**
 * Like `splitIntoWindows`, but the `separate` files get windows of their own, which later releases
 * reuse as long as those files stay the same.
 */
export function splitAround(
  pairs: readonly FilePair[],
  separate: ReadonlySet<FilePair>,
  sourceSize: number,
  max: number
): readonly PatchWindow[] {
  const windows: PatchWindow[] = []
  let group: FilePair[] = []
  let gapStart = 0
  const closeGroup = (gapEnd: number): void => {
    const gap = { start: gapStart, end: Math.max(gapStart, gapEnd) }
    const source = staysWithin(group, gap) ? gap : { start: 0, end: sourceSize }
    windows.push(...splitIntoWindows(group, source, max))
    group = []
  }
  for (const pair of pairs) {
    const { partner } = pair
    if (partner === null || !separate.has(pair)) {
      group.push(pair)
      continue
    }
    closeGroup(partner.start)
    windows.push(...splitIntoWindows([pair], partner, max))
    gapStart = partner.end
  }
  closeGroup(sourceSize)
  return windows
}

function staysWithin(group: readonly FilePair[], gap: ByteRange): boolean {
  let unpaired = 0
  for (const { target, partner } of group) {
    const isInside = partner !== null && partner.start >= gap.start && partner.end <= gap.end
    if (!isInside) unpaired += sizeOf(target)
  }
  return unpaired <= maxUnpairedBytes
}

function sizeOf({ start, end }: ByteRange): number {
  return end - start
}

interface Check {
  readonly from: TreeOnDisk
  readonly to: Manifest
  /** The new contents, and for each window whether an earlier check saw it produce its part. */
  readonly verified?: {
    readonly targets: readonly FileEntry[]
    readonly windows: readonly boolean[]
  }
  readonly signal?: AbortSignal | undefined
}

/**
 * Whether `bytes` turns one tree into the other, so that a generator bug cannot break a release.
 * Writes no files, and reads only the old ones that it replaces.
 */
async function verifyPatch(disk: Disk, bytes: Bytes, check: Check): Promise<boolean> {
  try {
    return await reproducesTree(disk, bytes, check)
  } catch (error) {
    const codes = ['PATCH_FAILED', 'BAD_TREE', 'HASH_MISMATCH'] as const
    if (codes.some((code) => isOtaError(error, code))) return false
    throw error
  }
}

async function reproducesTree(
  disk: Disk,
  bytes: Bytes,
  { from, to, verified, signal }: Check
): Promise<boolean> {
  const patch: PatchSource = {
    size: bytes.byteLength,
    read: (offset, size) => Promise.resolve(bytes.subarray(offset, offset + size))
  }
  const header = decodePatchHeader(bytes)
  if (header.size + payloadSize(header) !== patch.size) return false
  const tree = decodeDelta(await readStream(patch, header.size, header.delta), from.manifest)
  for (const { path, size, hash } of from.isVerified === true ? [] : tree.sources) {
    if (!equal(await hashFile(disk, `${from.folder}/${path}`, size), hash)) return false
  }
  const source = new ConcatenatedFiles(disk, from.folder, tree.sources)
  if (source.size !== header.sourceSize) return false
  const { skipped, known } = findVerified(header, verified)
  if ([...known].some(([index, { size }]) => tree.sizes[index] !== size)) return false
  const sizes = tree.sizes.filter((_, index) => !known.has(index))
  const computed = await hashContents(readTargets(patch, header, source, skipped), sizes, signal)
  if (computed?.length !== sizes.length) return false
  const rest = computed.values()
  const hashes = tree.sizes.flatMap((_, index) => known.get(index)?.hash ?? rest.next().value ?? [])
  return isSameList(to.entries, completeManifest(tree, hashes).entries)
}

/** The verified windows that hold only whole files, and those files by their index. */
function findVerified(
  header: PatchHeader,
  { targets, windows }: Check['verified'] = { targets: [], windows: [] }
): { readonly skipped: ReadonlySet<number>; readonly known: ReadonlyMap<number, FileEntry> } {
  const [skipped, known] = [new Set<number>(), new Map<number, FileEntry>()]
  let [next, filesEnd, windowEnd] = [0, 0, 0]
  for (const [index, { targetSize }] of header.windows.entries()) {
    const [first, startsWithFile] = [next, filesEnd === windowEnd]
    windowEnd += targetSize
    for (; filesEnd < windowEnd && next < targets.length; next += 1) {
      filesEnd += targets[next]?.size ?? 0
    }
    if (windows[index] !== true || !startsWithFile || filesEnd !== windowEnd) continue
    skipped.add(index)
    for (const [offset, file] of targets.slice(first, next).entries())
      known.set(first + offset, file)
  }
  return { skipped, known }
}

/** Hashes consecutive contents of the given sizes. Returns null if bytes are left over. */
async function hashContents(
  pieces: AsyncIterable<Bytes>,
  sizes: readonly number[],
  signal: AbortSignal | undefined
): Promise<readonly Bytes[] | null> {
  const hashes: Bytes[] = []
  let hasher = new Hasher()
  let hashed = 0
  const finishComplete = (): void => {
    while (hashed === sizes[hashes.length]) {
      hashes.push(hasher.final())
      hasher = new Hasher()
      hashed = 0
    }
  }
  finishComplete()
  for await (const piece of pieces) {
    signal?.throwIfAborted()
    for (let at = 0; at < piece.byteLength;) {
      const size = sizes[hashes.length]
      if (size === undefined) return null
      const part = piece.subarray(at, at + size - hashed)
      hasher.update(part)
      hashed += part.byteLength
      at += part.byteLength
      finishComplete()
    }
  }
  return hashes
}
