import { equal, fromHex, type Bytes } from '../../core/base/bytes.ts'
import type { Disk } from '../../core/base/ports.ts'
import { KIB, MIB } from '../../core/base/units.ts'
import { compress } from '../../core/artifact/compression.ts'
import type { Manifest } from '../../core/artifact/manifest.ts'
import { ownEntries } from './image-tree-paths.ts'

/** A file that makes downloads unnecessarily large. */
export interface Lint {
  readonly code: 'INCOMPRESSIBLE' | 'ARCHIVE_INSIDE' | 'NOT_DELTA_ABLE'
  readonly path: string
  readonly bytes: number
}

const ARCHIVE_BYTES = 256 * KIB
const DENSE_BYTES = MIB
const WINDOW_BYTES = MIB
/** Size of each compression sample; samples are spread across the file. */
const SAMPLE_BYTES = 256 * KIB
const SAMPLES = 4
/** Entropy per byte typical of compressed or encrypted data. */
const DENSE_BITS = 7.9
const MAGIC: readonly Bytes[] = ['504b0304', '1f8b', 'fd377a585a00', '28b52ffd'].map(fromHex)

/**
 * Warnings of `pack`: archives of 256 KiB and more (their members cannot be shared or patched), and
 * files of 1 MiB and more that do not compress (packed or encrypted).
 */
export async function findLint(
  disk: Disk,
  folder: string,
  manifest: Manifest
): Promise<readonly Lint[]> {
  const found: Lint[] = []
  for (const entry of ownEntries(manifest)) {
    if (entry.tag !== 'file' || entry.size < ARCHIVE_BYTES) continue
    const { path, size } = entry
    const file = `${folder}/${path}`
    if (isArchive(await disk.readAt(file, 0, 8))) {
      found.push({ code: 'ARCHIVE_INSIDE', path, bytes: size })
    } else if (size >= DENSE_BYTES && (await isIncompressible(disk, file, size))) {
      found.push({ code: 'INCOMPRESSIBLE', path, bytes: size })
    }
  }
  return found
}

function isArchive(start: Bytes): boolean {
  return MAGIC.some((magic) => equal(start.subarray(0, magic.byteLength), magic))
}

/** True if the file looks random or compresses by less than 3 %. */
async function isIncompressible(disk: Disk, file: string, size: number): Promise<boolean> {
  if ((await entropyOf(disk, file, size)) >= DENSE_BITS) return true
  let [raw, packed] = [0, 0]
  for (let i = 0; i < SAMPLES; i += 1) {
    const at = Math.floor(((size - SAMPLE_BYTES) * i) / (SAMPLES - 1))
    const sample = await disk.readAt(file, at, SAMPLE_BYTES)
    raw += sample.byteLength
    packed += (await compress(sample)).bytes.byteLength
  }
  return packed * 100 > raw * 97
}

/** Order-0 entropy in bits per byte. */
async function entropyOf(disk: Disk, file: string, size: number): Promise<number> {
  const counts = new Float64Array(256)
  for (let at = 0; at < size; at += WINDOW_BYTES) {
    for (const byte of await disk.readAt(file, at, WINDOW_BYTES)) {
      counts[byte] = (counts[byte] ?? 0) + 1
    }
  }
  const shares = counts.filter((count) => count > 0).map((count) => count / size)
  return shares.reduce((bits, share) => bits - share * Math.log2(share), 0)
}
