/** Unpacks zip files. */
import { isUtf8 } from 'node:buffer'
import * as fs from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { crc32 } from 'node:zlib'
import yauzl, { type Entry, type ZipFile } from 'yauzl'
import { looksExecutable, magicBytes } from '../../core/artifact/portable-attributes.ts'
import { forEachConcurrent } from '../../core/artifact/task-pool.ts'
import { errorCode, errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { pathBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { formatSize, KIB } from '../../core/base/units.ts'
import { showHidden } from '../../core/base/user-text.ts'

/** Values of "version made by" for Unix and macOS, whose entries have a file mode. */
const hostsWithModes = [3, 19]
const [typeBits, folderType, linkType] = [0o170000, 0o040000, 0o120000]
const endRecordBytes = 22
const paddingBytesMax = 64 * KIB

interface Member {
  readonly entry: Entry
  readonly name: string
  readonly type: 'file' | 'folder' | 'link'
  /** Null if the archive does not say. */
  readonly exec: boolean | null
}

/**
 * Writes only below the empty folder `into`: names are relative and without `..`, and links are
 * created last, so no path leads through one. Throws `BAD_TREE` or `NO_SPACE`.
 */
export async function unpackZip(disk: Disk, file: string, into: string): Promise<void> {
  const scratch = `${into}.zip`
  try {
    const path = await withoutPadding(disk, file, scratch)
    const zip = await yauzl.openPromise(path, { autoClose: false, decodeStrings: false })
    try {
      await unpackMembers(disk, zip, into)
    } finally {
      zip.close()
    }
  } catch (cause) {
    if (isOtaError(cause)) throw cause
    const code = errorCode(cause) === 'ENOSPC' ? 'NO_SPACE' : 'BAD_TREE'
    // oxlint-disable-next-line messages/no-matching -- It removes a temporary path.
    const reason = showHidden(errorMessage(cause)).replaceAll(`${into}/`, '')
    throw new OtaError(code, `the zip file "${file}" cannot be unpacked: ${reason}`, {
      hint: 'create it again, or unpack it yourself and name the folder',
      cause
    })
  } finally {
    await disk.remove(scratch)
  }
}

/** Writing to a pipe, bsdtar appends zeros, which the reader refuses. Trims them in a copy. */
async function withoutPadding(disk: Disk, file: string, copy: string): Promise<string> {
  const start = Math.max(0, ((await disk.stat(file))?.size ?? 0) - paddingBytesMax)
  const tail = Buffer.from(await disk.readAt(file, start, paddingBytesMax))
  const record = tail.lastIndexOf('PK\x05\x06')
  const end = record + endRecordBytes
  // The last two bytes of the record are the length of a comment.
  if (record === -1 || end >= tail.byteLength || tail.subarray(end - 2).some(Boolean)) return file
  await disk.clone(copy, file, 0o600)
  await disk.truncate(copy, start + end)
  return copy
}

async function unpackMembers(disk: Disk, zip: ZipFile, into: string): Promise<void> {
  const members: Member[] = []
  for await (const entry of zip.eachEntry()) members.push(toMember(entry))
  // The reader stops at the declared size of an entry, so this bounds what is written.
  const need = members.reduce((sum, { entry }) => sum + entry.uncompressedSize, 0)
  const have = await disk.freeBytes(into)
  if (need > have) {
    const text = `the zip file holds ${formatSize(need)}, but only ${formatSize(have)} of disk is free`
    throw new OtaError('NO_SPACE', text, { facts: { have, need } })
  }
  const folders = members.map(({ name, type }) => (type === 'folder' ? name : dirname(name)))
  for (const folder of new Set(folders)) await fs.mkdir(join(into, folder), { recursive: true })
  const files = members.filter(({ type }) => type === 'file')
  await forEachConcurrent(files, async (member) => {
    const path = join(into, member.name)
    await fs.writeFile(path, contentOf(zip, member), { flag: 'wx', mode: 0o644 })
    const exec = member.exec ?? looksExecutable(member.name, await disk.readAt(path, 0, magicBytes))
    if (exec) await fs.chmod(path, 0o755)
  })
  for (const member of members.filter(({ type }) => type === 'link')) {
    const parts: Buffer[] = []
    for await (const part of contentOf(zip, member)) parts.push(part)
    await fs.symlink(Buffer.concat(parts), join(into, member.name))
  }
}

function toMember(entry: Entry): Member {
  const { generalPurposeBitFlag, fileNameRaw, extraFields, versionMadeBy } = entry
  // macOS and some builds of Info-ZIP write UTF-8 without setting its flag.
  const flags = isUtf8(fileNameRaw) ? generalPurposeBitFlag | 0x800 : generalPurposeBitFlag
  const name = yauzl.getFileNameLowLevel(flags, fileNameRaw, extraFields, false)
  const refuse = (reason: string): never => {
    throw new Error(`${JSON.stringify(name)} ${reason}`)
  }
  if (yauzl.validateFileName(name) !== null) refuse('is outside the archive')
  if (entry.isEncrypted()) refuse('is encrypted')
  if (!entry.canDecodeFileData()) refuse('is compressed with a method other than deflate')
  const mode = hostsWithModes.includes(versionMadeBy >> 8) ? entry.externalFileAttributes >>> 16 : 0
  const isFolder = name.endsWith('/') || (mode & typeBits) === folderType
  const type = isFolder ? 'folder' : (mode & typeBits) === linkType ? 'link' : 'file'
  if (type === 'link' && entry.uncompressedSize > pathBytesMax) {
    refuse(`is a link whose target is longer than ${pathBytesMax} bytes`)
  }
  // `git archive` leaves out the mode and the version of files that are not executable.
  return {
    entry,
    name,
    type,
    exec: mode === 0 && versionMadeBy !== 0 ? null : (mode & 0o100) !== 0
  }
}

async function* contentOf(zip: ZipFile, { entry, name }: Member): AsyncGenerator<Buffer> {
  let checksum = 0
  const parts: AsyncIterable<Buffer> = await zip.openReadStreamPromise(entry)
  for await (const part of parts) {
    checksum = crc32(part, checksum)
    yield part
  }
  if (checksum !== entry.crc32) throw new Error(`${JSON.stringify(name)} is damaged`)
}
