import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { cp, mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { promisify } from 'node:util'

const exec = promisify(execFile)

/** Runs the npm next to `node`, without the project settings that `npm run` exports. */
export async function npm(
  cwd: string,
  args: readonly string[],
  node = process.execPath
): Promise<string> {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !/^npm_(package_|lifecycle_|config_(local_prefix|loglevel))/.test(name)
  )
  const path = (process.env['PATH'] ?? '').split(':').filter((item) => !item.endsWith('/.bin'))
  const env = { ...Object.fromEntries(inherited), PATH: [dirname(node), ...path].join(':') }
  const options = { cwd, env, timeout: 900_000 }
  return (await exec('npm', [...args, '--no-audit', '--no-fund'], options)).stdout.trim()
}

/** Copies the working tree without the lockfile, so that packing leaves its `dist` alone. */
async function copySources(target: string): Promise<void> {
  const { stdout } = await exec('git', ['ls-files', '-coz', '--exclude-standard', ':!test'])
  for (const file of stdout.split('\0')) {
    if (file !== 'package-lock.json' && existsSync(file)) await cp(file, join(target, file))
  }
}

/** Runs `npm pack` on a copy of the working tree in `folder`; returns the tarball's path. */
export async function packTarball(folder: string): Promise<string> {
  await copySources(folder)
  await symlink(resolve('node_modules'), join(folder, 'node_modules'))
  return join(folder, await npm(folder, ['pack', '--silent']))
}

/** Commits a copy of the working tree in `folder`; returns its git URL. */
export async function createRepository(folder: string): Promise<string> {
  await copySources(folder)
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid']
  for (const args of [['init'], ['add', '.'], ['commit', '--no-gpg-sign', '-qm', 'Snapshot']]) {
    await exec('git', [...identity, ...args], { cwd: folder })
  }
  return `git+file://${folder}`
}

/** Installs into an empty project; returns the folder with the commands. */
export async function installInProject(
  folder: string,
  args: readonly string[],
  node?: string
): Promise<string> {
  await mkdir(folder, { recursive: true })
  await writeFile(join(folder, 'package.json'), '{}')
  await npm(folder, ['install', ...args], node)
  return join(folder, 'node_modules', '.bin')
}

export const installFlags = { tarball: { type: 'string' }, bin: { type: 'string' } } as const

/** The folder with the commands: `--bin`, or an installation of `--tarball` or the working tree. */
export async function installCommands(
  root: string,
  flags: { readonly tarball?: string | undefined; readonly bin?: string | undefined }
): Promise<string> {
  if (flags.bin !== undefined) return resolve(flags.bin)
  const tarball = flags.tarball ?? (await packTarball(join(root, 'package')))
  return await installInProject(join(root, 'install'), [resolve(tarball)])
}
