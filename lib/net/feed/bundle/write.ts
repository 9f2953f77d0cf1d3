/** Writes a bundle: a single file of statements, evidence and cores for offline transfer. */
import { compare, equal, toHex, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { offlineRecordsBytesMax } from '../../../core/base/limits.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { CoreHasher } from '../../../core/artifact/core-hasher.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import {
  bundleTag,
  compareSignedRecords,
  encodeBundleHead,
  encodeFrameHead,
  readSignedRecord,
  type SignedRecord
} from '../../../core/records/bundle.ts'
import { writeAtomically, type HashingFileWriter } from './file-io.ts'

/** A core and a source for its blocks. */
export interface CoreSource {
  readonly core: CoreRef
  blocks(): AsyncIterable<Bytes>
}

export interface TransferOptions {
  readonly signal?: AbortSignal | undefined
  /** Called with the bytes read or written so far. */
  readonly onBytes?: (bytes: number) => void
}

export interface BundleContents extends TransferOptions {
  readonly network: Bytes
  /** Statements and evidence in any order. Duplicates are written once. */
  readonly records: readonly Bytes[]
  readonly cores: readonly CoreSource[]
}

/**
 * Writes the bundle atomically, buffering a few MiB at a time. Throws `HASH_MISMATCH` if blocks do
 * not match their core, `OVER_LIMIT` if the format's limits are exceeded, disk errors, or the abort
 * reason.
 */
export async function writeBundle(
  disk: Disk,
  path: string,
  contents: BundleContents
): Promise<void> {
  const records = sortRecords(contents.records)
  const cores = sortCores(contents.cores)
  const head = encodeBundleHead({
    network: contents.network,
    records: records.length,
    cores: cores.map(({ core }) => core)
  })
  await writeAtomically(disk, path, async (file) => {
    await file.write(bundleTag)
    for (const bytes of [head, ...records.map((record) => record.bytes)])
      await writeFrame(file, bytes)
    let written = 0
    for (const source of cores) {
      for await (const block of verifiedBlocks(source)) {
        contents.signal?.throwIfAborted()
        await writeFrame(file, block)
        written += block.byteLength
        contents.onBytes?.(written)
      }
    }
    await file.writeChecksum()
  })
}

async function writeFrame(file: HashingFileWriter, bytes: Bytes): Promise<void> {
  await file.write(encodeFrameHead(bytes.byteLength))
  await file.write(bytes)
}

/** Sorts and deduplicates records. Throws `OVER_LIMIT` if they are too large in total. */
function sortRecords(all: readonly Bytes[]): readonly SignedRecord[] {
  const records = all.map(readSignedRecord).toSorted(compareSignedRecords)
  const bytes = records.reduce((sum, record) => sum + record.bytes.byteLength, 0)
  if (bytes > offlineRecordsBytesMax) {
    const max = offlineRecordsBytesMax
    const message = `a bundle can contain at most ${max} bytes of statements, got ${bytes}`
    throw new OtaError('OVER_LIMIT', message)
  }
  return records.filter((record, index) => {
    const previous = records[index - 1]
    return previous === undefined || compareSignedRecords(previous, record) < 0
  })
}

function sortCores(all: readonly CoreSource[]): readonly CoreSource[] {
  const sorted = all.toSorted((a, b) => compare(a.core.key, b.core.key))
  return sorted.filter(({ core }, index) => {
    const previous = sorted[index - 1]
    return previous === undefined || !equal(previous.core.key, core.key)
  })
}

/** Yields the blocks of a core, then throws `HASH_MISMATCH` if they did not match its key. */
async function* verifiedBlocks(source: CoreSource): AsyncGenerator<Bytes> {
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
  throw coreMismatchError(core)
}

export function coreMismatchError(core: CoreRef): OtaError {
  const facts = { core: toHex(core.key), blocks: core.blocks, bytes: core.bytes }
  return new OtaError('HASH_MISMATCH', 'the blocks do not match the core key', { facts })
}
