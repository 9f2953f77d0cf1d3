/** Turns a publisher's input, which may be an archive or a single file, into a folder. */
import { realpath } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { isDeepStrictEqual } from 'node:util'
import { hashFile, scanTree } from '../../core/artifact/scan.ts'
import { fromText, toHex } from '../../core/base/bytes.ts'
import { OtaError, orNull } from '../../core/base/errors.ts'
import { otaJsonBytesMax } from '../../core/base/limits.ts'
import type { Disk } from '../../core/base/ports.ts'
import { decodeOtaJson } from '../../core/records/ota-json/decode.ts'
import { isDataRelease } from '../../core/records/ota-json/data-release.ts'
import { hash } from '../../core/trust/hash.ts'
import { badPath } from '../../core/artifact/path-rules.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { nullIfMissing } from '../system/disk.ts'
import { onDisk, errnoOf } from '../system/system-errors.ts'
import { systemPath } from '../sandbox/jail/system-mounts.ts'
import { windowsPrograms } from '../system/user-folders.ts'
import { discardStagedInput, markStagedInput } from './staged-inputs.ts'

/** Files that accompany a single file, or an archive without `ota.json`. */
const sidecarNames = ['ota.json', 'params.json']
const executable = 0o755

type ArchiveFormat = 'tar' | 'zip' | '7z' | 'rar'

const tarName = /\.(?:tar(?:\.[a-z0-9]+)?|tgz|tbz2?|txz|tzst)$/i
/** Zip files that a runtime starts as they are. */
const programName = /\.(?:jar|war|ear|pyz|pex|phar)$/i
const appleDoubleMagic = '00051607'

/** Matched against the start of the file in hexadecimal. A compressed file is taken for a tar. */
const signatures: readonly (readonly [RegExp, ArchiveFormat])[] = [
  [/^504b(?:0304|0506)/, 'zip'],
  [/^(?:1f8b08|fd377a585a00|28b52ffd|425a683[1-9]|.{514}7573746172)/, 'tar'],
  [/^377abcaf271c/, '7z'],
  [/^526172211a07/, 'rar']
]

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
 * `into`, to a folder that its name and content determine. Throws `BAD_TREE` for an unreadable archive and `USAGE` if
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
  const { path } = files[0]
  const read = async () => decodeOtaJson((await disk.read(path, otaJsonBytesMax)) ?? fromText(''))
  const ota = await orNull(read)
  // Packing reports the problem, if the file is used.
  if (ota === null) return { ...noSidecars, files }
  const commands = [ota.start, ota.validate?.run ?? [], ota.activate?.run ?? []]
  return { files, words: [...commands.flat(), ...ota.env.values()], isData: isDataRelease(ota) }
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
  await create(disk, input, sidecars, folder)
  await markStagedInput(disk, folder)
  return folder
}

/** An earlier copy is not trusted: it may have been edited, or cut short by a power failure. */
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
    if ((await disk.stat(folder)) !== null) {
      // Another command may be reading it.
      if (await isSameTree(disk, root, folder)) return
      await discardStagedInput(disk, folder)
    }
    await disk.rename(root, folder)
  } finally {
    await disk.remove(partial)
  }
}

async function isSameTree(disk: Disk, first: string, second: string): Promise<boolean> {
  const scan = (folder: string) => orNull(() => scanTree(disk, folder), 'BAD_TREE')
  const expected = await scan(first)
  return expected !== null && isDeepStrictEqual(expected, await scan(second))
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
  else if (format === 'zip') await (await import('./zip.ts')).unpackZip(disk, file, into)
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

/** Null for any other file. */
async function detectArchive(disk: Disk, path: string): Promise<ArchiveFormat | null> {
  if (programName.test(path)) return null
  const start = toHex(await disk.readAt(path, 0, 262))
  const format = signatures.find(([signature]) => signature.test(start))?.[1]
  // By its name, a damaged archive gets the error of its format.
  return format ?? (tarName.test(path) ? 'tar' : /\.zip$/i.test(path) ? 'zip' : null)
}

/**
 * Makes an archive from macOS give the tree of its folder: deletes extended attributes (`._NAME`,
 * `__MACOSX`), and composes the accents in names.
 */
async function removeMacosTraces(disk: Disk, folder: string): Promise<void> {
  await disk.remove(join(folder, '__MACOSX'))
  await visit(disk, folder)
}

async function visit(disk: Disk, folder: string): Promise<void> {
  // An archive may hold read-only folders.
  await disk.chmod(folder, 0o755)
  const listed = await disk.list(folder)
  const names = new Set(listed)
  for (const name of listed) {
    const path = join(folder, name)
    const type = (await disk.stat(path))?.type
    const isAttributes =
      type === 'file' &&
      name.startsWith('._') &&
      toHex(await disk.readAt(path, 0, 4)) === appleDoubleMagic
    if (isAttributes) {
      await disk.remove(path)
      continue
    }
    if (type === 'folder') await visit(disk, path)
    if (type === 'link') await composeTarget(disk, path)
    const composed = name.normalize('NFC')
    if (composed === name || type === undefined) continue
    if (names.has(composed)) {
      throw badPath(composed, 'is in the archive in two Unicode forms', 'remove one of them')
    }
    names.add(composed)
    await disk.rename(path, join(folder, composed))
  }
}

async function composeTarget(disk: Disk, link: string): Promise<void> {
  const target = await disk.readLink(link)
  if (target === target.normalize('NFC')) return
  await disk.remove(link)
  await disk.makeLink(link, target.normalize('NFC'))
}

/** GNU tar prints the first for each extended attribute in an archive from macOS. */
const harmless = /^$|Ignoring unknown extended header|Removing leading|time stamp/
const hint = 'unpack the archive yourself and name the folder'

/** `tar` refuses entries outside the folder, also through links. Throws `BAD_TREE`. */
async function unpackTar(file: string, into: string): Promise<void> {
  const env = {
    // The tar of Git for Windows, which may come first in PATH, reads `C:` as a host name.
    PATH: process.platform === 'win32' ? windowsPrograms() : systemPath,
    // In the C locale, bsdtar cannot write names outside ASCII.
    LC_ALL: process.platform === 'darwin' ? 'en_US.UTF-8' : 'C.UTF-8'
  }
  const args = ['-x', '-f', file, '-C', into, '--no-same-owner']
  const child = spawn('tar', args, { env, stdio: ['ignore', 'ignore', 'pipe'] })
  let reason = ''
  createInterface({ input: child.stderr }).on('line', (line) => {
    // oxlint-disable-next-line messages/no-matching -- The line is the unpacking program's.
    if (!harmless.test(line)) reason ||= showHidden(line)
  })
  try {
    await once(child, 'close')
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause
    throw new OtaError('UNSUPPORTED', 'tar is not installed', {
      hint: `install it, or ${hint}`,
      cause
    })
  }
  if (child.exitCode === 0) return
  throw new OtaError('BAD_TREE', `"${file}" cannot be unpacked: ${reason || 'unknown error'}`, {
    hint: `create it again, or ${hint}`
  })
}
