/** Downloads and caches the releases to compare. */
import { access, mkdir, mkdtemp, readdir, rename, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isInstalled } from '../../support/programs.ts'
import { CommandFailed, run } from './run-command.ts'
import type { Pair } from './release-pairs.ts'

export const cacheFolder = join(tmpdir(), 'upswell-bench-delta')

/** The folders of both releases, or the reason to skip the pair. */
export type Trees =
  | { readonly tag: 'here'; readonly old: string; readonly now: string }
  | { readonly tag: 'skip'; readonly why: string }

/** Downloads and unpacks both releases unless they are cached. */
export async function downloadPair(pair: Pair): Promise<Trees> {
  const unpack = { npm: fromNpm, debian: fromDebian, conda: fromConda }[pair.from]
  if (pair.from === 'debian' && !(isInstalled('apt-get') && isInstalled('dpkg-deb'))) {
    return { tag: 'skip', why: 'Debian packages need apt-get and dpkg-deb' }
  }
  if (pair.from === 'conda' && !isInstalled('micromamba')) {
    return { tag: 'skip', why: 'conda-forge packages need micromamba' }
  }
  try {
    const old = await downloadTree(pair, pair.old, unpack)
    return { tag: 'here', old, now: await downloadTree(pair, pair.now, unpack) }
  } catch (error) {
    if (error instanceof CommandFailed) return { tag: 'skip', why: error.message }
    throw error
  }
}

type Unpack = (spec: { name: string; version: string }, into: string, scratch: string) => unknown

async function downloadTree(pair: Pair, version: string, unpack: Unpack): Promise<string> {
  const name = `${pair.from}-${pair.name}@${version}`.replaceAll(/[/:]/g, '+')
  const folder = join(cacheFolder, 'trees', name)
  if (await pathExists(folder)) return folder
  await mkdir(join(cacheFolder, 'trees'), { recursive: true })
  const scratch = await mkdtemp(join(cacheFolder, 'get-'))
  try {
    const into = join(scratch, 'tree')
    await mkdir(into)
    await unpack({ name: pair.name, version }, into, scratch)
    await run('chmod', ['-R', 'u+rwX', into])
    await rename(into, folder)
  } finally {
    await rm(scratch, { recursive: true, force: true })
  }
  return folder
}

async function fromNpm(
  { name, version }: { name: string; version: string },
  into: string,
  scratch: string
): Promise<void> {
  const downloads = join(scratch, 'got')
  await mkdir(downloads)
  await run('npm', ['pack', `${name}@${version}`, '--pack-destination', downloads], {
    cwd: scratch
  })
  const file = join(downloads, await onlyFile(downloads, '.tgz'))
  await run('tar', ['-xzf', file, '-C', into, '--strip-components=1', '--no-same-owner'])
}

async function fromDebian(
  { name, version }: { name: string; version: string },
  into: string,
  scratch: string
): Promise<void> {
  const downloads = join(scratch, 'got')
  await mkdir(downloads)
  await run('chmod', ['a+rwx', scratch, downloads])
  await run('apt-get', ['download', `${name}=${version}`], { cwd: downloads })
  await run('dpkg-deb', ['-x', join(downloads, await onlyFile(downloads, '.deb')), into])
  // Package symlinks may point outside the tree, which manifests forbid.
  await run('find', [into, '-type', 'l', '-delete'])
}

async function fromConda(
  { name, version }: { name: string; version: string },
  into: string,
  scratch: string
): Promise<void> {
  const prefix = join(scratch, 'prefix')
  const from = ['--override-channels', '--channel', 'conda-forge', '--no-deps']
  await run('micromamba', ['create', '--yes', '--prefix', prefix, ...from, `${name}==${version}`])
  await rm(join(prefix, 'conda-meta'), { recursive: true })
  await run('cp', ['-R', `${prefix}/.`, into])
  await run('find', [into, '-type', 'l', '-delete'])
}

async function onlyFile(folder: string, suffix: string): Promise<string> {
  const name = (await readdir(folder)).find((file) => file.endsWith(suffix))
  if (name === undefined) throw new CommandFailed(`no *${suffix} file was downloaded`)
  return name
}

export async function pathExists(path: string): Promise<boolean> {
  try {
    await access(path)
    return true
  } catch {
    return false
  }
}
