/** Reads a bundle: a single file of statements, evidence and cores for offline transfer. */
import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { OtaError } from '../../../core/base/errors.ts'
import { coreBlockBytesMax, offlineRecordsBytesMax } from '../../../core/base/limits.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { formatSize } from '../../../core/base/units.ts'
import { CoreHasher } from '../../../core/artifact/core-hasher.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import {
  bundleSumBytes,
  bundleTag,
  compareSignedRecords,
  decodeBundleHead,
  decodeFrameHead,
  frameBytesMaxOf,
  frameHeadBytes,
  readSignedRecord,
  type BundleHead,
  type SignedRecord
} from '../../../core/records/bundle.ts'
import { toShortZ32 } from '../../../core/trust/z32.ts'
import { HashingFileReader, retryHint } from './file-io.ts'
import type { CoreSource, TransferOptions } from './write.ts'

/** A bundle whose integrity has been verified. */
export interface Bundle {
  readonly network: Bytes
  /** In order: trusts by version, other statements, evidence. */
  readonly records: readonly SignedRecord[]
  /** Blocks are reread from the file, so the consumer must verify them again. */
  readonly cores: readonly CoreSource[]
}

export interface ReadBundleOptions extends TransferOptions {
  /** The expected network, or null to accept any. */
  readonly network: Bytes | null
}

/**
 * Streams through a bundle and verifies it, writing nothing. Checks:
 * - each length, before allocating (`LENGTH_EXCEEDED`)
 * - the file size (`INCOMPLETE`, `LENGTH_EXCEEDED`)
 * - each core key and the file checksum (`HASH_MISMATCH`)
 * - ordering and encoding (`NOT_CANONICAL`)
 * - the network (`WRONG_NETWORK`)
 *
 * The authority validates the statements later, as it does those from peers.
 */
export async function readBundle(
  disk: Disk,
  path: string,
  options: ReadBundleOptions
): Promise<Bundle> {
  const stat = await disk.stat(path)
  if (stat?.type !== 'file') throw new OtaError('USAGE', `there is no file "${path}"`)
  const file = new HashingFileReader(disk, path, { size: stat.size })
  const head = await readHead(file, path)
  checkNetwork(head, options.network)
  const records = await readRecords(file, head)
  checkLength(file, path, head)
  const cores: CoreSource[] = []
  for (const core of head.cores) {
    const range = { size: stat.size, at: file.at }
    cores.push({ core, blocks: () => readBlocks(new HashingFileReader(disk, path, range), core) })
    const hasher = new CoreHasher()
    for await (const block of readBlocks(file, core)) {
      options.signal?.throwIfAborted()
      hasher.push(block)
      options.onBytes?.(file.at)
    }
    if (!equal(hasher.core().key, core.key)) throw corruptError(path, 'the blocks of a core differ')
  }
  const checksum = file.digest()
  if (!equal(checksum, await file.read(bundleSumBytes)))
    throw corruptError(path, 'its hash differs')
  return { network: head.network, records, cores }
}

function corruptError(path: string, detail: string): OtaError {
  return new OtaError('HASH_MISMATCH', `"${path}" is corrupt: ${detail}`, {
    hint: retryHint
  })
}

async function readHead(file: HashingFileReader, path: string): Promise<BundleHead> {
  const fitsTag = file.remaining >= bundleTag.byteLength
  if (!fitsTag || !equal(await file.read(bundleTag.byteLength), bundleTag)) {
    throw new OtaError('NOT_CANONICAL', `"${path}" is not a bundle`, {
      hint: 'a bundle is written by: ota-publish export -o FILE, or ota-node export -o FILE'
    })
  }
  return decodeBundleHead(await readFrame(file, 'head'))
}

/** Rejects an export from another network before its content is examined. */
export function checkNetwork(
  { network }: Pick<BundleHead, 'network'>,
  expected: Bytes | null
): void {
  if (expected === null || equal(network, expected)) return
  const [actualName, expectedName] = [toShortZ32(network), toShortZ32(expected)]
  const text = `the export belongs to network ${actualName}, not ${expectedName}`
  const hint = 'use the --home of that network, or an export of this one'
  throw new OtaError('WRONG_NETWORK', text, { hint })
}

async function readRecords(
  file: HashingFileReader,
  { records: count }: BundleHead
): Promise<SignedRecord[]> {
  const records: SignedRecord[] = []
  let bytes = 0
  for (let index = 0; index < count; index++) {
    const record = readSignedRecord(await readFrame(file, 'paper'))
    bytes += record.bytes.byteLength
    if (bytes > offlineRecordsBytesMax)
      throw tooLong('the statement list', bytes, offlineRecordsBytesMax)
    const previous = records.at(-1)
    if (previous !== undefined && compareSignedRecords(previous, record) >= 0) {
      throw new OtaError('NOT_CANONICAL', `record ${index + 1} of the bundle is out of order`)
    }
    records.push(record)
  }
  return records
}

/** The rest of the file must have exactly the length that the header implies. */
function checkLength(file: HashingFileReader, path: string, { cores }: BundleHead): void {
  const need = cores.reduce(
    (total, { blocks, bytes }) => total + blocks * frameHeadBytes + bytes,
    0
  )
  const have = file.remaining - bundleSumBytes
  if (have === need) return
  const facts = { path, have, need }
  if (have > need) {
    const message = `"${path}" has ${have - need} trailing bytes`
    throw new OtaError('LENGTH_EXCEEDED', message, { facts })
  }
  throw new OtaError('INCOMPLETE', `"${path}" is truncated: ${formatSize(need - have)} missing`, {
    hint: retryHint,
    facts
  })
}

async function readFrame(file: HashingFileReader, part: 'head' | 'paper'): Promise<Bytes> {
  const size = decodeFrameHead(await file.read(frameHeadBytes))
  const label = part === 'head' ? 'the header' : 'a record'
  if (size > frameBytesMaxOf[part]) throw tooLong(label, size, frameBytesMaxOf[part])
  return await file.read(size)
}

/** Reads the blocks of one core, within its declared size. */
async function* readBlocks(
  file: HashingFileReader,
  { blocks, bytes }: CoreRef
): AsyncGenerator<Bytes> {
  let remaining = bytes
  for (let index = 0; index < blocks; index++) {
    const size = decodeFrameHead(await file.read(frameHeadBytes))
    const max = Math.min(remaining, coreBlockBytesMax)
    if (size > max) throw tooLong('a block', size, max)
    remaining -= size
    yield await file.read(size)
  }
}

function tooLong(label: string, size: number, max: number): OtaError {
  const message = `${label} of the bundle declares ${size} bytes; the limit is ${max}`
  return new OtaError('LENGTH_EXCEEDED', message, { facts: { size, max } })
}
