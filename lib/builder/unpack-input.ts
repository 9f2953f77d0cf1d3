import { execFile } from 'node:child_process'
import { basename, dirname, join } from 'node:path'
import { hashFile } from '../artifact/scan.ts'
import { toHex } from '../base/bytes.ts'
import { OtaError } from '../base/errors.ts'
import type { Disk } from '../base/ports.ts'
import { errnoOf } from '../host/system/system-errors.ts'
import { windowsPrograms } from '../host/system/user-folders.ts'
import { systemPath } from '../host/sandbox/jail/system-mounts.ts'

/** Archive types that `tar` detects by itself. */
const archive = /\.(?:tar(?:\.[a-z0-9]+)?|tgz|tbz2?|txz|tzst)$/i
/** Files that accompany a single executable. */
const sidecarNames = ['ota.json', 'params.json']
const executable = 0o755

/**
 * Turns a publisher's input into a folder. A folder is returned as is; an archive, or an executable
 * with its `ota.json`, is unpacked below `into` and cached by content. Throws `BAD_TREE` for an
 * unreadable archive and `USAGE` if `ota.json` is missing.
 */
export async function unpackInput(disk: Disk, path: string, into: string): Promise<string> {
  const stat = await disk.stat(path)
  if (stat === null) throw new OtaError('USAGE', `there is no folder or file ${path}`)
  if (stat.type !== 'file') return path
  const isArchive = archive.test(path)
  const sidecars = isArchive ? [] : await findSidecars(disk, path)
  const hashes = [path, ...sidecars.map((sidecar) => sidecar.path)].map(async (file) => {
    const size = (await disk.stat(file))?.size ?? 0
    return toHex(await hashFile(disk, file, size)).slice(0, 32)
  })
  const folder = join(into, (await Promise.all(hashes)).join('-'))
  if ((await disk.stat(folder)) !== null) return await treeRoot(disk, folder)
  const partial = `${folder}.new`
  await disk.remove(partial)
  await disk.makeFolder(partial)
  if (isArchive) await unpack(path, partial)
  else {
    await disk.clone(join(partial, basename(path)), path, executable)
    for (const sidecar of sidecars)
      await disk.clone(join(partial, sidecar.name), sidecar.path, 0o644)
  }
  await disk.rename(partial, folder)
  return await treeRoot(disk, folder)
}

interface Sidecar {
  readonly name: string
  readonly path: string
}

async function findSidecars(disk: Disk, program: string): Promise<readonly Sidecar[]> {
  const found: Sidecar[] = []
  for (const name of sidecarNames) {
    const path = join(dirname(program), name)
    if ((await disk.stat(path))?.type === 'file') found.push({ name, path })
  }
  if (found[0]?.name === 'ota.json') return found
  throw new OtaError('USAGE', `there is no ota.json beside "${program}"`, {
    hint: 'it says how the program is started: docs/ota-json.md; an archive ends in .tar, .tgz …'
  })
}

/** Skips the single top-level folder that many archives have. */
async function treeRoot(disk: Disk, folder: string): Promise<string> {
  const names = await disk.list(folder)
  const [only = ''] = names
  const isWrapped = names.length === 1 && (await disk.stat(join(folder, only)))?.type === 'folder'
  return isWrapped ? join(folder, only) : folder
}

/** `tar` refuses entries outside the folder; escaping symlinks are refused at packing. */
async function unpack(file: string, into: string): Promise<void> {
  const args = ['-x', '-f', file, '-C', into, '--no-same-owner']
  // The tar of Git for Windows, which may come first in PATH, reads `C:` as a host name.
  const env = { PATH: process.platform === 'win32' ? windowsPrograms() : systemPath, LC_ALL: 'C' }
  await new Promise<void>((resolve, reject) => {
    execFile('tar', args, { env }, (cause, _, stderr) => {
      if (cause === null) resolve()
      else if (errnoOf(cause) === 'ENOENT') {
        const hint = 'install it, or unpack the archive yourself and name the folder'
        reject(new OtaError('UNSUPPORTED', 'tar is not installed', { hint, cause }))
      } else {
        const reason = stderr.split('\n').find((line) => line !== '') ?? 'unknown error'
        reject(new OtaError('BAD_TREE', `"${file}" cannot be unpacked: ${reason}`, { cause }))
      }
    })
  })
}
