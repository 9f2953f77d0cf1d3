/** Measures scanning and compression throughput. */
import { brotliCompressSync, constants } from 'node:zlib'
import { compressOnThisThread } from '../../../lib/core/artifact/compression.ts'
import { scanTree } from '../../../lib/core/artifact/scan.ts'
import { decodeManifest, encodeManifest } from '../../../lib/core/artifact/manifest.ts'
import type { ConcatenatedFiles } from '../../../lib/core/artifact/patch/concatenated-files.ts'
import { packStream } from '../../../lib/core/artifact/patch/stream-compression.ts'
import {
  chunkTree,
  buildContentSequence,
  type ContentSequence
} from '../../../lib/core/artifact/content-sequence.ts'
import type { Bytes } from '../../../lib/core/base/bytes.ts'
import { MIB } from '../../../lib/core/base/units.ts'
import { blockingDisk } from '../../../lib/host/system/blocking-disk.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { cpuSeconds } from './resource-usage.ts'

/** MB per CPU second for Upswell and for a baseline on the same input. */
export interface SpeedComparison {
  readonly ours: number
  readonly yardstick: number
}

export interface Speeds {
  /** Reading, chunking and hashing, as when indexing a local tree. */
  readonly scan: number
  /** Chunk compression, compared with Node's brotli at the same parameters. */
  readonly chunks: SpeedComparison
  /** Patch stream compression; null if too little changed. */
  readonly stream: SpeedComparison | null
}

const scannedBytes = 128 * MIB
const minRounds = 4
const encodedBytes = 16 * MIB
const streamBytes = 4 * MIB

export async function measureSpeeds(folder: string, changed: ConcatenatedFiles): Promise<Speeds> {
  const manifest = decodeManifest(encodeManifest(await scanTree(blockingDisk(), folder)))
  const sequence = buildContentSequence(manifest)
  return {
    scan: await scanning(folder, sequence),
    chunks: await encoding(folder, sequence),
    stream: await streaming(changed)
  }
}

/** The fastest of several rounds over the whole tree, after one warm-up round. */
async function scanning(folder: string, sequence: ContentSequence): Promise<number> {
  await scan(folder, sequence)
  const rounds = Math.max(minRounds, Math.ceil(scannedBytes / sequence.size))
  const seconds: number[] = []
  for (let i = 0; i < rounds; i += 1) {
    const started = cpuSeconds()
    await scan(folder, sequence)
    seconds.push(cpuSeconds() - started)
  }
  return sequence.size / Math.min(...seconds) / 1e6
}

async function scan(folder: string, sequence: ContentSequence): Promise<void> {
  for await (const { raw } of chunkTree(blockingDisk(), folder, sequence)) {
    hash([raw])
  }
}

async function encoding(folder: string, sequence: ContentSequence): Promise<SpeedComparison> {
  const race = new Race(compressOnThisThread, async (raw) => await brotli(raw, 5, 22))
  for await (const { raw } of chunkTree(blockingDisk(), folder, sequence)) {
    if (race.bytes >= encodedBytes) break
    await race.run(raw)
  }
  return race.speeds
}

async function streaming(changed: ConcatenatedFiles): Promise<SpeedComparison | null> {
  const size = Math.min(streamBytes, changed.size)
  if (size < streamBytes / 4) return null
  const race = new Race(packStream, async (raw) => await brotli(raw, 11, 24))
  await race.run(await changed.read(0, size))
  return race.speeds
}

/** The baseline: one-shot brotli. */
async function brotli(raw: Bytes, quality: number, lgwin: number): Promise<Bytes> {
  const params = {
    [constants.BROTLI_PARAM_QUALITY]: quality,
    [constants.BROTLI_PARAM_LGWIN]: lgwin,
    [constants.BROTLI_PARAM_SIZE_HINT]: raw.byteLength
  }
  const chunkSize = Math.max(64, raw.byteLength)
  return await Promise.resolve(brotliCompressSync(raw, { params, chunkSize }))
}

type Encoder = (raw: Bytes) => Promise<unknown>

/** Times two encoders on the same input, alternating which runs first. */
class Race {
  readonly #ours: Encoder
  readonly #baseline: Encoder
  readonly #seconds = { ours: 0, yardstick: 0 }
  #turns = 0
  bytes = 0

  constructor(ours: Encoder, yardstick: Encoder) {
    this.#ours = ours
    this.#baseline = yardstick
  }

  async run(raw: Bytes): Promise<void> {
    const both = [
      ['ours', this.#ours],
      ['yardstick', this.#baseline]
    ] as const
    for (const [name, encode] of this.#turns % 2 === 0 ? both : both.toReversed()) {
      const started = cpuSeconds()
      await encode(raw)
      this.#seconds[name] += cpuSeconds() - started
    }
    this.#turns += 1
    this.bytes += raw.byteLength
  }

  get speeds(): SpeedComparison {
    const speed = (seconds: number): number => this.bytes / seconds / 1e6
    return { ours: speed(this.#seconds.ours), yardstick: speed(this.#seconds.yardstick) }
  }
}
