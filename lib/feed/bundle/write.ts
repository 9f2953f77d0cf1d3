/** Writes a bundle: a single file of statements, evidence and cores for offline transfer. */
import { compare, equal, toHex, type Bytes } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import { offlinePapersBytesMax } from '../../base/limits.ts'
import type { Disk } from '../../base/ports.ts'
import { CoreHasher } from '../../artifact/corekey.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import {
  bundleTag,
  comparePapers,
  encodeBundleHead,
  encodeFrameHead,
  readPaper,
  type Paper
} from '../../records/bundle.ts'
import { writeWhole, type FileWriter } from './file.ts'

/** A core and a source for its blocks. */
export interface Carried {
  readonly core: CoreRef
  blocks(): AsyncIterable<Bytes>
}

export interface BundleParts {
  readonly network: Bytes
  /** Statements and evidence in any order. Duplicates are written once. */
  readonly papers: readonly Bytes[]
  readonly cores: readonly Carried[]
  readonly signal?: AbortSignal
  /** Bytes of blocks written so far. */
  readonly onBytes?: (bytes: number) => void
}

/**
 * Writes the bundle atomically, buffering a few MiB at a time. Throws `HASH_MISMATCH` if blocks do
 * not match their core, `OVER_LIMIT` if the format's limits are exceeded, disk errors, or the abort
 * reason.
 */
export async function writeBundle(disk: Disk, path: string, contents: BundleParts): Promise<void> {
  const records = sortRecords(contents.papers)
  const cores = sortCores(contents.cores)
  const head = encodeBundleHead({
    network: contents.network,
    papers: records.length,
    cores: cores.map(({ core }) => core)
  })
  await writeWhole(disk, path, async (file) => {
    await file.write(bundleTag)
    for (const bytes of [head, ...records.map((record) => record.bytes)]) await writeFrame(file, bytes)
    let written = 0
    for (const source of cores) {
      for await (const block of verifiedBlocks(source)) {
        contents.signal?.throwIfAborted()
        await writeFrame(file, block)
        written += block.byteLength
        contents.onBytes?.(written)
      }
    }
    await file.sign()
  })
}

async function writeFrame(file: FileWriter, bytes: Bytes): Promise<void> {
  await file.write(encodeFrameHead(bytes.byteLength))
  await file.write(bytes)
}

/** Sorts and deduplicates records. Throws `OVER_LIMIT` if they are too large in total. */
function sortRecords(all: readonly Bytes[]): readonly Paper[] {
  const records = all.map(readPaper).toSorted(comparePapers)
  const bytes = records.reduce((sum, record) => sum + record.bytes.byteLength, 0)
  if (bytes > offlinePapersBytesMax) {
    const max = offlinePapersBytesMax
    const message = `a bundle can contain at most ${max} bytes of statements, got ${bytes}`
    throw new OtaError('OVER_LIMIT', message)
  }
  return records.filter((record, index) => {
    const previous = records[index - 1]
    return previous === undefined || comparePapers(previous, record) < 0
  })
}

function sortCores(all: readonly Carried[]): readonly Carried[] {
  const sorted = all.toSorted((a, b) => compare(a.core.key, b.core.key))
  return sorted.filter(({ core }, index) => !hasKey(sorted[index - 1]?.core, core.key))
}

function hasKey(core: CoreRef | undefined, key: Bytes): boolean {
  return core !== undefined && equal(core.key, key)
}

/** Yields the blocks of a core, then throws `HASH_MISMATCH` if they did not match its key. */
async function* verifiedBlocks(source: Carried): AsyncGenerator<Bytes> {
  const { core } = source
  const hasher = new CoreHasher()
  let count = 0
  for await (const block of source.blocks()) {
    hasher.push(block)
    count += 1
    yield block
  }
  const actual = count === 0 ? null : hasher.core()
  if (actual !== null && equal(actual.key, core.key) && actual.bytes === core.bytes) return
  throw otherCore(core)
}

export function otherCore(core: CoreRef): OtaError {
  const facts = { core: toHex(core.key), blocks: core.blocks, bytes: core.bytes }
  return new OtaError('HASH_MISMATCH', 'the blocks do not match the core key', {
    facts
  })
}
