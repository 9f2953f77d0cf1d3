/** The Debian package. It owns no unit, user or home: `ota-node setup` creates those. */
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { platformFloor } from '../../lib/host/system/host-errors.ts'
import type { Architecture } from './elf.ts'
import { listFiles, template, write } from './files.ts'
import { run } from './tools.ts'
import { commands } from './tree.ts'

/** Units name this path, so it must not change between versions. */
export const installFolder = 'usr/lib/upswell'

const depends = [
  `libc6 (>= ${platformFloor.GLIBC})`,
  'libstdc++6 (>= 12)',
  'libatomic1',
  'libgcc-s1',
  'init-system-helpers',
  'iproute2',
  'mount',
  'passwd',
  'util-linux'
]

interface DebOptions {
  readonly file: string
  readonly version: string
  readonly arch: Architecture
  readonly level: number
}

/** Packs `root`, which holds the assembled tree in `installFolder`. */
export function writeDeb(root: string, { file, version, arch, level }: DebOptions): void {
  mkdirSync(join(root, 'usr/bin'))
  for (const name of commands)
    symlinkSync(`../lib/upswell/bin/${name}`, join(root, 'usr/bin', name))
  const licences = ['THIRD-PARTY-LICENSES', 'LICENSE'].map((name) =>
    readFileSync(join(root, installFolder, name), 'utf8')
  )
  const copyright = [`Paths are relative to /${installFolder}.\n`, ...licences].join('\n')
  write(join(root, 'usr/share/doc/upswell/copyright'), copyright)
  // Not declared as a conffile: `postinst` could then not tell a reinstall from an upgrade.
  write(join(root, 'etc/needrestart/conf.d/upswell.conf'), template('debian/needrestart.conf'))

  const files = listFiles(root)
  const bytes = files.reduce((sum, name) => sum + statSync(join(root, name)).size, 0)
  const md5 = (name: string): string =>
    createHash('md5')
      .update(readFileSync(join(root, name)))
      .digest('hex')
  write(join(root, 'DEBIAN/md5sums'), files.map((name) => `${md5(name)}  ${name}\n`).join(''))
  write(join(root, 'DEBIAN/control'), controlFile(version, arch, bytes))
  for (const name of ['postinst', 'prerm']) {
    const script = template('debian/services.sh') + template(`debian/${name}.sh`)
    write(join(root, 'DEBIAN', name), script, 0o755)
  }
  run('dpkg-deb', ['--root-owner-group', '-Zxz', `-z${level}`, '--build', root, file])
}

function controlFile(version: string, arch: Architecture, bytes: number): string {
  return `Package: upswell
Version: ${version.replace('-', '~')}
Architecture: ${arch.debian}
Maintainer: Upswell
Installed-Size: ${Math.ceil(bytes / 1_024)}
Depends: ${depends.join(', ')}
Recommends: runc, slirp4netns
Suggests: git
Section: admin
Priority: optional
Description: ships software to a fleet without an update server
 Provides ota-node and ota-publish, with their own Node runtime.
 Run "ota-node setup INVITE" to turn this machine into a node.
`
}
