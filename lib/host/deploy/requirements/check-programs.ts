/** Checks that a program, its interpreter and shared libraries are installed. */
import * as fs from 'node:fs/promises'
import { join, resolve } from 'node:path'
import type { AppUser } from '../../sandbox/privileges/app-user.ts'
import { canAccess, checkExecMount, isBuildMachinePath, isMissing } from './check-paths.ts'
import { type HostFault, type RequirementOf } from './requirement.ts'
import { isWithin } from '../../../core/records/build-recipe.ts'
import { withFile } from '../../system/files.ts'

type Program = RequirementOf<'program'>

const headBytes = 4_096
/** Linux follows at most this many interpreters. */
const interpretersMax = 4
const libraryFolders = ['/lib', '/lib64', '/usr/lib', '/usr/lib64', '/usr/local/lib']

/** The file that would run; null if there is none that `user` may run. */
export async function locateProgram(
  { name, path, tree }: Program,
  user: AppUser | null
): Promise<string | null> {
  for (const folder of name.includes('/') ? [''] : path.split(':')) {
    const file = resolve(tree, folder, name)
    if (await canAccess(user, file, 'run')) return file
  }
  return null
}

/** Null if the program can run, or if the release should have brought it. */
export async function checkProgram(
  requirement: Program,
  user: AppUser | null,
  depth = 0
): Promise<HostFault | null> {
  const file = await locateProgram(requirement, user)
  if (file === null) return await explainUnavailable(requirement)
  const name = depth < interpretersMax ? await interpreterOf(file) : null
  return name === null ? null : await checkProgram({ ...requirement, name }, user, depth + 1)
}

async function explainUnavailable(requirement: Program): Promise<HostFault | null> {
  const { name, path, tree } = requirement
  if (!name.includes('/')) {
    if (await belongsToRelease(requirement)) return null
    const text = `the program "${name}" is not installed`
    return { reason: 'runtime', text, remedy: `install it in one of ${path}`, requirement }
  }
  const file = resolve(tree, name)
  if (isWithin(file, tree)) {
    const stats = await fs.stat(file).catch(() => null)
    const isExecutable = stats !== null && (stats.mode & 0o111) !== 0
    return isExecutable ? await checkExecMount({ kind: 'exec-mount', path: tree }) : null
  }
  if (await isBuildMachinePath(file)) return null
  if (await isMissing(file)) {
    const text = `the program ${file} is not installed`
    return { reason: 'runtime', text, remedy: 'install it', requirement }
  }
  const remedy = 'correct its mode, or the options of its mount'
  return { reason: 'denied', text: `the program ${file} may not be run`, remedy, requirement }
}

/** Whether a command names a file or an npm dependency of the release. */
async function belongsToRelease({ name, tree }: Program): Promise<boolean> {
  for (const folder of ['', 'bin', 'node_modules/.bin']) {
    if (!(await isMissing(join(tree, folder, name)))) return true
  }
  const manifest = await fs.readFile(join(tree, 'package.json'), 'utf8').catch(() => '')
  const lists = manifest.match(/"(?:devD|d)ependencies"\s*:\s*\{[^}]*\}/g) ?? []
  return lists.some((list) => list.includes(`"${name}"`))
}

/** The program named by a `#!` line, or the dynamic loader of an ELF file. */
async function interpreterOf(file: string): Promise<string | null> {
  const head = await readHead(file).catch(() => '')
  const script = /^#![ \t]*(?:\S*\/env[ \t]+(?:-\S+[ \t]+|\S+=\S*[ \t]+)*)?(\S+)/.exec(head)
  const loader = head.startsWith('ELF', 1) ? /(\/lib(?:64)?\/ld-[\w.-]+)/.exec(head) : null
  return (script ?? loader)?.[1] ?? null
}

async function readHead(file: string): Promise<string> {
  return await withFile(file, 'r', async (handle) => {
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(headBytes), 0, headBytes, 0)
    return buffer.toString('latin1', 0, bytesRead)
  })
}

export async function checkLibrary(
  requirement: RequirementOf<'library'>
): Promise<HostFault | null> {
  const { name } = requirement
  const cache = await fs.readFile('/etc/ld.so.cache', 'latin1').catch(() => '')
  if (cache.includes(`/${name}\0`)) return null
  for (const folder of libraryFolders) if (!(await isMissing(join(folder, name)))) return null
  const text = `the shared library ${name} is not installed`
  return { reason: 'runtime', text, remedy: 'install the package that provides it', requirement }
}
