/** The relocatable archive, which also carries the C++ libraries. */
import { existsSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { strip, type Architecture } from './elf.ts'
import { copy, repository, write } from './files.ts'
import { nodeInTree } from './runtime.ts'
import { condaFlags, run } from './tools.ts'

/** Debian's libstdc++ needs a newer glibc than RHEL 9 has; that of conda-forge does not. */
const gccVersion = '15.2.0'
/** The patchelf of Debian 12 leaves a stale program header, and arm64 then refuses the file. */
const patchelfVersion = '0.19.2'
const carriedLibraries = ['libstdc++.so.6', 'libatomic.so.1']

/**
 * Adds the libraries and makes Node load them. `LD_LIBRARY_PATH` would be inherited by every other
 * program, and be missing in units and jails. Addons share the copies that Node has loaded.
 */
export function addLibraries(tree: string, arch: Architecture): void {
  const prefix = installFromConda(['libstdcxx', 'libgcc'], gccVersion, arch.conda)
  const folder = join(tree, 'runtime/lib')
  // A Node from conda-forge has brought the libstdc++ that it needs.
  const missing = carriedLibraries.filter((name) => !existsSync(join(folder, name)))
  for (const name of missing) {
    copy(join(prefix, 'lib', name), join(folder, name))
    strip(join(folder, name), arch)
  }
  const exception = 'RUNTIME.LIBRARY.EXCEPTION'
  copy(join(prefix, 'share/licenses/libstdc++', exception), join(folder, exception))
  copy('/usr/share/common-licenses/GPL-3', join(folder, 'COPYING3'))
  write(
    join(folder, 'README'),
    `${missing.join(' and ')} of GCC ${gccVersion}, as built by conda-forge, without symbols.\n` +
      `Licence: COPYING3 with ${exception}.\n` +
      `Source: https://ftp.gnu.org/gnu/gcc/gcc-${gccVersion}/\n`
  )
  const node = join(tree, nodeInTree)
  const patchelf = join(installFromConda(['patchelf'], patchelfVersion), 'bin/patchelf')
  run(patchelf, ['--set-rpath', '$ORIGIN/../lib', node])
  run(patchelf, ['--add-needed', 'libatomic.so.1', node])
}

/** Returns a prefix in `build/` with these conda-forge packages; by default for this machine. */
function installFromConda(names: readonly string[], version: string, platform?: string): string {
  const prefix = join(repository, 'build', `${names[0]}-${version}-${platform ?? 'native'}`)
  const done = join(prefix, 'installed')
  if (existsSync(done)) return prefix
  const flags = [...condaFlags]
  if (platform !== undefined) flags.push('--platform', platform)
  const packages = names.map((name) => `${name}=${version}`)
  run('micromamba', ['create', ...flags, '--prefix', prefix, ...packages])
  write(done, '')
  return prefix
}

export function writeArchive(tree: string, file: string, level: number): void {
  const flags = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner']
  const compress = `--use-compress-program=xz -${level} --threads=0`
  run('tar', ['-cf', file, ...flags, compress, '-C', dirname(tree), basename(tree)])
}
