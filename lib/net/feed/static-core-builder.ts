/** Writes a complete static (immutable) core into the store from its blocks. */
import Hypercore from 'hypercore'
import { assert } from '../../core/base/assert.ts'
import {
  alloc,
  equal,
  fromHex,
  fromText,
  toHex,
  toText,
  type Bytes
} from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { MIB } from '../../core/base/units.ts'
import type { Random, Disk } from '../../core/base/ports.ts'
import { CoreHasher, staticCoreKey } from '../../core/artifact/core-hasher.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { keyPairFromSeed } from '../../core/trust/keys.ts'
import type { CoreManager } from './core-manager.ts'

/** Larger cores are appended in batches to bound memory use. */
const maxSingleAppendBytes = 16 * MIB
const batchBytes = 2 * MIB

export interface CoreBuilderDeps {
  readonly cores: CoreManager
  readonly random: Random
  readonly disk: Disk
  /** File that records the temporary core while one exists. */
  readonly journal: string
}

/**
 * Builds a core in place of any partial copy. Throws `HASH_MISMATCH` and stores nothing if the
 * blocks do not match the key.
 */
export async function buildCore(
  deps: CoreBuilderDeps,
  ref: CoreRef,
  blocks: AsyncIterable<Bytes>
): Promise<void> {
  await deps.cores.replace(ref.key, async () => {
    if (ref.bytes <= maxSingleAppendBytes) await buildAtOnce(deps, ref, blocks)
    else await buildInBatches(deps, ref, blocks)
  })
  if (await deps.cores.isComplete(ref.key, ref.blocks)) return
  await deps.cores.erase(ref.key)
  throw keyMismatchError(ref)
}

function keyMismatchError(ref: CoreRef): OtaError {
  const facts = { key: toHex(ref.key), blocks: ref.blocks }
  return new OtaError('HASH_MISMATCH', 'the blocks do not match the core key', { facts })
}

/** A static core accepts only a single append of all its blocks, with an empty signature. */
async function buildAtOnce(
  { cores }: CoreBuilderDeps,
  ref: CoreRef,
  blocks: AsyncIterable<Bytes>
): Promise<void> {
  const all: Bytes[] = []
  const hasher = new CoreHasher()
  for await (const block of blocks) {
    hasher.push(block)
    all.push(block)
  }
  if (!equal(hasher.core().key, ref.key)) throw keyMismatchError(ref)
  const prologue = { hash: hasher.treeHash(), length: all.length }
  const manifest = { version: 1, quorum: 0, signers: [], prologue }
  const core = cores.passiveStore.get({ manifest, active: false })
  try {
    await core.ready()
    await core.append(all, { signature: alloc(0) })
  } finally {
    await core.close()
  }
}

/**
 * Appends to a temporary writable core, then converts it to a static one. The two share a storage
 * record, so the temporary core is never reopened. Its key is journaled for crash recovery.
 */
async function buildInBatches(
  { cores, random, disk, journal }: CoreBuilderDeps,
  ref: CoreRef,
  blocks: AsyncIterable<Bytes>
): Promise<void> {
  const pair = keyPairFromSeed(random.fill(alloc(32)))
  const keyPair = { publicKey: pair.key, secretKey: pair.secret }
  const manifest = { version: 1, signers: [{ publicKey: pair.key }] }
  const source = Hypercore.key(manifest)
  await disk.writeDurable(journal, fromText(`${toHex(source)} ${toHex(ref.key)}\n`))
  const store = cores.passiveStore
  const core = store.get({ manifest, keyPair, active: false })
  try {
    await core.ready()
    if (!equal(await appendBatches(core, blocks), ref.key)) throw keyMismatchError(ref)
    const staticCore = await store.staticify(core)
    assert(equal(staticCore.key, ref.key), 'the computed key matches the static core')
    await staticCore.close()
  } catch (error) {
    await core.close()
    await cores.erase(source)
    throw error
  } finally {
    await core.close()
    await cores.unload(source)
    await disk.remove(journal)
  }
}

/** Appends all blocks and returns the key of their static core. */
async function appendBatches(core: Hypercore, blocks: AsyncIterable<Bytes>): Promise<Bytes> {
  let batch: Bytes[] = []
  let size = 0
  for await (const block of blocks) {
    batch.push(block)
    size += block.byteLength
    if (size < batchBytes) continue
    await core.append(batch)
    batch = []
    size = 0
  }
  if (batch.length > 0) await core.append(batch)
  return staticCoreKey(await core.treeHash(), core.length)
}

/** Runs at startup. Deletes the temporary core of a build that a crash interrupted. */
export async function cleanUpInterruptedBuild({
  cores,
  disk,
  journal
}: CoreBuilderDeps): Promise<void> {
  const line = await disk.read(journal)
  if (line === null) return
  const [source = '', target = ''] = toText(line).trim().split(' ')
  if (source.length === 64 && target.length === 64) {
    // If the static core exists, the two share a record and deleting one would delete both.
    if (!(await cores.isStored(fromHex(target)))) await cores.erase(fromHex(source))
  }
  await disk.remove(journal)
}
