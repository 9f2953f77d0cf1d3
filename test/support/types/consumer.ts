import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { repoRoot } from '../paths.ts'

/** Installs the type declarations of the package in `root` into an isolated consumer project. */
export function install(folder: string, root = repoRoot, settings: object = {}): void {
  const target = join(folder, 'node_modules', 'upswell')
  mkdirSync(join(target, 'dist'), { recursive: true })
  cpSync(join(root, 'package.json'), join(target, 'package.json'))
  cpSync(join(repoRoot, 'cjs'), join(target, 'cjs'), { recursive: true })
  cpSync(join(root, 'dist', 'lib'), join(target, 'dist', 'lib'), {
    recursive: true,
    filter: (path) => !path.endsWith('.js') && !path.endsWith('.map')
  })
  const options = {
    target: 'es2023',
    module: 'node20',
    types: [],
    strict: true,
    exactOptionalPropertyTypes: true,
    noEmit: true,
    ...settings
  }
  writeFileSync(
    join(folder, 'tsconfig.json'),
    JSON.stringify({ compilerOptions: options, files: ['main.ts'] })
  )
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ type: 'module' }))
}

/** Type-checks `source` in the consumer project. */
export function compile(folder: string, source: string): { exit: number | null; output: string } {
  writeFileSync(join(folder, 'main.ts'), source)
  const tsc = join(repoRoot, 'node_modules', '.bin', 'tsc')
  const ended = spawnSync(tsc, ['-p', folder], { encoding: 'utf8' })
  return { exit: ended.status, output: ended.stdout }
}
