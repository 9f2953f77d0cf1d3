/** Turns a publisher's input, which may be an archive or a single file, into a folder. */
import { realpath } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { hashFile } from '../../core/artifact/scan.ts'
import { fromText, toHex } from '../../core/base/bytes.ts'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { otaJsonBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { nullIfMissing } from '../system/disk.ts'
import { onDisk } from '../system/system-errors.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { hash } from '../../core/trust/hash.ts'
import { detectArchive, tarName, type ArchiveFormat } from './archive/detect.ts'
import { removeMacosTraces } from './archive/macos.ts'
import { unpackTar } from './archive/tar.ts'
import { markStagedInput } from './staged-inputs.ts'

/** Files that accompany a single file, or an archive without `ota.json`. */
const sidecarNames = ['ota.json', 'params.json']
const executable = 0o755

/** A file as the user named it, with links resolved in `path`. */
interface NamedFile {
  readonly name: string
  readonly path: string
}

interface Sidecars {
  readonly files: readonly NamedFile[]
  /** The commands and environment values in their `ota.json`. */
  readonly words: readonly string[]
  readonly isData: boolean
}

const noSidecars: Sidecars = { files: [], words: [], isData: false }

/**
 * A folder is returned as is. An archive, or a file with the `ota.json` beside it, is unpacked below
 * `into` and cached by name and content. Throws `BAD_TREE` for an unreadable archive and `USAGE` if
 * a single file has no `ota.json`.
 */
export async function unpackInput(disk: Disk, path: string, into: string): Promise<string> {
  const input = await resolveInput(disk, path)
  if ((await disk.stat(input.path))?.type !== 'file') return input.path
  const sidecars = await findSidecars(disk, dirname(path))
  if (sidecars.files.length > 0 || (await detectArchive(disk, input.path)) !== null) {
    return await stage(disk, input, sidecars, into)
  }
  throw new OtaError('USAGE', `there is no ota.json beside "${path}"`, {
    hint: 'it says how the program is started: "ota-publish release FILE" suggests one; see docs/ota-json.md'
  })
}

/** Like `unpackInput`, but neither needs nor adds an `ota.json`. */
export async function unpackFiles(disk: Disk, path: string, into: string): Promise<string> {
  const input = await resolveInput(disk, path)
  const isFile = (await disk.stat(input.path))?.type === 'file'
  return isFile ? await stage(disk, input, noSidecars, into) : input.path
}

async function resolveInput(disk: Disk, path: string): Promise<NamedFile> {
  const found = await followLink(disk, path)
  if (found === null) throw new OtaError('USAGE', `there is no folder or file ${path}`)
  return { name: basename(path), path: found }
}

async function followLink(disk: Disk, path: string): Promise<string | null> {
  const stat = await disk.stat(path)
  if (stat?.type !== 'link') return stat === null ? null : path
  return await onDisk('resolve', path, () => nullIfMissing(realpath(path)))
}

async function findSidecars(disk: Disk, folder: string): Promise<Sidecars> {
  const files: NamedFile[] = []
  for (const name of sidecarNames) {
    const path = await followLink(disk, join(folder, name))
    if (path !== null && (await disk.stat(path))?.type === 'file') files.push({ name, path })
  }
  if (files[0]?.name !== 'ota.json') return noSidecars
  try {
    const ota = decodeOtaJson((await disk.read(files[0].path, otaJsonBytesMax)) ?? fromText(''))
    const commands = [ota.start, ota.validate?.run ?? [], ota.activate?.run ?? []]
    const words = [...commands.flat(), ...ota.env.values()]
    return { files, words, isData: isDataRelease(ota) }
  } catch (error) {
    // Packing reports the problem, if the file is used.
    if (isOtaError(error)) return { ...noSidecars, files }
    throw error
  }
}

async function stage(
  disk: Disk,
  input: NamedFile,
  sidecars: Sidecars,
  into: string
): Promise<string> {
  const parts: string[] = []
  for (const { name, path } of [input, ...sidecars.files]) {
    parts.push(name, toHex(await hashFile(disk, path, (await disk.stat(path))?.size ?? 0)))
  }
  const folder = join(into, toHex(hash([fromText(parts.join('/'))])).slice(0, 40))
  if ((await disk.stat(folder)) === null) await create(disk, input, sidecars, folder)
  await markStagedInput(disk, folder)
  return folder
}

async function create(
  disk: Disk,
  input: NamedFile,
  sidecars: Sidecars,
  folder: string
): Promise<void> {
  const partial = `${folder}.${process.pid}.new`
  try {
    await disk.remove(partial)
    const root = await fill(disk, input, sidecars, partial)
    if ((await disk.stat(join(root, 'ota.json'))) === null) {
      for (const { name, path } of sidecars.files) {
        const copy = join(root, name)
        if ((await disk.stat(copy)) === null) await disk.clone(copy, path, 0o644)
      }
    }
    // Another command may have been quicker.
    if ((await disk.stat(folder)) === null) await disk.rename(root, folder)
  } finally {
    await disk.remove(partial)
  }
}

/** Unpacks or copies the input into `folder`, and returns the top of the tree. */
async function fill(
  disk: Disk,
  input: NamedFile,
  { words, isData }: Sidecars,
  folder: string
): Promise<string> {
  await disk.makeFolder(folder)
  const format = await detectArchive(disk, input.path)
  const isTar = tarName.test(input.name)
  // An archive is itself the release if the app reads it, or if it is published as data.
  const isNamed = words.some((word) => word.split(/[\s/=:"']/).includes(input.name))
  if (format !== null && (isTar || (!isNamed && (!isData || format === 'zip')))) {
    await unpack(disk, format, input.path, folder)
    const root = await treeRoot(disk, folder, words)
    if (isTar || !isData || (await disk.stat(join(root, 'ota.json'))) !== null) return root
    await disk.remove(folder)
    await disk.makeFolder(folder)
  }
  await disk.clone(join(folder, input.name), input.path, executable)
  return folder
}

async function unpack(
  disk: Disk,
  format: ArchiveFormat,
  file: string,
  into: string
): Promise<void> {
  if (format === 'tar') await unpackTar(file, into)
  else if (format === 'zip') await (await import('./archive/zip.ts')).unpackZip(disk, file, into)
  else {
    throw new OtaError('UNSUPPORTED', `"${file}" is a ${format} archive, not a zip or tar file`, {
      hint: 'unpack it yourself and name the folder'
    })
  }
  await removeMacosTraces(disk, into)
}

/**
 * Skips the folders that wrap the `ota.json` of an archive. Without that file, skips one wrapper,
 * unless a command starts with its name.
 */
async function treeRoot(disk: Disk, folder: string, words: readonly string[]): Promise<string> {
  const wrappers: string[] = []
  for (let at = folder; ; at = join(folder, ...wrappers)) {
    const names = (await disk.list(at)).filter((name) => name !== '.DS_Store')
    if (names.includes('ota.json')) return at
    const [only = ''] = names
    if (names.length !== 1 || (await disk.stat(join(at, only)))?.type !== 'folder') break
    wrappers.push(only)
  }
  const [first = ''] = wrappers
  const isNamed = words.some((word) =>
    word.replace(/^(?:\.|\{tree\})\//, '').startsWith(`${first}/`)
  )
  return isNamed ? folder : join(folder, first)
}
