/**
 * Bundles each program from `dist/lib`, for `lib/cli/load-program.ts`. A bundle is one file rather
 * than chunks, so that a running program cannot load part of a newer version after an upgrade.
 */
import { cpSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { bundleForBare } from './bundle-bare.ts'

const dist = join(import.meta.dirname, '..')
const outdir = join(dist, 'bin')
/** An update starts this thread twice, and would spend a tenth of its CPU time loading the modules. */
const treeThread = join(outdir, 'tree-thread.bundle')
/** These have no CommonJS form, and Node 22 cannot `require` them before 22.12. */
const esmOnly = new Set(['p-limit'])

const banner = `import { createRequire as __createRequire } from 'node:module'
import { join as __join } from 'node:path'
const require = __createRequire(import.meta.url)`

/** Gives each module its own location, so that it finds its scripts and workers in `dist/lib`. */
const moduleLocations: Plugin = {
  name: 'module-locations',
  setup(bundler) {
    bundler.onLoad({ filter: /\.js$/, namespace: 'file' }, ({ path }) => {
      const file = relative(outdir, path)
      const contents = readFileSync(path, 'utf8')
        .replaceAll('import.meta.url', `new URL('${file}', import.meta.url).href`)
        .replaceAll('import.meta.dirname', `__join(import.meta.dirname, '${dirname(file)}')`)
        .replaceAll('import.meta.filename', `__join(import.meta.dirname, '${file}')`)
        .replaceAll("'tree-thread.js'", `'${relative(dirname(path), treeThread)}.mjs'`)
      return { contents }
    })
  }
}

/**
 * Leaves packages out, so that the installed versions are the ones that run. An `import` would load
 * them all at start-up, native addons included, so each is required when its importer loads.
 */
const lazyPackages: Plugin = {
  name: 'lazy-packages',
  setup(bundler) {
    bundler.onResolve({ filter: /^[^./]/ }, ({ path, kind }) =>
      kind === 'import-statement' && !esmOnly.has(path)
        ? { path, namespace: 'package' }
        : { path, external: true }
    )
    bundler.onLoad({ filter: /^/, namespace: 'package' }, ({ path }) => ({
      contents: `module.exports = require('${path}')`
    }))
  }
}

const { outputFiles } = await build({
  absWorkingDir: dist,
  entryPoints: {
    'ota-node.bundle': './lib/cli/node/main.js',
    'ota-publish.bundle': './lib/cli/publish/main.js',
    'tree-thread.bundle': './lib/host/workers/tree-thread.js'
  },
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  format: 'esm',
  platform: 'node',
  banner: { js: banner },
  plugins: [moduleLocations, lazyPackages],
  // Not linked, because Node would then read the map at every start.
  sourcemap: 'external',
  sourcesContent: false,
  write: false
})

/**
 * A short-lived program loads the updater at every start, and each file costs it milliseconds. The
 * network stack stays outside, and so does the error class, which both must share.
 */
const updaterParts: Plugin = {
  name: 'updater-parts',
  setup(bundler) {
    bundler.onResolve({ filter: /\/errors\.js$/ }, () => ({
      path: '../../core/base/errors.js',
      external: true
    }))
    bundler.onResolve({ filter: /^\.\/session\.js$/ }, ({ path }) => ({ path, external: true }))
    // An `import` of one of Node's modules would also load all of its lazy parts.
    bundler.onResolve({ filter: /^node:/ }, ({ path }) => ({ path, namespace: 'builtin' }))
    bundler.onLoad({ filter: /^/, namespace: 'builtin' }, ({ path }) => ({
      contents:
        path === 'node:perf_hooks'
          ? 'export const performance = { now: () => globalThis.performance.now() }'
          : `module.exports = process.getBuiltinModule('${path}')`
    }))
  }
}

const updater = await build({
  absWorkingDir: dist,
  entryPoints: ['./lib/library/updater/index.js'],
  outfile: join(dist, 'lib/library/updater/bundle.js'),
  bundle: true,
  format: 'esm',
  platform: 'node',
  banner: { js: `/*!\n${['b4a', 'valibot', 'z32'].map(licenceOf).join('\n\n')}\n*/` },
  plugins: [updaterParts],
  write: false
})

/** The licence of a package whose code is in a bundle of the library. */
function licenceOf(name: string): string {
  const folder = join(dist, '../node_modules', name)
  const file = readdirSync(folder).find((entry) => /^license/i.test(entry)) ?? ''
  return `Includes ${name}:\n${readFileSync(join(folder, file), 'utf8')}`
}

/**
 * V8 keeps a bundle's text in memory, and one character outside Latin-1 doubles its size there.
 * esbuild escapes such characters in strings, but not in comments and regular expressions.
 */
function toAscii(code: string): string {
  return code.replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
}

const programs = outputFiles.map(({ path, text }) => ({ path, contents: toAscii(text) }))
const libraries = [...updater.outputFiles, ...(await bundleForBare(licenceOf))]
for (const { path, contents } of [...programs, ...libraries]) {
  // Programs may be starting from this folder.
  writeFileSync(`${path}.${process.pid}`, contents)
  renameSync(`${path}.${process.pid}`, path)
}

// Apps without a package manager copy the standalone client from where it was released.
cpSync(join(dist, 'lib/library/app'), join(dist, 'lib/app'), {
  recursive: true,
  filter: (path) => !path.endsWith('.map')
})
