// Users install without our lockfile, so package.json alone must fix the versions that matter.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { addons, checkPackages } from '../../lib/daemon/doctor/package-checks.ts'
import { platformFloor } from '../../lib/host/system/host-errors.ts'
import { libraryMounts } from '../../lib/host/sandbox/jail/node-mounts.ts'
import { koffiPackage } from '../../lib/host/system/koffi.ts'

interface Manifest {
  readonly version: string
  readonly dev?: boolean
  readonly dependencies?: Record<string, string>
  readonly optionalDependencies?: Record<string, string>
}

const needs = (pkg: Manifest) => ({ ...pkg.dependencies, ...pkg.optionalDependencies })
const declared = needs(JSON.parse(readFileSync('package.json', 'utf8')) as Manifest)
const lock = JSON.parse(readFileSync('package-lock.json', 'utf8')) as {
  packages: Record<string, Manifest>
}
const shipped = Object.entries(lock.packages)
  .filter(([path, { dev }]) => path !== '' && dev !== true && existsSync(path))
  .map(([path, manifest]) => ({ path, manifest, name: path.replace(/.*node_modules\//, '') }))
const binaries = shipped.flatMap(({ path, name }) =>
  readdirSync(path, { recursive: true, encoding: 'utf8' })
    .filter((file) => /linux.*\.node$/.test(file))
    .map((file) => ({ name, file: join(path, file) }))
)

test('doctor checks every addon that is shipped', (t) => {
  const names = new Set(binaries.map(({ name }) => name))
  t.alike([...names].toSorted(), Object.keys(addons).toSorted())
})

test('every addon, and every package that can pull one in, is pinned and installed once', (t) => {
  const names = new Set(Object.keys(addons))
  for (const name of names) {
    for (const pkg of shipped) if (name in needs(pkg.manifest)) names.add(pkg.name)
    const versions = shipped.filter((pkg) => pkg.name === name).map((pkg) => pkg.manifest.version)
    t.is(versions.join(), declared[name], name)
  }
  t.ok(names.has('hypercore') && names.has('corestore'), 'including those with private API in use')
})

test('no dependency has an install script', (t) => {
  const entries = Object.entries(lock.packages).filter(([path, { dev }]) => path !== '' && !dev)
  t.alike(
    entries.filter(([, entry]) => 'hasInstallScript' in entry),
    []
  )
})

test('the documented platform floor is what the addons link against', (t) => {
  const contents = binaries.map(({ file }) => readFileSync(file, 'latin1'))
  const { compare } = new Intl.Collator('en', { numeric: true })
  for (const [library, floor] of Object.entries(platformFloor)) {
    const pattern = new RegExp(`${library}_\\d[\\d.]+`, 'g')
    const versions = contents.flatMap((text) => text.match(pattern) ?? [])
    t.is(versions.toSorted(compare).at(-1), `${library}_${floor}`)
    t.ok(readFileSync('docs/servers.md', 'utf8').includes(floor), 'documented')
  }
})

test('doctor reports missing, broken and crashing addons, and nested drift', async (t) => {
  const root = await t.tmp()
  const add = (path: string, source: string, manifest: object = {}): void => {
    const folder = join(root, 'node_modules', path)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ version: '1.0.0', ...manifest }))
    writeFileSync(join(folder, 'index.js'), source)
  }
  const dependencies = { 'fd-lock': '1.0.0', 'fs-native-extensions': '1.0.0' }
  writeFileSync(join(root, 'package.json'), JSON.stringify({ dependencies }))
  for (const name of Object.keys(addons)) if (name !== koffiPackage) add(name, '')
  add('rocksdb-native', 'throw new Error("cannot load", { cause: new Error("no GLIBC_2.34") })')
  add('fd-lock', '', { dependencies: { 'fs-native-extensions': '^1.0.0' } })
  const crash = 'process.kill(process.pid, "SIGKILL")'
  add('fd-lock/node_modules/fs-native-extensions', crash, { version: '1.1.0' })
  const onNode = `does not load on Node ${process.version}`
  t.alike(
    (await checkPackages(root)).map(({ state, text }) => `${state} ${text}`),
    [
      `fail fs-native-extensions 1.1.0 ${onNode}: killed by SIGKILL`,
      `fail rocksdb-native 1.0.0 ${onNode}: no GLIBC_2.34`,
      `warn ${koffiPackage} is not installed`,
      'warn untested versions: fs-native-extensions 1.1.0 (expected 1.0.0)'
    ]
  )
})

test('doctor itself runs when no addon can load', async (t) => {
  const args = ['dist/bin/ota-node.js', 'doctor', '--json', '--home', await t.tmp()]
  const env = { NODE_OPTIONS: '--no-addons' }
  const { status, stdout } = spawnSync(process.execPath, args, { env, encoding: 'utf8' })
  t.is(status, 1)
  t.ok(stdout.includes('"FAULTS_FOUND"') && stdout.includes('sodium-native'))
})

test('the jail gets the shared libraries of a Node outside the system folders', (t) => {
  const trace = [
    '\tlinux-vdso.so.1 (0x7f00)',
    '\tlibnode.so.1 => /opt/my node/bin/../lib/libnode.so.1 (0x7f01)',
    '\tlibuv.so.1 => /library/libuv.so.1 (0x7f02)',
    '\tlibc.so.6 => /lib/libc.so.6 (0x7f03)',
    '\t/lib64/ld-linux-x86-64.so.2 (0x7f04)'
  ].join('\n')
  t.alike(libraryMounts('/opt/my node/bin/node', trace, ['/lib', '/lib64']), [
    { path: '/opt/my node/lib/libnode.so.1', at: '/node/lib/libnode.so.1' },
    { path: '/library/libuv.so.1', at: '/library/libuv.so.1' }
  ])
})
