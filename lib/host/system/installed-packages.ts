/** Finds the copies of Upswell's pinned dependencies that a project has installed. */
import { existsSync, readFileSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'

interface Manifest {
  readonly version?: string
  readonly dependencies?: Readonly<Record<string, string>>
  readonly optionalDependencies?: Readonly<Record<string, string>>
}

export interface InstalledPackage {
  readonly name: string
  readonly folder: string
  readonly version: string | undefined
}

/** Upswell's own folder. Its bundles lie at several depths in it. */
export function packageRoot(from = dirname(fileURLToPath(import.meta.url))): string {
  const isRoot = existsSync(join(from, 'package.json')) || dirname(from) === from
  return isRoot ? from : packageRoot(dirname(from))
}

/** The dependencies of the package at `root` that have an exact version. */
export function readPins(root: string): ReadonlyMap<string, string> {
  const declared = Object.entries(dependenciesOf(readManifest(root)))
  return new Map(declared.filter(([, range]) => /^\d+\.\d+\.\d+$/.test(range)))
}

/** Every copy of the named packages that `root` loads. */
export function findInstalled(root: string, names: readonly string[]): readonly InstalledPackage[] {
  const found = new Map<string, InstalledPackage>()
  const visit = (from: string, name: string): void => {
    const folder = locate(from, name)
    if (folder === null || found.has(folder)) return
    const manifest = readManifest(folder)
    found.set(folder, { name, folder, version: manifest.version })
    for (const child of Object.keys(dependenciesOf(manifest))) {
      if (names.includes(child)) visit(folder, child)
    }
  }
  for (const name of names) visit(root, name)
  return [...found.values()]
}

/** Not `require.resolve`, which is slower, and from which `exports` can hide a package.json. */
function locate(from: string, name: string): string | null {
  const folder = join(from, 'node_modules', name)
  if (existsSync(folder)) return realpathSync.native(folder)
  return dirname(from) === from ? null : locate(dirname(from), name)
}

/** A missing or damaged manifest reads as empty, and so shows up as a wrong version. */
function readManifest(folder: string): Manifest {
  try {
    return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest
  } catch {
    return {}
  }
}

function dependenciesOf(manifest: Manifest): Readonly<Record<string, string>> {
  return { ...manifest.dependencies, ...manifest.optionalDependencies }
}
