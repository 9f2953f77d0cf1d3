/** Builds a bundle that begins with the licences of all the code that it contains. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { build, type BuildOptions } from 'esbuild'
import { alias } from './bundle-packages.ts'

const root = join(import.meta.dirname, '..', '..')

export interface Bundle {
  readonly path: string
  readonly text: string
}

export async function buildWithLicences(options: BuildOptions): Promise<readonly Bundle[]> {
  const { outputFiles, metafile } = await build({
    ...options,
    alias,
    absWorkingDir: join(root, 'dist'),
    bundle: true,
    platform: 'node',
    metafile: true,
    write: false
  })
  const packages = Object.keys(metafile.inputs).flatMap(
    (path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? []
  )
  const banner = licenceComment(packages)
  return outputFiles.map(({ path, text }) => ({ path, text: banner + text }))
}

export function licenceComment(packages: readonly string[]): string {
  const notices = [...new Set(packages)].toSorted().flatMap(noticesOf)
  return notices.length === 0 ? '' : `/*!\n${notices.join('\n\n')}\n*/\n`
}

function noticesOf(name: string): readonly string[] {
  const folder = join(root, 'node_modules', name)
  const own = readdirSync(folder).filter((entry) => /^(?:licen[cs]e|notice)/i.test(entry))
  if (own.length === 0) throw new Error(`${name} has no licence file, so it cannot be bundled`)
  // For code that the package has compiled in without its notice.
  const added = [join(root, 'scripts/notices', `${name}.txt`)].filter(existsSync)
  const files = [...own.toSorted().map((entry) => join(folder, entry)), ...added]
  return files.map((file) => `Includes ${name}:\n${readFileSync(file, 'utf8')}`)
}
