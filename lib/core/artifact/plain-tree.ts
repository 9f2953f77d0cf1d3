/**
 * A plain tree has the blocks of a tree core, but uncompressed. Any machine can read them from an
 * installed folder, without the encoder that the signed core needs.
 */
import { equal, type Bytes } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import type { Artifact } from '../records/authority/release.ts'
import { encodeManifest, treeDigest } from './manifest.ts'
import { PackCache } from './pack-cache.ts'
import { packManifest } from './pack.ts'
import { withPlainOtaJson } from './plain-ota-json.ts'
import { scanTree } from './scan.ts'
import { noCache } from './work-cache.ts'

export interface PlainTree {
  readonly blocks: number
  /** Null beyond the last block. Throws `HASH_MISMATCH` if a file has changed. */
  readonly block: (index: number) => Promise<Bytes | null>
}

/** Reads every file. Throws `BAD_TREE` or `HASH_MISMATCH` if the folder is not the signed tree. */
export async function openPlainTree(
  source: Disk,
  folder: string,
  artifact: Artifact
): Promise<PlainTree> {
  const { platform } = artifact
  // An installer ships the folder that was packed, with the `ota.json` as its author wrote it.
  for (const disk of [source, withPlainOtaJson(source, folder)]) {
    const manifest = await scanTree(disk, folder)
    if (!equal(treeDigest(encodeManifest(manifest, platform)), artifact.treeDigest)) continue
    const pack = await packManifest(disk, { folder, platform, manifest }, new PackCache(noCache), {
      encode: async (bytes) => ({ codec: 0, bytes })
    })
    return { blocks: pack.core.blocks, block: pack.block }
  }
  throw new OtaError('HASH_MISMATCH', `"${folder}" is not the signed tree`)
}
