import type { Plugin } from 'esbuild'

interface Exceptions {
  /** Packages that the bundle contains. */
  readonly included?: ReadonlySet<string>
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
        if (included?.has(path) === true) return null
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
