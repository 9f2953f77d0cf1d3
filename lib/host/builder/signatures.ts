import * as fs from 'node:fs/promises'
import { join } from 'node:path'
import { encodeManifest, treeDigest, type Manifest } from '../../core/artifact/manifest.ts'
import { withPlainLinks } from '../../core/artifact/symlink-rules.ts'
import { scanTree } from '../../core/artifact/scan.ts'
import { toHex } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import type { Disk } from '../../core/base/ports.ts'
import { onDisk } from '../system/system-errors.ts'
import { markStagedInput } from './staged-inputs.ts'

/** A built tree and its detached signatures, which were made elsewhere. */
export interface TreeWithSignatures {
  readonly tree: string
  /** The folder of signature files. */
  readonly signatures: string
}

/**
 * Merges both into a folder below `into`, so that a rebuild needs no key to get the same tree.
 * Throws `USAGE` if a signature would replace a built file, which could then not be verified.
 */
export async function addSignatures(
  disk: Disk,
  { tree, signatures }: TreeWithSignatures,
  into: string
): Promise<{ readonly folder: string; readonly added: readonly string[] }> {
  const scan = (folder: string): Promise<Manifest> => scanTree(withPlainLinks(disk, folder), folder)
  const [built, added] = [await scan(tree), await scan(signatures)]
  const paths = new Set(built.entries.map(({ path }) => path))
  const conflict = added.entries.find(({ path, tag }) => tag !== 'folder' && paths.has(path))
  if (conflict !== undefined) {
    throw new OtaError('USAGE', `the signature "${conflict.path}" is a file of the tree already`, {
      hint: 'use detached signatures, stored next to the files they sign'
    })
  }
  const names = [built, added].map((manifest) => toHex(treeDigest(encodeManifest(manifest))))
  const folder = join(into, names.map((name) => name.slice(0, 32)).join('+'))
  if ((await disk.stat(folder)) === null) await merge(disk, { tree, signatures }, folder)
  await markStagedInput(disk, folder)
  return { folder, added: added.entries.map(({ path }) => path) }
}

async function merge(
  disk: Disk,
  { tree, signatures }: TreeWithSignatures,
  folder: string
): Promise<void> {
  const partial = `${folder}.new`
  await disk.remove(partial)
  await onDisk('copy', tree, async () => {
    const options = { recursive: true, verbatimSymlinks: true, mode: fs.constants.COPYFILE_FICLONE }
    await fs.cp(tree, partial, options)
    await fs.cp(signatures, partial, options)
  })
  await disk.rename(partial, folder)
}
