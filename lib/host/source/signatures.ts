import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { encodeManifest, treeDigest } from '../../artifact/manifest.ts'
import { scanTree } from '../../artifact/scan.ts'
import { toHex } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { onDisk } from '../failure.ts'

/** Two stages of one artifact: a tree as it was built, and signatures made where their key is. */
export interface Stages {
  /** As it was built. */
  readonly tree: string
  /** A folder of files that only its holder of a key could make. */
  readonly signatures: string
}

/**
 * The signed tree, as a folder below `into`: the built one, and beside its files the signatures. So
 * whoever builds the same and has no key obtains the same. `USAGE` for a signature that would take
 * the place of something that was built: nobody could tell any more what it was built from.
 */
export async function addSignatures(
  disk: Disk,
  { tree, signatures }: Stages,
  into: string
): Promise<{ readonly folder: string; readonly added: readonly string[] }> {
  const [built, added] = [await scanTree(disk, tree), await scanTree(disk, signatures)]
  const paths = new Set(built.entries.map(({ path }) => path))
  const taken = added.entries.find(({ path, tag }) => tag !== 'folder' && paths.has(path))
  if (taken !== undefined) {
    throw new OtaError('USAGE', `the signature "${taken.path}" is a file of the tree already`, {
      hint: 'signatures lie beside what they sign: detach them'
    })
  }
  const names = [built, added].map((one) => toHex(treeDigest(encodeManifest(one))))
  const folder = join(into, names.map((name) => name.slice(0, 32)).join('+'))
  const made = { folder, added: added.entries.map(({ path }) => path) }
  if ((await disk.stat(folder)) !== null) return made
  const half = `${folder}.new`
  await disk.remove(half)
  await onDisk('copy', tree, async () => {
    const how = { recursive: true, verbatimSymlinks: true, mode: fs.constants.COPYFILE_FICLONE }
    await fs.cp(tree, half, how)
    await fs.cp(signatures, half, how)
  })
  await disk.rename(half, folder)
  return made
}
