/** Bundles `subscribe` and the updater for Bare, with the adapters of `lib/library/bare`. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type { Plugin } from 'esbuild'
import { packageOf, smallPackages } from './bundle-packages.ts'
import { buildWithLicences, type Bundle } from './licences.ts'

const dist = join(import.meta.dirname, '..')
const adapterFolder = join(dist, 'lib/library/bare')

/** Node's modules for which Bare's package does not suffice. */
const adapters: Readonly<Record<string, string>> = {
  'node:child_process': 'child-process.js',
  'node:crypto': 'crypto.js',
  'node:fs': 'fs.js',
  'node:fs/promises': 'fs-promises.js',
  'node:http': 'unsupported.js',
  'node:module': 'unsupported.js',
  'node:tls': 'unsupported.js',
  'node:zlib': 'zlib.js'
}
/** The last three have no CommonJS form. Other packages stay outside. */
const included = [...smallPackages, 'brotli-dec-wasm', 'p-limit', 'yocto-queue']
const barePackages = createRequire(import.meta.url)('bare-node-runtime/imports') as Readonly<
  Record<string, { readonly bare: string }>
>

/** Every `require` of the result names a package, so that `bare-pack` can follow it. */
const bareModules: Plugin = {
  name: 'bare-modules',
  setup(bundler) {
    bundler.onResolve({ filter: /^node:/ }, ({ path, importer }) => {
      const adapter = adapters[path]
      if (adapter !== undefined && !importer.startsWith(adapterFolder))
        return { path: join(adapterFolder, adapter) }
      const name = barePackages[path]?.bare
      if (name === undefined) throw new Error(`Bare has no package for ${path}`)
      return { path: name, external: true }
    })
    bundler.onResolve({ filter: /\/addons\.js$/ }, ({ importer }) =>
      importer.startsWith(adapterFolder) ? null : { path: join(adapterFolder, 'addons.js') }
    )
    bundler.onResolve({ filter: /^brotli-dec-wasm\// }, ({ path }) => ({
      path: join(dist, '../node_modules', path)
    }))
    bundler.onResolve({ filter: /^[^./]/ }, ({ path }) =>
      included.includes(packageOf(path)) ? null : { path, external: true }
    )
  }
}

export async function bundleForBare(): Promise<readonly Bundle[]> {
  return await buildWithLicences({
    entryPoints: [join(adapterFolder, 'index.js')],
    outfile: join(adapterFolder, 'bundle.cjs'),
    format: 'cjs',
    // Bare's packages are CommonJS, and `import()` would not find all of their exports.
    supported: { 'dynamic-import': false },
    inject: [join(adapterFolder, 'globals.js')],
    loader: { '.wasm': 'binary' },
    // Only the features that are refused on Bare look for files beside their module.
    define: { 'import.meta.url': '""' },
    plugins: [bareModules]
  })
}
