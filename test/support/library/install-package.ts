import { cpSync, existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { Minimatch } from 'minimatch'

type Dependencies = Record<string, string> | undefined
interface Manifest {
  readonly files: string[]
  readonly dependencies: Dependencies
  readonly optionalDependencies: Dependencies
}

const manifestOf = (folder: string) =>
  JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest

/** Copies what `npm install` puts into an app that depends on Upswell. */
export function installPackage(app: string): void {
  for (const pattern of ['package.json', 'README.md', 'LICENSE', ...manifestOf('.').files]) {
    const top = pattern.replace(/\/[*{].*/, '')
    const glob = new Minimatch(pattern)
    const filter = (path: string) =>
      top === pattern || glob.match(path, statSync(path).isDirectory())
    cpSync(top, join(app, 'node_modules/upswell', top), { recursive: true, filter })
  }
  const folders = new Set(['.'])
  for (const folder of folders) {
    const { dependencies, optionalDependencies } = manifestOf(folder)
    for (const name of Object.keys({ ...dependencies, ...optionalDependencies })) {
      const found = [folder, '.'].map((base) => join(base, 'node_modules', name)).find(existsSync)
      if (found !== undefined) folders.add(found)
    }
    if (folder !== '.') cpSync(folder, join(app, folder), { recursive: true })
  }
}
