import type { Plugin } from 'esbuild'

/** Small packages in plain JavaScript, which every bundle contains: loading their files takes longer. */
export const smallPackages = ['@exodus/bytes', 'crc-32', 'fastest-levenshtein', 'jsonc-parser']

/** The CommonJS form of this package loads its parts in a way that a bundler cannot follow. */
export const alias = { 'jsonc-parser': 'jsonc-parser/lib/esm/main.js' }

/** The package that an import such as `@scope/name/file.js` names. */
export function packageOf(path: string): string {
  return /^(?:@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? path
}

interface Exceptions {
  /** Packages that the bundle contains. */
  readonly included: ReadonlySet<string>
  /** Packages that stay outside, but that `require` cannot load. */
  readonly imported?: ReadonlySet<string>
}

/**
 * Leaves packages out, so that the installed versions are the ones that run. An `import` would load
 * them all at start-up, native addons included, so each is required when its importer loads.
 */
export function requiredPackages({ included, imported }: Exceptions): Plugin {
  return {
    name: 'required-packages',
    setup(bundler) {
      bundler.onResolve({ filter: /^[^./]/ }, ({ path, kind }) => {
        if (included.has(packageOf(path))) return null
        return kind === 'import-statement' && imported?.has(path) !== true
          ? { path, namespace: 'package' }
          : { path, external: true }
      })
      bundler.onLoad({ filter: /^/, namespace: 'package' }, ({ path }) => ({
        contents: `module.exports = require('${path}')`
      }))
    }
  }
}
