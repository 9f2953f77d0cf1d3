/** Brotli compression for the streams of a patch. */
import { brotliDecompress, constants, createBrotliCompress } from 'node:zlib'
import { concat, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { noop } from '../../base/noop.ts'
import { KIB, MIB } from '../../base/units.ts'
import { runZlib } from '../compression.ts'
import type { StreamDescriptor, PackedStream, StreamCodec } from './stream-descriptor.ts'
import { badPatch } from '../byte-codec.ts'
import { isMostlyText } from './text-detection.ts'

/**
 * `urgent` is for the large patches of a hotfix, and `high` for patches so small that slow settings
 * cost little time.
 */
export type Effort = 'urgent' | 'fast' | 'high' | 'best'

/** From this size a fast pass first tests whether the stream is compressible. */
const probeMinBytes = MIB
/** Zlib needs at least 64 bytes, and allocates another buffer if it fills one exactly. */
const spareBytes = 64
/**
 * Windows in bits. Beyond `normal`, a stream has codec 2. `largest` is half of the format's maximum,
 * which saves each node 64 MiB and costs 0.1% in size on the 192 MB of next 16.4.6.
 */
const usedBits = { small: 20, text: 22, normal: 24, large: 25, largest: 26 } as const
/** Shorter streams are quick at any window, and the large one takes 64 MiB to set up. */
const longStreamBytes = 8 * MIB
/** Below this share of distant repeats, a binary is smallest with the small window. */
const minDistantShare = 0.05
/** Other text grows by 4% with the quick settings, which halve the time. This would grow by 16%. */
const minRepetitiveShare = 0.5

type OnProgress = (rawBytes: number) => void

/** Compressed size at the given quality, used to compare alignments. */
export async function compressedSize(raw: Bytes, quality: number): Promise<number> {
  if (raw.byteLength === 0) return 0
  return (await brotli(raw, { quality, bits: usedBits.normal })).byteLength
}

/** Compresses a stream once, or leaves it raw if that is smaller. */
export async function packStream(
  raw: Bytes,
  effort: Effort = 'best',
  onProgress: OnProgress = noop
): Promise<PackedStream> {
  const rawSize = raw.byteLength
  if (rawSize === 0) return toPackedStream(raw, 0, rawSize)
  const settings = effort === 'best' ? await bestSettings(raw) : quickSettings(raw, effort)
  const packed = await brotli(raw, settings, onProgress)
  if (packed.byteLength >= rawSize) return toPackedStream(raw, 0, rawSize)
  return toPackedStream(packed, settings.bits > usedBits.normal ? 2 : 1, rawSize)
}

interface Settings {
  readonly quality: number
  readonly bits: number
}

function quickSettings(raw: Bytes, effort: Exclude<Effort, 'best'>): Settings {
  const size = raw.byteLength
  const bits = usedBits.normal
  if (size <= (effort === 'high' ? 256 : 32) * KIB) return { quality: 11, bits }
  if (effort === 'high' && size <= 2 * MIB) return { quality: 10, bits }
  if (effort === 'urgent') return { quality: 2, bits: usedBits.text }
  if (size <= MIB) return { quality: 9, bits }
  if (size <= longStreamBytes) return { quality: 6, bits }
  // At low qualities, brotli searches for distant repeats only with a large window.
  const { share, totalShare } = estimateRepeats(raw)
  const hasRepeats = share >= minDistantShare
  if (!isMostlyText(raw)) return { quality: 5, bits: hasRepeats ? usedBits.large : usedBits.small }
  return hasRepeats || totalShare >= minRepetitiveShare
    ? { quality: 6, bits: usedBits.large }
    : { quality: 5, bits: usedBits.text }
}

/**
 * Probes at a low quality. Nearly incompressible data gains nothing from quality 11, which is ten
 * times slower than 9. The largest window excludes small nodes, so it must save 2%.
 */
async function bestSettings(raw: Bytes): Promise<Settings> {
  const size = raw.byteLength
  const bits = size <= 2 ** usedBits.normal ? usedBits.normal : usedBits.large
  if (size < probeMinBytes) return { quality: 11, bits }
  const probeSize = async (window: number): Promise<number> =>
    (await brotli(raw, { quality: 5, bits: window })).byteLength
  const probe = await probeSize(bits)
  const largest = size <= 2 ** bits ? probe : await probeSize(usedBits.largest)
  return {
    quality: 100 * probe > 97 * size ? 9 : 11,
    bits: 100 * largest <= 98 * probe ? usedBits.largest : bits
  }
}

/**
 * The window to declare in the patch core index, in bits: 24 or 27. 25 bits count as 24, since every
 * node allows as much for the source cache of a patch.
 */
export function requiredWindowBits(streams: readonly PackedStream[]): number {
  return streams.some((stream) => largeWindowBits(stream) > usedBits.large) ? 27 : 24
}

/** A large-window stream has its window in the low six bits of its second byte. */
function largeWindowBits({ desc, bytes }: PackedStream): number {
  return desc.codec === 2 ? (bytes[1] ?? 0) & 0x3f : 0
}

/** Returns exactly the declared size or throws `PATCH_FAILED`. Output is capped up front. */
export async function unpackStream(
  bytes: Bytes,
  { rawSize, codec }: StreamDescriptor
): Promise<Bytes> {
  if (rawSize === 0) return new Uint8Array(0)
  const raw = codec === 0 ? bytes : await inflate(bytes, rawSize)
  if (raw.byteLength !== rawSize) throw badPatch('has a stream with the wrong length')
  return raw
}

async function inflate(bytes: Bytes, rawSize: number): Promise<Bytes> {
  const params = { [constants.BROTLI_DECODER_PARAM_LARGE_WINDOW]: true }
  // Use one output buffer, since concatenating pieces would double the memory.
  const chunkSize = rawSize + spareBytes
  try {
    return await runZlib(brotliDecompress, bytes, { params, maxOutputLength: rawSize, chunkSize })
  } catch (cause) {
    throw decompressionError(cause)
  }
}

export function decompressionError(cause: unknown): OtaError {
  return new OtaError('PATCH_FAILED', 'cannot decompress a stream of the patch', { cause })
}

async function brotli(
  raw: Bytes,
  { quality, bits }: Settings,
  onProgress: OnProgress = noop
): Promise<Bytes> {
  const params = {
    [constants.BROTLI_PARAM_MODE]: constants.BROTLI_MODE_GENERIC,
    [constants.BROTLI_PARAM_QUALITY]: quality,
    [constants.BROTLI_PARAM_LGWIN]: bits,
    [constants.BROTLI_PARAM_LARGE_WINDOW]: bits > usedBits.normal ? 1 : 0,
    // A hint below 1 MiB selects a smaller hash table, which stays in the processor's cache.
    [constants.BROTLI_PARAM_SIZE_HINT]: bits < usedBits.normal ? 64 * KIB : raw.byteLength
  }
  const encoder = createBrotliCompress({ params, chunkSize: 256 * KIB }).end(raw)
  const parts: Bytes[] = []
  for await (const part of encoder as AsyncIterable<Bytes>) {
    parts.push(part)
    onProgress(encoder.bytesWritten)
  }
  return concat(parts)
}

function toPackedStream(bytes: Bytes, codec: StreamCodec, rawSize: number): PackedStream {
  return { desc: { rawSize, codec, packedSize: bytes.byteLength }, bytes }
}

/** About one position in 4,096 is an anchor. The content decides, so a copy has the same ones. */
const anchorShift = 20
const minGap = 256
const fingerprintBytes = 32

/**
 * Estimates how much of the data repeats an earlier part: `share` counts only parts more than a MiB
 * back, and `totalShare` any.
 */
function estimateRepeats(bytes: Bytes): { readonly share: number; readonly totalShare: number } {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const end = bytes.byteLength - fingerprintBytes
  const lastSeenAt = new Map<number, number>()
  let anchors = 0
  let distant = 0
  for (let at = nextAnchor(view, 0, end); at < end; at = nextAnchor(view, at + minGap, end)) {
    const fingerprint = fingerprintAt(view, at)
    anchors += 1
    if (at - (lastSeenAt.get(fingerprint) ?? at) > MIB) distant += 1
    lastSeenAt.set(fingerprint, at)
  }
  if (anchors === 0) return { share: 0, totalShare: 0 }
  return { share: distant / anchors, totalShare: 1 - lastSeenAt.size / anchors }
}

function fingerprintAt(view: DataView, at: number): number {
  let hash = 0
  for (let i = 0; i < fingerprintBytes; i += 4) {
    hash = Math.imul(hash ^ view.getInt32(at + i, true), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash
}

function nextAnchor(view: DataView, from: number, end: number): number {
  let at = from
  while (at < end && Math.imul(view.getInt32(at, true), 0x85ebca6b) >>> anchorShift !== 1) at += 1
  return at
}
