// What `npm pack` puts into the package. `npm run suite -- install` installs and tries it.
import test from 'brittle'
import { execFileSync } from 'node:child_process'
import { statSync } from 'node:fs'
import { join, relative } from 'node:path'
import { repoRoot } from '../../support/paths.ts'
import { sourceFiles } from '../../support/sources.ts'

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { cwd: repoRoot, encoding: 'utf8', maxBuffer: 2 ** 26 })

test('the package has every script and public type, in 30 MB', { timeout: 300_000 }, (t) => {
  const [{ files }] = JSON.parse(run('npm', 'pack', '--dry-run', '--json', '--ignore-scripts')) as [
    { files: { path: string }[] }
  ]
  const packed = new Set(files.map(({ path }) => path))
  const entries = ['', 'library/app/', 'library/updater/', 'publisher/api/'].map(
    (folder) => `dist/lib/${folder}index.d.ts`
  )
  const flags = ['--ignoreConfig', '--listFilesOnly', '--module', 'node20']
  const types = run(join(repoRoot, 'node_modules/.bin/tsc'), ...flags, ...entries)
    .split('\n')
    .map((path) => relative(repoRoot, path))
    .filter((path) => path.startsWith('dist/'))
  const scripts = sourceFiles('lib')
    .filter((path) => !path.endsWith('.d.ts'))
    .map((path) => `dist/${path.replace(/ts$/, 'js')}`)
  t.ok(types.length > entries.length && scripts.length > 1_000, 'both lists were found')
  const assets = ['style.css', 'icon.svg'].map((name) => `lib/publisher/dashboard/page/${name}`)
  t.alike(
    [...types, ...scripts, ...assets].filter((path) => !packed.has(path)),
    []
  )
  const blocks = [...packed].map((path) => Math.ceil(statSync(join(repoRoot, path)).size / 4_096))
  const bytes = 4_096 * blocks.reduce((sum, count) => sum + count)
  t.ok(bytes <= 30 * 2 ** 20, `${(bytes / 2 ** 20).toFixed(1)} MB on disk`)
})
