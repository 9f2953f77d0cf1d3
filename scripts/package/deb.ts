/** The Debian package. It owns no unit, user or home: `ota-node setup` creates those. */
import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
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
  'iproute2',
  'mount',
  'passwd'
]

/** The project has no address. Whoever distributes the package sets Debian's usual variables. */
const { DEBFULLNAME = 'Upswell', DEBEMAIL = 'maintainer@upswell.invalid' } = process.env
const maintainer = `${DEBFULLNAME} <${DEBEMAIL}>`

interface DebOptions {
  readonly file: string
  readonly version: string
  readonly arch: Architecture
  readonly level: number
  /** The version of the bundled Node. */
  readonly node: string
}

/** Packs `root`, which holds the assembled tree in `installFolder`. */
export function writeDeb(root: string, { file, version, arch, level, node }: DebOptions): void {
  mkdirSync(join(root, 'usr/bin'))
  for (const name of commands)
    symlinkSync(`../lib/upswell/bin/${name}`, join(root, 'usr/bin', name))
  const copyright = `Licence: Apache-2.0, in /usr/share/common-licenses/Apache-2.0.
Other paths are relative to /${installFolder}.

${readFileSync(join(root, installFolder, 'THIRD-PARTY-LICENSES'), 'utf8')}`
  write(join(root, 'usr/share/doc/upswell/copyright'), copyright)
  write(join(root, 'usr/share/doc/upswell/changelog.gz'), changelog(version, node))
  write(join(root, 'usr/share/lintian/overrides/upswell'), template('debian/lintian-overrides'))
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

function changelog(version: string, node: string): Buffer {
  const text = `upswell (${version.replace('-', '~')}) unstable; urgency=medium

  * Includes Node ${node}. For changes, see /${installFolder}/CHANGELOG.md.

 -- ${maintainer}  ${new Date().toUTCString().replace('GMT', '+0000')}
`
  return gzipSync(text, { level: 9 })
}

function controlFile(version: string, arch: Architecture, bytes: number): string {
  return `Package: upswell
Version: ${version.replace('-', '~')}
Architecture: ${arch.debian}
Maintainer: ${maintainer}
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
