import { equal, type Bytes } from '../../../core/base/bytes.ts'
import type { Disk } from '../../../core/base/ports.ts'
import { leafHash } from '../../../core/artifact/core-hasher.ts'
import type { CoreRef } from '../../../core/records/authority/release.ts'
import type { AuthId } from '../../../core/records/frames/authority.ts'
import {
  coreTableBytes,
  decodeCoreTable,
  encodeCoreTable,
  encodeMirrorIndex,
  type BlockEntry
} from '../../../core/records/mirror.ts'
import { toZ32 } from '../../../core/trust/z32.ts'
import { writeAtomically } from '../bundle/file-io.ts'
import { coreMismatchError, type CoreSource, type TransferOptions } from '../bundle/write.ts'
import { CoreMerkleTree } from './merkle-tree.ts'

export interface MirrorContents extends TransferOptions {
  readonly network: Bytes
  readonly statements: readonly { readonly id: AuthId; readonly bytes: Bytes }[]
  readonly evidence: readonly { readonly id: Bytes; readonly bytes: Bytes }[]
  /** The memberships that the evidence needs, by node key. */
  readonly members?: readonly { readonly id: Bytes; readonly bytes: Bytes }[]
  /** Cores to write. Those already present are not rewritten. */
  readonly cores: readonly CoreSource[]
  /** Cores to keep if present. All other cores are removed. */
  readonly keep: readonly CoreRef[]
}

/** The cores now in the mirror, and the number of block bytes written. */
export interface WriteMirrorResult {
  readonly cores: readonly CoreRef[]
  readonly written: number
}

/**
 * Updates a mirror folder for a web server or file share: `statements/`, `evidence/`, `members/`,
 * `cores/` and the index. Files are replaced atomically and the index last, so concurrent readers see either the
 * old or the new state. Throws `HASH_MISMATCH` if blocks do not match their core.
 */
export async function writeMirror(
  disk: Disk,
  folder: string,
  contents: MirrorContents
): Promise<WriteMirrorResult> {
  for (const name of ['', '/statements', '/evidence', '/cores']) {
    await disk.makeFolder(`${folder}${name}`, 0o755)
  }
  let written = 0
  const cores: CoreRef[] = []
  for (const source of contents.cores) {
    const { core } = source
    // Releases may share a tree or a source.
    if (cores.some(({ key }) => equal(key, core.key))) continue
    cores.push(core)
    if (await hasCore(disk, folder, core)) continue
    await writeCore(disk, corePath(folder, core), source, {
      ...contents,
      onBytes: (bytes) => contents.onBytes?.(written + bytes)
    })
    written += core.bytes
  }
  for (const core of contents.keep) {
    const isKnown = cores.some(({ key }) => equal(key, core.key))
    if (!isKnown && (await hasCore(disk, folder, core))) cores.push(core)
  }
  for (const { id, bytes } of contents.statements) {
    await writeIfChanged(disk, `${folder}/statements/${toZ32(id.id)}`, bytes)
  }
  for (const { id, bytes } of contents.evidence) {
    await writeIfChanged(disk, `${folder}/evidence/${toZ32(id)}`, bytes)
  }
  const { members = [] } = contents
  if (members.length > 0) await disk.makeFolder(`${folder}/members`, 0o755)
  for (const { id, bytes } of members) {
    await writeIfChanged(disk, `${folder}/members/${toZ32(id)}`, bytes)
  }
  const statements = contents.statements.map(({ id }) => id)
  const evidence = contents.evidence.map(({ id }) => id)
  const coreKeys = cores.map(({ key }) => key)
  const index = encodeMirrorIndex({ network: contents.network, statements, evidence, cores })
  await writeIfChanged(disk, `${folder}/index`, index)
  await removeUnlisted(disk, `${folder}/cores`, coreKeys)
  await removeUnlisted(disk, `${folder}/evidence`, evidence)
  await removeUnlisted(
    disk,
    `${folder}/members`,
    members.map(({ id }) => id)
  )
  return { cores, written }
}

function corePath(folder: string, { key }: CoreRef): string {
  return `${folder}/cores/${toZ32(key)}`
}

/** Checking the size is enough, because core files are written atomically. */
async function hasCore(disk: Disk, folder: string, core: CoreRef): Promise<boolean> {
  const stat = await disk.stat(corePath(folder, core))
  return stat?.type === 'file' && stat.size === coreTableBytes(core.blocks) + core.bytes
}

async function writeCore(
  disk: Disk,
  path: string,
  source: CoreSource,
  { signal, onBytes }: TransferOptions
): Promise<void> {
  const { core } = source
  const entries: BlockEntry[] = []
  for await (const block of source.blocks()) {
    signal?.throwIfAborted()
    entries.push({ size: block.byteLength, leaf: leafHash(block) })
  }
  const table = encodeCoreTable(entries)
  decodeCoreTable(table, core)
  const tree = new CoreMerkleTree(core, table)
  await writeAtomically(disk, path, async (file) => {
    await file.write(table)
    let [index, bytes] = [0, 0]
    for await (const block of source.blocks()) {
      signal?.throwIfAborted()
      // The source files may have changed since the first pass.
      if (index >= core.blocks || !tree.verifyBlock(index, block)) throw coreMismatchError(core)
      await file.write(block)
      index += 1
      bytes += block.byteLength
      onBytes?.(bytes)
    }
    if (index !== core.blocks) throw coreMismatchError(core)
  })
}

async function writeIfChanged(disk: Disk, path: string, bytes: Bytes): Promise<void> {
  const existing = await disk.read(path)
  if (existing !== null && equal(existing, bytes)) return
  await writeAtomically(disk, path, async (file) => await file.write(bytes))
}

/** Removes unlisted files, but only those whose names follow the mirror's naming scheme. */
async function removeUnlisted(disk: Disk, folder: string, keep: readonly Bytes[]): Promise<void> {
  const names = new Set(keep.map(toZ32))
  for (const name of await disk.list(folder)) {
    if (!/^[a-z0-9]{52}(\.part)?$/.test(name) || names.has(name)) continue
    await disk.remove(`${folder}/${name}`)
  }
}
