/**
 * Bundles the library for Node, where each file would cost a program milliseconds at every start.
 * The updater's start path has a bundle of its own, because a short-lived program needs no more.
 */
import { dirname, join, relative } from 'node:path'
import type { Plugin } from 'esbuild'
import { requiredPackages, smallPackages } from './bundle-packages.ts'
import { buildWithLicences, type Bundle } from './licences.ts'

const lib = join(import.meta.dirname, '../lib')
const networkBundle = join(lib, 'library/network.bundle.js')

/** Small packages in plain JavaScript. The others stay outside, and an app shares them with Upswell. */
const included = new Set([...smallPackages, 'b4a', 'croner', 'ipaddr.js', 'valibot', 'z32'])

const banner = `const require = (name) => process.getBuiltinModule('node:module').createRequire(import.meta.url)(name)`

/** By compiled module, the file that a bundle imports instead of containing it. */
type Outside = Readonly<Record<string, string>>

/** All entry points must share the class of their errors. */
const errors: Outside = { 'core/base/errors.js': join(lib, 'core/base/errors.js') }
const session: Outside = { 'library/updater/session.js': networkBundle }

function parts(outfile: string, outside: Outside): Plugin {
  return {
    name: 'library-parts',
    setup(bundler) {
      bundler.onResolve({ filter: /^\./ }, ({ path, resolveDir }) => {
        const file = outside[relative(lib, join(resolveDir, path))]
        if (file === undefined) return null
        return { path: `./${relative(dirname(outfile), file)}`, external: true }
      })
      // An `import` of one of Node's modules would also load all of its lazy parts.
      bundler.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace: 'builtin' }))
      bundler.onLoad({ filter: /^/, namespace: 'builtin' }, ({ path }) => ({
        contents:
          path === 'node:perf_hooks' && outfile !== networkBundle
            ? 'export const performance = { now: () => globalThis.performance.now() }'
            : `module.exports = process.getBuiltinModule('${path}')`
      }))
    }
  }
}

async function bundle(entry: string, file: string, outside: Outside): Promise<readonly Bundle[]> {
  const outfile = join(lib, file)
  return await buildWithLicences({
    entryPoints: [join(lib, entry)],
    outfile,
    format: 'esm',
    banner: { js: banner },
    plugins: [parts(outfile, { ...errors, ...outside }), requiredPackages(included)]
  })
}

export async function bundleForNode(): Promise<readonly Bundle[]> {
  const bundles = await Promise.all([
    bundle('library/network.js', 'library/network.bundle.js', {}),
    bundle('library/updater/index.js', 'library/updater/bundle.js', session),
    bundle('index.js', 'bundle.js', {
      // An import runs before the bundle's own code, and this check must come first.
      'host/system/check-addons.js': join(lib, 'host/system/check-addons.js'),
      'library/subscribe/subscribe.js': networkBundle
    })
  ])
  return bundles.flat()
}
