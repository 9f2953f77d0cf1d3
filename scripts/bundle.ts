/**
 * Bundles each program from `dist/lib`, for `lib/cli/load-program.ts`. A bundle is one file rather
 * than chunks, so that a running program cannot load part of a newer version after an upgrade.
 */
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { build, type Plugin } from 'esbuild'
import { bundleForBare } from './bundle-bare.ts'
import { bundleForNode } from './bundle-library.ts'
import { alias, requiredPackages, smallPackages } from './bundle-packages.ts'
import { licenceComment } from './licences.ts'

const dist = join(import.meta.dirname, '..')
const outdir = join(dist, 'bin')
/** These workers are started often, and would spend much of their CPU time loading modules. */
const workers = ['tree-thread', 'patch-process']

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
        .replaceAll(
          new RegExp(`'(${workers.join('|')})\\.js'`, 'g'),
          `'${relative(dirname(path), outdir)}/$1.bundle.mjs'`
        )
      return { contents }
    })
  }
}

const { outputFiles } = await build({
  absWorkingDir: dist,
  entryPoints: {
    'ota-node.bundle': './lib/cli/node/main.js',
    'ota-publish.bundle': './lib/cli/publish/main.js',
    ...Object.fromEntries(
      workers.map((name) => [`${name}.bundle`, `./lib/host/workers/${name}.js`])
    )
  },
  outdir,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  format: 'esm',
  platform: 'node',
  alias,
  banner: { js: licenceComment(smallPackages) + banner },
  plugins: [moduleLocations, requiredPackages(new Set(smallPackages))],
  // A daemon keeps this text in memory. Names stay, because stack traces show them.
  minifyWhitespace: true,
  // Node prints the whole line of an uncaught error.
  lineLimit: 160,
  // Not linked, because Node would then read the map at every start.
  sourcemap: 'external',
  sourcesContent: false,
  write: false
})

/**
 * V8 keeps a bundle's text in memory, and one character outside Latin-1 doubles its size there.
 * esbuild escapes such characters in strings, but not in regular expressions.
 */
function toAscii(code: string): string {
  return code.replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
  )
}

for (const { path, text } of [
  ...outputFiles,
  ...(await bundleForNode()),
  ...(await bundleForBare())
]) {
  // Programs may be starting from this folder.
  writeFileSync(`${path}.${process.pid}`, toAscii(text))
  renameSync(`${path}.${process.pid}`, path)
}
