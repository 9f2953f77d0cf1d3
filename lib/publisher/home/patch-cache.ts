/** Caches patch cores between `pack` and `commit`. */
import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { readBlockFile, type BlockFile } from '../../core/artifact/block-file.ts'
import { decodePatchIndex, type PatchIndexItem } from '../../core/artifact/patch/core-index.ts'
import type { CoreRef } from '../../core/records/authority/release.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { PublisherContext } from '../context.ts'
import { orNull } from '../../core/base/errors.ts'

/** Cached patch cores per platform. */
const CORES_KEPT = 10

export function patchFile({ paths }: PublisherContext, key: Bytes): string {
  return `${paths.packs}/${toZ32(key)}.patches`
}

/** Returns the cached blocks, or null if they are unavailable. */
export async function cachedPatches(
  publisher: PublisherContext,
  core: CoreRef
): Promise<BlockFile | null> {
  const path = patchFile(publisher, core.key)
  return await orNull(() => readBlockFile(publisher.disk, path, core), 'HASH_MISMATCH')
}

/** Returns the cached index, or an empty list. */
export async function cachedPatchIndex(
  publisher: PublisherContext,
  core: CoreRef
): Promise<readonly PatchIndexItem[]> {
  const bytes = await publisher.disk.read(indexFile(publisher, core.key))
  return bytes === null ? [] : decodePatchIndex(bytes, core.blocks)
}

/** Registers a newly written patch core and evicts all but the platform's last ten. */
export async function cachePatches(
  publisher: PublisherContext,
  core: CoreRef,
  platform: string
): Promise<void> {
  const stored = await cachedPatches(publisher, core)
  if (stored === null) return
  await publisher.disk.writeDurable(indexFile(publisher, core.key), stored.first)
  const added = { platform, name: toZ32(core.key) }
  const before = (await readLedger(publisher)).filter(({ name }) => name !== added.name)
  const all = [...before, added]
  const old = all.filter((entry) => entry.platform === platform).slice(0, -CORES_KEPT)
  for (const { name } of old) {
    await publisher.disk.remove(`${publisher.paths.packs}/${name}.patches`)
    await publisher.disk.remove(`${publisher.paths.packs}/${name}.index`)
  }
  const kept = all.filter((entry) => !old.includes(entry))
  const text = kept.map((entry) => `${entry.platform} ${entry.name}\n`).join('')
  await publisher.disk.writeDurable(`${publisher.paths.packs}/patches`, fromText(text))
}

/** Lists cached cores, oldest first. */
async function readLedger({ disk, paths }: PublisherContext) {
  const bytes = await disk.read(`${paths.packs}/patches`)
  const lines = bytes === null ? [] : toText(bytes).split('\n')
  return lines.flatMap((line) => {
    const [platform, name] = line.split(' ')
    return platform === undefined || name === undefined ? [] : [{ platform, name }]
  })
}

function indexFile({ paths }: PublisherContext, key: Bytes): string {
  return `${paths.packs}/${toZ32(key)}.index`
}
