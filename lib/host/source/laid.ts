import { execFile } from 'node:child_process'
import { basename, dirname, join } from 'node:path'
import { hashFile } from '../../artifact/scan.ts'
import { toHex } from '../../base/bytes.ts'
import { OtaError } from '../../base/errors.ts'
import type { Disk } from '../../base/ports.ts'
import { errnoOf } from '../failure.ts'
import { systemPath } from '../jail/places.ts'

/** What `tar` reads by itself, however it is packed. */
const archive = /\.(?:tar(?:\.[a-z0-9]+)?|tgz|tbz2?|txz|tzst)$/i
/** Lie beside a program that is handed over alone. */
const beside = ['ota.json', 'params.json']
const executable = 0o755

/**
 * A tree as a folder, whichever way it was handed over: a folder is itself. An archive, and one
 * program with its `ota.json` beside it, are laid out below `into`, once for the same bytes.
 * `BAD_TREE` for an archive that cannot be read, `USAGE` where nothing says how to start a program.
 */
export async function layTree(disk: Disk, path: string, into: string): Promise<string> {
  const stat = await disk.stat(path)
  if (stat === null) throw new OtaError('USAGE', `there is no folder or file ${path}`)
  if (stat.type !== 'file') return path
  const isArchive = archive.test(path)
  const about = isArchive ? [] : await aboutOf(disk, path)
  const hashes = [path, ...about.map((one) => one.path)].map(async (file) => {
    const size = (await disk.stat(file))?.size ?? 0
    return toHex(await hashFile(disk, file, size)).slice(0, 32)
  })
  const folder = join(into, (await Promise.all(hashes)).join('-'))
  if ((await disk.stat(folder)) !== null) return await topOf(disk, folder)
  const half = `${folder}.new`
  await disk.remove(half)
  await disk.makeFolder(half)
  if (isArchive) await unpack(path, half)
  else {
    await disk.clone(join(half, basename(path)), path, executable)
    for (const one of about) await disk.clone(join(half, one.name), one.path, 0o644)
  }
  await disk.rename(half, folder)
  return await topOf(disk, folder)
}

interface Beside {
  readonly name: string
  readonly path: string
}

async function aboutOf(disk: Disk, program: string): Promise<readonly Beside[]> {
  const found: Beside[] = []
  for (const name of beside) {
    const path = join(dirname(program), name)
    if ((await disk.stat(path))?.type === 'file') found.push({ name, path })
  }
  if (found[0]?.name === 'ota.json') return found
  throw new OtaError('USAGE', `there is no ota.json beside "${program}"`, {
    hint: 'it says how the program is started: docs/ota-json.md; an archive ends in .tar, .tgz …'
  })
}

/** Archives often hold one folder, and the tree in that. */
async function topOf(disk: Disk, folder: string): Promise<string> {
  const names = await disk.list(folder)
  const [only = ''] = names
  const isWrapped = names.length === 1 && (await disk.stat(join(folder, only)))?.type === 'folder'
  return isWrapped ? join(folder, only) : folder
}

/** Entries that lead out of the folder are refused by `tar`, links out of it when it is packed. */
async function unpack(file: string, into: string): Promise<void> {
  const words = ['-x', '-f', file, '-C', into, '--no-same-owner']
  const env = { PATH: systemPath, LC_ALL: 'C' }
  await new Promise<void>((resolve, reject) => {
    execFile('tar', words, { env }, (cause, _, said) => {
      if (cause === null) resolve()
      else if (errnoOf(cause) === 'ENOENT') {
        const hint = 'install it, or unpack the archive yourself and name the folder'
        reject(new OtaError('UNSUPPORTED', 'this machine has no tar', { hint, cause }))
      } else {
        const why = said.split('\n').find((line) => line !== '') ?? 'tar does not say why'
        reject(new OtaError('BAD_TREE', `"${file}" cannot be unpacked: ${why}`, { cause }))
      }
    })
  })
}
