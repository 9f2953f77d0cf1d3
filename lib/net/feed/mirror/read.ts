import type { Bytes } from '../../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../../core/base/errors.ts'
import { offlineRecordsBytesMax } from '../../../core/base/limits.ts'
import type { Disk } from '../../../core/base/ports.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import {
  compareSignedRecords,
  readSignedRecord,
  type SignedRecord
} from '../../../core/records/bundle.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { checkNetwork, type Bundle, type ReadBundleOptions } from '../bundle/read.ts'
import { createFolderTransport } from './transport.ts'
import { MirrorClient } from './mirror-client.ts'
import { retryHint } from '../bundle/file-io.ts'

/**
 * Reads and verifies a mirror folder as if it were a bundle, writing nothing. Throws `USAGE` if the
 * folder is not a mirror, `INCOMPLETE` if a listed file is missing, and the errors of `readBundle`.
 */
export async function readMirror(
  disk: Disk,
  folder: string,
  options: ReadBundleOptions
): Promise<Bundle> {
  const mirror = new MirrorClient(folder, createFolderTransport(disk, folder))
  const index = await mirror.index()
  if (index === null) {
    throw new OtaError('USAGE', `"${folder}" is not a mirror: it has no file "index"`, {
      hint: 'a mirror is written by: ota-publish export --mirror DIR'
    })
  }
  checkNetwork(index, options.network)
  const records: SignedRecord[] = []
  let bytes = 0
  const addRecord = (content: Bytes | null, name: string): void => {
    if (content === null) throw incompleteError(folder, name)
    bytes += content.byteLength
    if (bytes > offlineRecordsBytesMax) {
      const message = `the statements of "${folder}" have more than ${offlineRecordsBytesMax} bytes`
      throw new OtaError('LENGTH_EXCEEDED', message)
    }
    records.push(readSignedRecord(content))
  }
  for (const { id } of index.statements) {
    options.signal?.throwIfAborted()
    addRecord(await mirror.statement(id), `statements/${toZ32(id)}`)
  }
  for (const id of index.evidence) addRecord(await mirror.evidence(id), `evidence/${toZ32(id)}`)
  const cores = index.cores.map((core) => ({ core, blocks: () => readBlocks(mirror, core) }))
  for (const { core, blocks } of cores) {
    const name = `cores/${toZ32(core.key)}`
    try {
      for await (const _ of blocks()) options.signal?.throwIfAborted()
    } catch (error) {
      if (isOtaError(error, 'INCOMPLETE')) throw incompleteError(folder, name)
      if (!isOtaError(error, 'HASH_MISMATCH')) throw error
      throw new OtaError('HASH_MISMATCH', `"${name}" is corrupt`, {
        hint: 'remove that file, then export the mirror again',
        cause: error
      })
    }
  }
  return { network: index.network, records: records.toSorted(compareSignedRecords), cores }
}

async function* readBlocks(mirror: MirrorClient, core: CoreRef): AsyncGenerator<Bytes> {
  const tree = await mirror.tree(core)
  if (tree === null) throw new OtaError('INCOMPLETE', 'a core is missing')
  for await (const [, block] of mirror.blocks(tree, 0, core.blocks - 1)) yield block
}

function incompleteError(folder: string, name: string): OtaError {
  const message = `"${folder}" lists "${name}", which is missing or truncated`
  return new OtaError('INCOMPLETE', message, { hint: retryHint })
}
