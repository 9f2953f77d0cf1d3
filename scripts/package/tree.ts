/** Assembles the folder that both formats install. */
import * as fs from 'node:fs'
import { basename, join } from 'node:path'
import { platformFloor } from '../../lib/host/system/host-errors.ts'
import type { Architecture } from './elf.ts'
import { copy, listFiles, repository, template, write } from './files.ts'
import { addRuntime } from './runtime.ts'
import { run } from './tools.ts'

export const commands = ['ota-node', 'ota-publish']

const examples = 'fixtures/examples'
const licencePattern = /^(?:licen[sc]e|copying|notice)(?:[.-][\w.-]+)?$/i

interface Lockfile {
  readonly packages: Readonly<
    Record<string, { version: string; license?: string; dev?: boolean; devOptional?: boolean }>
  >
}

/** Fills `tree`. `scratch` is an empty folder. */
export function assembleTree(
  tree: string,
  { node, arch, scratch }: { node: string; arch: Architecture; scratch: string }
): void {
  addRuntime(tree, node, arch)
  addProgram(tree)
  addDependencies(tree, arch, scratch)
  for (const name of commands) write(join(tree, 'bin', name), commandScript(arch), 0o755)
}

/** The script behind both commands. */
export function commandScript({
  name,
  machine,
  loader
}: Pick<Architecture, 'name' | 'machine' | 'loader'>): string {
  return template('command.sh')
    .replaceAll('@ARCH@', name)
    .replaceAll('@MACHINE@', machine)
    .replaceAll('@LOADER@', loader)
    .replaceAll('@GLIBC@', platformFloor.GLIBC)
    .replaceAll('@GLIBC_MINOR@', platformFloor.GLIBC.replace('2.', ''))
}

/** Goes by the sources, because `dist` may hold the output of deleted ones. */
export function addProgram(tree: string): void {
  for (const folder of ['bin', 'lib']) {
    for (const name of listFiles(join(repository, folder))) {
      const source = join(folder, name)
      if (/\.(?:css|svg)$/.test(name)) copy(join(repository, source), join(tree, source))
      if (!name.endsWith('.ts') || name.endsWith('.d.ts')) continue
      const script = join('dist', source.replace(/ts$/, 'js'))
      const code = fs.readFileSync(join(repository, script), 'utf8')
      write(join(tree, script), code.replace(/^\/\/# sourceMappingURL=.*\n?/m, ''))
    }
  }
  for (const name of listFiles(join(repository, 'dist/bin'))) {
    if (/\.bundle\.mjs(?:\.map)?$/.test(name))
      copy(join(repository, 'dist/bin', name), join(tree, 'dist/bin', name))
  }
  for (const name of ['bundle.js', 'library/network.bundle.js', 'library/updater/bundle.js'])
    copy(join(repository, 'dist/lib', name), join(tree, 'dist/lib', name))
  // Messages refer to pages of the manual.
  const manual = ['docs', 'spec'].flatMap((folder) =>
    listFiles(join(repository, folder)).map((name) => join(folder, name))
  )
  const pages = ['README.md', 'CHANGELOG.md', 'SECURITY.md', 'CONTRIBUTING.md']
  const others = ['package.json', 'ota.schema.json', 'LICENSE', ...pages]
  for (const name of [...others, ...manual.filter((page) => /\.(?:md|json|svg)$/.test(page))]) {
    copy(join(repository, name), join(tree, name))
  }
  // The manual links to the examples, some of which have scripts.
  for (const name of listFiles(join(repository, examples))) {
    if (name.includes('node_modules/')) continue
    const source = join(repository, examples, name)
    copy(source, join(tree, examples, name), fs.statSync(source).mode & 0o100 ? 0o755 : 0o644)
  }
}

/** Installs from the lockfile, because the clone has no optional packages of other platforms. */
function addDependencies(tree: string, arch: Architecture, scratch: string): void {
  for (const name of ['package.json', 'package-lock.json']) {
    copy(join(repository, name), join(scratch, name))
  }
  const flags = '--omit=dev --ignore-scripts --prefer-offline --no-audit --no-fund --os=linux'
  run('npm', ['ci', ...flags.split(' '), '--libc=glibc', `--cpu=${arch.name}`], scratch)
  const lock = JSON.parse(fs.readFileSync(join(scratch, 'package-lock.json'), 'utf8')) as Lockfile
  const installed = Object.entries(lock.packages).filter(([path]) => path !== '')
  // npm also installs development tools that are optional peers of a dependency.
  for (const [path, { dev, devOptional }] of installed) {
    if (dev || devOptional) fs.rmSync(join(scratch, path), { recursive: true, force: true })
  }
  const files = listFiles(join(scratch, 'node_modules')).map((name) => join('node_modules', name))
  for (const name of files) {
    if (isShipped(name, arch.name)) copy(join(scratch, name), join(tree, name))
  }
  const rows = installed
    .filter(([path]) => fs.existsSync(join(tree, path)))
    .map(([path, { version, license = 'see its folder' }]) => `${path} ${version}: ${license}\n`)
  const heading =
    'Upswell: see LICENSE. Node and its libraries: see runtime/.\n' +
    'The licence text of each package below is in its folder, if the package publishes one.\n\n'
  write(join(tree, 'THIRD-PARTY-LICENSES'), heading + rows.join(''))
}

/** Whether a file of a dependency is needed at run time or is a licence. */
export function isShipped(path: string, arch: string): boolean {
  const name = basename(path)
  if (name.endsWith('.node')) return new RegExp(`/linux[-_]${arch}/[^/]+$`).test(path)
  return (
    !name.startsWith('.') &&
    (/\.(?:[cm]?js|json|css|wasm)$/.test(name) || licencePattern.test(name))
  )
}
