/** Checks what the library's bundles contain, declare and load. */
import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import * as modules from '../../lib/index.ts'
import * as updaterModules from '../../lib/library/updater/index.ts'
import { distPath } from '../support/paths.ts'

const bundles = ['', 'library/network.', 'library/updater/']
  .map((prefix) => `lib/${prefix}bundle.js`)
  .concat('lib/library/bare/bundle.cjs')
  .map((path) => ({ path, code: readFileSync(distPath(path), 'utf8') }))
const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8')) as {
  dependencies: Record<string, string>
}
const namesIn = (text: string, pattern: RegExp): string[] => [
  ...new Set([...text.matchAll(pattern)].map(([, name = '']) => name))
]

test('the bundles export what the modules do, with the same class of errors', async (t) => {
  for (const [name, expected] of [
    ['upswell', modules],
    ['upswell/updater', updaterModules]
  ] as const) {
    const bundled = (await import(name)) as typeof expected
    t.alike(Object.keys(bundled), Object.keys(expected), name)
    t.is(bundled.OtaError, modules.OtaError)
  }
})

test('package.json declares each package that a bundle loads, and no other of Bare', (t) => {
  const loaded = bundles.flatMap(({ code }) =>
    namesIn(code, /\b(?:__)?require\("((?:@[\w-]+\/)?\w[\w.-]*)[/"]/g)
  )
  t.alike(
    loaded.filter((name) => !(name in dependencies)),
    []
  )
  const unused = Object.keys(dependencies).filter((name) => !loaded.includes(name))
  t.alike(
    unused.filter((name) => name.startsWith('bare-')),
    []
  )
})

test('each bundle begins with the licences of its packages and compiled crates', (t) => {
  const wasm = readFileSync('node_modules/brotli-dec-wasm/pkg/brotli_dec_wasm_bg.wasm', 'latin1')
  const crates = namesIn(wasm, /\/([a-z][a-z_-]+)-\d+\.\d+\.\d+\//g)
  t.ok(crates.includes('brotli-decompressor'), 'the crates were found')
  for (const { path, code } of bundles) {
    const notices = code.slice(0, code.indexOf('*/'))
    const packages = namesIn(code, /^\/\/ \.\.\/node_modules\/([^/]+)/gm)
    const names = packages.includes('brotli-dec-wasm') ? [...packages, ...crates] : packages
    t.alike(
      names.filter((name) => !notices.includes(name)),
      [],
      `${path}: ${names.join(', ')}`
    )
  }
})

test('an app that goes online loads few of the files of Upswell', async (t) => {
  const [coverage, folder] = [await t.tmp(), await t.tmp()]
  const options = { network: `${'y'.repeat(51)}o`, folder, host: '127.0.0.1', bootstrap: [] }
  const script = `await import('upswell')
    const { check } = await import('upswell/updater')
    console.log((await check({ ...${JSON.stringify(options)}, timeoutMs: 1 })).status)`
  const { stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', script], {
    env: { NODE_V8_COVERAGE: coverage },
    encoding: 'utf8'
  })
  t.is(stdout, 'offline\n', stderr)
  const report = readFileSync(join(coverage, readdirSync(coverage)[0]!), 'utf8')
  const files = namesIn(report, /"url":"[^"]*\/dist\/lib\/([^"]+)"/g)
  t.ok(files.includes('library/network.bundle.js') && files.length <= 12, files.join(' '))
})
