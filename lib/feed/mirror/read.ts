import type { Bytes } from '../../base/bytes.ts'
import { isOtaError, OtaError } from '../../base/errors.ts'
import { offlinePapersBytesMax } from '../../base/limits.ts'
import type { Disk } from '../../base/ports.ts'
import type { CoreRef } from '../../records/authority/release.ts'
import { comparePapers, readPaper, type Paper } from '../../records/bundle.ts'
import { toName } from '../../trust/names.ts'
import { checkNetwork, type Bundle, type ReadBundleOptions } from '../bundle/read.ts'
import { folderDoor } from './door.ts'
import { Mirror } from './mirror.ts'

/**
 * The folder of a mirror, read whole as a bundle is: what it says of itself is held against it,
 * each block by the key of its core, and nothing is written. `USAGE` for a folder that is none,
 * `INCOMPLETE` for one that lacks what it lists, and errors as of `readBundle`.
 */
export async function readMirror(
  disk: Disk,
  folder: string,
  options: ReadBundleOptions
): Promise<Bundle> {
  const mirror = new Mirror(folder, folderDoor(disk, folder))
  const index = await mirror.index()
  if (index === null) {
    throw new OtaError('USAGE', `"${folder}" is no mirror: it has no file "index"`, {
      hint: 'a mirror is written by: ota-publish export --mirror DIR'
    })
  }
  checkNetwork(index, options.network)
  const papers: Paper[] = []
  let bytes = 0
  const take = (found: Bytes | null, name: string): void => {
    if (found === null) throw lacks(folder, name)
    bytes += found.byteLength
    if (bytes > offlinePapersBytesMax) {
      const text = `the statements of "${folder}" have more than ${offlinePapersBytesMax} bytes`
      throw new OtaError('LENGTH_EXCEEDED', text)
    }
    papers.push(readPaper(found))
  }
  for (const { id } of index.statements) {
    options.signal?.throwIfAborted()
    take(await mirror.statement(id), `statements/${toName(id)}`)
  }
  for (const id of index.evidence) take(await mirror.evidence(id), `evidence/${toName(id)}`)
  const cores = index.cores.map((core) => ({ core, blocks: () => blocksOf(mirror, core) }))
  for (const { core, blocks } of cores) {
    const name = `cores/${toName(core.key)}`
    try {
      for await (const _ of blocks()) options.signal?.throwIfAborted()
    } catch (error) {
      if (isOtaError(error, 'INCOMPLETE')) throw lacks(folder, name)
      if (!isOtaError(error, 'HASH_MISMATCH')) throw error
      const text = `"${name}" is not what was exported`
      throw new OtaError('HASH_MISMATCH', text, {
        hint: 'remove that file, then have the mirror exported again',
        cause: error
      })
    }
  }
  return { network: index.network, papers: papers.toSorted(comparePapers), cores }
}

async function* blocksOf(mirror: Mirror, core: CoreRef): AsyncGenerator<Bytes> {
  const tree = await mirror.tree(core)
  if (tree === null) throw new OtaError('INCOMPLETE', 'a core is not there')
  for await (const [, block] of mirror.blocks(tree, 0, core.blocks - 1)) yield block
}

const again = 'copy it again, or have it exported again'

function lacks(folder: string, name: string): OtaError {
  const text = `"${folder}" lists "${name}" and does not have all of it`
  return new OtaError('INCOMPLETE', text, { hint: again })
}
