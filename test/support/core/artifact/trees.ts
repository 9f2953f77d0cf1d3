/** Helpers that create and pack file trees for tests. */
import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { packTree, type Pack } from '../../../../lib/core/artifact/pack.ts'
import type { Bytes } from '../../../../lib/core/base/bytes.ts'
import type { Disk } from '../../../../lib/core/base/ports.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import type { Artifact } from '../../../../lib/core/records/authority/release.ts'

/** Maps each path to file content, an executable, a symlink or null (an empty folder). */
export type TreeSpec = Readonly<
  Record<string, string | Bytes | { exec: string | Bytes } | { link: string } | null>
>

export const disk: Disk = realDisk()

export async function writeTree(folder: string, spec: TreeSpec): Promise<string> {
  await mkdir(folder, { recursive: true })
  for (const [path, entry] of Object.entries(spec)) {
    const at = join(folder, path)
    await mkdir(dirname(at), { recursive: true })
    if (entry === null) await mkdir(at, { recursive: true })
    else if (typeof entry === 'string' || entry instanceof Uint8Array) await writeFile(at, entry)
    else if ('link' in entry) await symlink(entry.link, at)
    else {
      await writeFile(at, entry.exec)
      await chmod(at, 0o755)
    }
  }
  return folder
}

/** Deterministic incompressible bytes. */
export function noise(size: number, seed = 1): Bytes {
  const bytes = new Uint8Array(size)
  let x = seed
  for (let i = 0; i < size; i += 1) {
    x ^= x << 13
    x ^= x >>> 17
    x ^= x << 5
    bytes[i] = x & 255
  }
  return bytes
}

/** Deterministic, compressible, text-like bytes. */
export function prose(size: number, seed = 7): Bytes {
  const words = noise(size, seed)
  return words.map((byte) => 97 + (byte % 9))
}

export function artifactOf(pack: Pack, platform = 'linux-x64'): Artifact {
  return {
    component: '',
    platform,
    treeDigest: pack.treeDigest,
    entries: pack.entries,
    bytes: pack.bytes,
    tree: pack.core,
    patch: null
  }
}

export interface Packed {
  readonly pack: Pack
  readonly artifact: Artifact
  readonly blocks: readonly Bytes[]
  readonly readBlock: (index: number) => Promise<Bytes>
}

export async function packFolder(folder: string): Promise<Packed> {
  const pack = await packTree(disk, folder)
  const blocks: Bytes[] = []
  for await (const block of pack.blocks()) blocks.push(block)
  return { pack, artifact: artifactOf(pack), blocks, readBlock: async (i) => blocks[i]! }
}
