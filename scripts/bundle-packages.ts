import type { Plugin } from 'esbuild'

/** Small packages in plain JavaScript, which every bundle contains: loading their files takes longer. */
export const smallPackages = [
  '@exodus/bytes',
  'crc-32',
  'fastest-levenshtein',
  'jsonc-parser',
  'p-limit',
  'yocto-queue'
]

/** The CommonJS form of this package loads its parts in a way that a bundler cannot follow. */
export const alias = { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' }

/** The package that an import such as `@scope/name/file.js` names. */
export function packageOf(path: string): string {
  return /^(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? path
}

/**
 * Leaves out all packages but `included`, so that the installed versions run. An `import` would load
 * them all at start-up, native addons included, so each is required when its importer loads.
 */
export function requiredPackages(included: ReadonlySet<string>): Plugin {
  return {
    name: 'required-packages',
    setup(bundler) {
      bundler.onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
        if (included.has(packageOf(path))) return null
        return kind === 'import-statement'
          ? { path, namespace: 'package' }
          : { path, external: true }
      })
      bundler.onLoad({ filter: /^/, namespace: 'package' }, ({ path }) => ({
        contents: `module.exports = require('${path}')`
      }))
    }
  }
}
