// Detection of vendored dependencies that the build recipe does not list.
import test from 'brittle'
import { toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { isOtaError } from '../../../../lib/core/base/errors.ts'
import type { Manifest, TreeEntry } from '../../../../lib/core/artifact/manifest.ts'
import { checkDependencies, hashAt } from '../../../../lib/host/builder/build.ts'
import type { Recipe } from '../../../../lib/core/records/build-recipe.ts'

const file = (path: string): TreeEntry => {
  return { tag: 'file', path, exec: false, size: 1, hash: new Uint8Array(32).fill(path.length) }
}

const source: Manifest = {
  entries: [
    file('main.js'),
    file('vendor/npm/a/1'),
    file('vendor/npm/a/22'),
    file('vendor/npm/b/333'),
    file('vendor/one.tgz')
  ]
}

/** The path, count and suggested hash of the drift error, or null if there is no drift. */
function drift(listed: readonly string[], manifest = source, vendor = ['vendor']) {
  const dependencies = listed.map((path) => ({ path, hash: hashAt(manifest, path) ?? zeroHash }))
  // Only these two recipe fields are read.
  const recipe = { vendor, dependencies } as Partial<Recipe> as Recipe
  try {
    checkDependencies(manifest, recipe)
    return null
  } catch (error) {
    if (!isOtaError(error, 'DEPENDENCY_DRIFT')) throw error
    const { path, count, have } = error.facts
    return { path, count, have }
  }
}

const zeroHash: Bytes = new Uint8Array(32)

test('S53 an unlisted folder is reported once, with its hash', (t) => {
  const whole = hashAt(source, 'vendor/npm')
  t.alike(drift([]), { path: 'vendor/npm', count: 2, have: whole && toHex(whole) })
  t.is(drift(['vendor/npm', 'vendor/one.tgz']), null, 'passes once listed')
})

test('S53 unlisted siblings of listed paths are reported', (t) => {
  const found = drift(['vendor/npm/a/1', 'vendor/one.tgz'])
  t.alike([found?.path, found?.count], ['vendor/npm/a/22', 2])
  t.is(drift(['vendor/npm/a', 'vendor/one.tgz'])?.path, 'vendor/npm/b')
})

test('S53 a folder with links pointing outside it is listed file by file', (t) => {
  const entries: TreeEntry[] = [
    { tag: 'link', path: 'node_modules/.bin/run', target: '../run/main.js' },
    file('node_modules/run/main.js')
  ]
  const found = drift([], { entries }, [])
  t.alike([found?.path, found?.count], ['node_modules/.bin/run', 2])
})
