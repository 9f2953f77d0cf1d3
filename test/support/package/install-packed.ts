import { spawnSync } from 'node:child_process'
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import type { TestContext } from 'brittle'
import { removeTree } from '../remove-tree.ts'

interface LockEntry {
  readonly dev?: boolean
  readonly version?: string
  readonly [key: string]: unknown
}

interface Lock {
  readonly packages: Readonly<Record<string, LockEntry>>
}

let sharedProject: string | null = null

/** A project with the package installed. That is slow, so the tests of one file share it. */
export function installedProject(t: TestContext): string {
  if (sharedProject !== null) return sharedProject
  const folder = mkdtempSync(join(tmpdir(), 'upswell-project-'))
  process.once('exit', () => removeTree(folder))
  // Snippets run as an ordinary user.
  chmodSync(folder, 0o755)
  t.comment(`installed by ${installPacked(folder)}`)
  sharedProject = folder
  return folder
}

/**
 * Installs the packed package into an empty project, offline, with the lockfile's versions from the
 * npm cache. Falls back to symlinks if the cache is incomplete. Returns the method used.
 */
export function installPacked(folder: string): 'npm' | 'linked' {
  mkdirSync(folder, { recursive: true })
  // Skip `prepack`, which would delete the build that other tests are using.
  npm(resolve('.'), ['pack', '--ignore-scripts', '--silent', '--pack-destination', folder])
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  const tarball = `upswell-${version}.tgz`
  const lock = JSON.parse(readFileSync('package-lock.json', 'utf8')) as Lock
  const dependencies = { upswell: `file:${tarball}` }
  const project = { name: 'mine', version: '1.0.0', dependencies }
  const { '': own, ...others } = lock.packages
  const needed = Object.entries(others).filter(([, entry]) => entry.dev !== true)
  const packages = {
    '': project,
    ...Object.fromEntries(needed),
    'node_modules/upswell': {
      ...own,
      name: undefined,
      devDependencies: undefined,
      resolved: dependencies.upswell
    }
  }
  writeFileSync(join(folder, 'package.json'), JSON.stringify(project))
  writeFileSync(
    join(folder, 'package-lock.json'),
    JSON.stringify({ name: 'mine', version: '1.0.0', lockfileVersion: 3, requires: true, packages })
  )
  const flags = ['--offline', '--ignore-scripts', '--no-audit', '--no-fund', '--silent']
  if (tryNpm(folder, ['ci', ...flags]).status === 0) return 'npm'
  installByLinking(
    folder,
    tarball,
    needed.map(([path]) => path)
  )
  return 'linked'
}

function installByLinking(folder: string, tarball: string, paths: readonly string[]): void {
  const own = join(folder, 'node_modules', 'upswell')
  mkdirSync(own, { recursive: true })
  const args = ['-xzf', join(folder, tarball), '--strip-components=1', '-C', own]
  const { status, stderr } = spawnSync('tar', args, { encoding: 'utf8' })
  if (status !== 0) throw new Error(stderr)
  for (const path of paths.filter((entry) => entry.lastIndexOf('node_modules/') === 0)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true })
    symlinkSync(resolve(path), join(folder, path))
  }
  const bin = join(folder, 'node_modules', '.bin')
  mkdirSync(bin)
  for (const name of ['ota-node', 'ota-publish']) {
    symlinkSync(`../upswell/dist/bin/${name}.js`, join(bin, name))
  }
}

function npm(cwd: string, args: readonly string[]): void {
  const { status, stderr } = tryNpm(cwd, args)
  if (status !== 0) throw new Error(`npm ${args.join(' ')}: ${stderr}`)
}

function tryNpm(cwd: string, args: readonly string[]): { status: number | null; stderr: string } {
  return spawnSync('npm', args, { cwd, encoding: 'utf8' })
}
