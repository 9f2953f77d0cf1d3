/** Images of unpacked Debian packages, from the sources of the host's apt. Cached in `build/`. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { repoRoot } from '../../paths.ts'
import { addLayer, createLayout } from './layout.ts'

const cache = join(repoRoot, 'build', 'images')
const basePackages = ['base-files', 'bash', 'coreutils', 'dash', 'grep', 'libc-bin', 'sed']

/** Left out of the base layer, since the publisher and every node compress each byte. */
const unusedFiles = /^usr\/(?:share\/(?:doc|info|locale|man|perl5?)|lib\/[^/]+\/(?:gconv|perl.*))$/
/** Only installation scripts need these, and none is run. */
const unusedPackages = /^(?:adduser|passwd|perl|libperl|libdb5|libpam-)/

/** An interrupted `make` leaves nothing that a later run would take for complete. */
function cached(name: string, make: (layout: string) => void): string {
  const [layout, partial] = [join(cache, name), join(cache, `${name}.partial`)]
  if (fs.existsSync(layout)) return layout
  fs.rmSync(partial, { recursive: true, force: true })
  fs.mkdirSync(cache, { recursive: true })
  make(partial)
  fs.renameSync(partial, layout)
  return layout
}

function apt(program: string, args: readonly string[], cwd?: string): string {
  // Without a status file, apt takes no package for installed.
  const options = ['Dir::State::status=/dev/null', 'APT::Sandbox::User=root']
  const flags = [...options, `Dir::Cache=${cache}`].flatMap((option) => ['-o', option])
  fs.mkdirSync(join(cache, 'archives', 'partial'), { recursive: true })
  return execFileSync(program, [...flags, ...args], { cwd, encoding: 'utf8' })
}

/** The packages and their dependencies, as `name=version`. */
function resolve(packages: readonly string[]): readonly string[] {
  const plan = apt('apt-get', ['install', '--simulate', '--no-install-recommends', ...packages])
  return [...plan.matchAll(/^Inst (\S+) \((\S+)/gm)].map(([, name, to]) => `${name}=${to}`)
}

function unpack(root: string, packages: readonly string[]): void {
  const folder = fs.mkdtempSync(join(cache, 'downloads-'))
  apt('apt-get', ['download', '-qq', ...packages], folder)
  for (const name of fs.readdirSync(folder)) {
    execFileSync('dpkg-deb', ['--extract', join(folder, name), root])
  }
  fs.rmSync(folder, { recursive: true })
}

/** The layout that `FROM debian` and `RUN apt-get install PACKAGES` would give: two layers. */
export function debianWith(name: string, packages: () => readonly string[]): string {
  const base = cached('base', (layout) => {
    createLayout(layout)
    addLayer(layout, (root) => {
      unpack(root, resolve(basePackages))
      for (const path of fs.readdirSync(root, { recursive: true, encoding: 'utf8' })) {
        if (unusedFiles.test(path)) fs.rmSync(join(root, path), { recursive: true, force: true })
      }
    })
  })
  return cached(name, (layout) => {
    const present = new Set(resolve(basePackages))
    const added = resolve([...basePackages, ...packages()]).filter(
      (item) => !present.has(item) && !unusedPackages.test(item)
    )
    fs.cpSync(base, layout, { recursive: true })
    addLayer(layout, (root) => unpack(root, added))
  })
}

/** The version before the newest, as `name=version`. */
export function previousVersion(name: string): string {
  const rows = apt('apt-cache', ['madison', name]).trim().split('\n')
  const [, previous] = new Set(rows.map((row) => row.split('|')[1]?.trim()))
  assert.ok(previous !== undefined, `apt knows only one version of ${name}`)
  return `${name}=${previous}`
}
