/** Fetches the Debian systems and foreign Node builds that the packages are tested on. They are cached in `build/`. */
import { execFileSync, spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { ltsMajor } from '../../../scripts/package/runtime.ts'
import { condaFlags } from '../../../scripts/package/tools.ts'
import { repoRoot } from '../../support/paths.ts'

const cache = join(repoRoot, 'build', 'machines')
const mirror = 'http://deb.debian.org/debian'

/** Programs that containers need, and their Debian packages. */
const containerPrograms = {
  'systemd-nspawn': 'systemd-container',
  debootstrap: 'debootstrap',
  ip: 'iproute2',
  nginx: 'nginx',
  pgrep: 'procps'
}

/** Those of the packager and of the emulated machine. */
const packagePrograms = {
  'aarch64-linux-gnu-strip': 'binutils-aarch64-linux-gnu',
  'qemu-aarch64-static': 'qemu-user-static',
  lintian: 'lintian',
  readelf: 'binutils',
  xz: 'xz-utils'
}

export function run(program: string, args: readonly string[], cwd?: string): void {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' }
  execFileSync(program, args, { cwd, env, stdio: ['ignore', 'ignore', 'inherit'] })
}

/** Does everything for a `Container` that needs the network. */
export function prepareContainers(): void {
  installPrograms(containerPrograms)
  downloads()
}

export function installPrograms(
  programs: Readonly<Record<string, string>> = packagePrograms
): void {
  const missing = Object.entries(programs)
    .filter(([program]) => spawnSync(program, ['--version']).error !== undefined)
    .map(([, name]) => name)
  if (missing.length === 0) return
  run('apt-get', ['update'])
  run('apt-get', ['install', '--yes', '--no-install-recommends', ...missing])
}

/** An interrupted `make` leaves nothing that a later run would take for complete. */
function cached(name: string, make: (folder: string) => void): string {
  const [folder, partial] = [join(cache, name), join(cache, `${name}.partial`)]
  if (fs.existsSync(folder)) return folder
  process.stdout.write(`preparing ${folder}\n`)
  fs.rmSync(partial, { recursive: true, force: true })
  fs.mkdirSync(partial, { recursive: true })
  make(partial)
  fs.renameSync(partial, folder)
  return folder
}

/** Debian 12 with nothing but systemd. */
export function minimalDebian(): string {
  return cached('bookworm', (root) => {
    const flags = ['--variant=minbase', '--include=systemd,systemd-sysv,dbus']
    // Its mounts must not outlive it.
    run('unshare', ['--mount', 'debootstrap', ...flags, 'bookworm', root, mirror])
  })
}

/** Runs apt for the system at `root`, which is not started. */
function aptAt(root: string, arch: string, args: readonly string[], cwd?: string): void {
  const options = {
    'Dir::State': join(root, 'var/lib/apt'),
    'Dir::State::status': join(root, 'var/lib/dpkg/status'),
    'Dir::Cache': join(root, 'var/cache/apt'),
    'Dir::Etc::SourceList': join(root, 'etc/apt/sources.list'),
    'Dir::Etc::SourceParts': '-',
    'APT::Architecture': arch,
    'APT::Architectures': arch,
    'APT::Sandbox::User': 'root',
    'Acquire::Languages': 'none'
  }
  const flags = Object.entries(options).flatMap(([key, value]) => ['-o', `${key}=${value}`])
  run('apt-get', [...flags, '--yes', ...args], cwd)
}

function writeAptRoot(root: string, suite: string): void {
  const folders = ['var/lib/apt/lists/partial', 'var/cache/apt/archives/partial']
  for (const folder of [...folders, 'var/lib/dpkg', 'etc/apt']) {
    fs.mkdirSync(join(root, folder), { recursive: true })
  }
  fs.writeFileSync(join(root, 'var/lib/dpkg/status'), '')
  const key = '[signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]'
  fs.writeFileSync(join(root, 'etc/apt/sources.list'), `deb ${key} ${mirror} ${suite} main\n`)
}

function debsIn(folder: string): readonly string[] {
  const names = fs.readdirSync(folder).filter((name) => name.endsWith('.deb'))
  return names.map((name) => join(folder, name))
}

/**
 * Files to copy over `minimalDebian`, so that its apt can install the dependencies of the package
 * without a network. `gcc-11` has the libstdc++ of that version.
 */
export function downloads(): string {
  const base = minimalDebian()
  // The last two are what the package recommends.
  const wanted = ['iproute2', 'libatomic1', 'runc', 'slirp4netns']
  return cached(`downloads-${wanted.join('-')}`, (root) => {
    writeAptRoot(root, 'bookworm')
    fs.copyFileSync(join(base, 'var/lib/dpkg/status'), join(root, 'var/lib/dpkg/status'))
    aptAt(root, 'amd64', ['update'])
    aptAt(root, 'amd64', ['install', '--download-only', ...wanted])
    aptAt(root, 'amd64', ['download', 'libstdc++6-11-dbg'], root)
    for (const deb of debsIn(root)) {
      run('dpkg-deb', ['--extract', deb, join(root, 'gcc-11')])
      fs.rmSync(deb)
    }
  })
}

/** The packages that `dailyScenario` installs, to be used in place of `downloads`. */
export function dailyDownloads(): string {
  return downloadsOf('daily', ['acl', 'caddy', 'git', 'iproute2', 'libatomic1', 'postgresql'])
}

/** The same for `productionScenario`. */
export function productionDownloads(): string {
  const wanted = ['caddy', 'iproute2', 'libatomic1', 'postgresql', 'redis-server']
  return downloadsOf('production', wanted)
}

/** The same for `operatorScenario`. */
export function operatorDownloads(): string {
  return downloadsOf('operator', ['iproute2', 'libatomic1', 'litecoind', 'sudo'])
}

/** The same for `runFirewalls`. */
export function firewallDownloads(): string {
  const wanted = ['busybox', 'iproute2', 'libatomic1', 'nftables', 'runc', 'slirp4netns', 'ufw']
  return downloadsOf('firewalls', wanted)
}

function downloadsOf(name: string, wanted: readonly string[]): string {
  const base = minimalDebian()
  return cached(`downloads-${name}`, (root) => {
    writeAptRoot(root, 'bookworm')
    fs.copyFileSync(join(base, 'var/lib/dpkg/status'), join(root, 'var/lib/dpkg/status'))
    aptAt(root, 'amd64', ['update'])
    aptAt(root, 'amd64', ['install', '--download-only', '--no-install-recommends', ...wanted])
  })
}

/** The path of conda-forge's Gitea. */
export function giteaProgram(): string {
  const flags = ['--quiet', '--yes', '--override-channels', '--channel', 'conda-forge', '--no-deps']
  const folder = cached('gitea', (root) => {
    run('micromamba', ['create', ...flags, '--prefix', join(root, 'env'), 'gitea'])
  })
  return join(folder, 'env/bin/gitea')
}

/** A `node_modules` folder with the PostgreSQL client and BullMQ. */
export function shopModules(): string {
  const args = ['--omit=optional', 'pg@8', 'bullmq@5']
  const folder = cached('shop', (root) => run('npm', ['install', '--prefix', root, ...args]))
  return join(folder, 'node_modules')
}

/** conda-forge's Node for another platform, in the version that the packages carry. */
export function foreignNode(platform: 'linux-aarch64' | 'win-64'): string {
  const prefix = cached(`node-${ltsMajor}-${platform}`, (root) => {
    const target = ['--platform', platform, '--prefix', join(root, 'env')]
    run('micromamba', ['create', ...condaFlags, ...target, `nodejs=${ltsMajor}`])
  })
  return join(prefix, 'env', platform === 'win-64' ? 'node.exe' : 'bin/node')
}

/** The system libraries that Node and the addons need on arm64, unpacked. */
export function arm64Debian(): string {
  return cached('trixie-arm64-libraries', (root) => {
    const apt = join(root, 'apt')
    writeAptRoot(apt, 'trixie')
    aptAt(apt, 'arm64', ['update'])
    aptAt(apt, 'arm64', [
      'install',
      '--download-only',
      '--no-install-recommends',
      'libstdc++6',
      'libatomic1'
    ])
    for (const deb of debsIn(join(apt, 'var/cache/apt/archives'))) {
      run('dpkg-deb', ['--extract', deb, root])
    }
    fs.rmSync(apt, { recursive: true })
    fs.symlinkSync('usr/lib', join(root, 'lib'))
  })
}
