/** Checks that the programs run from their bundles, and only from current ones. */
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { join } from 'node:path'
import { Worker } from 'node:worker_threads'
import test, { type TestContext } from 'brittle'
import { addProgram } from '../../scripts/package/tree.ts'
import { packFolder, writeTree } from '../support/core/artifact/trees.ts'
import { distPath, repoRoot } from '../support/paths.ts'

/** Runs a program whose standard output throws, and returns the trace that it prints. */
async function traceOf(t: TestContext, bin: string, args: readonly string[]): Promise<string> {
  const folder = await t.tmp()
  const preload = join(folder, 'preload.cjs')
  fs.writeFileSync(preload, "process.stdout.write = () => console.error(new Error('here').stack)")
  const argv = ['--require', preload, bin, ...args, '--json', '--home', join(folder, 'home')]
  return spawnSync(process.execPath, argv, { encoding: 'utf8' }).stderr
}

test('stack traces of both bundles name the source line', async (t) => {
  for (const program of ['ota-node', 'ota-publish']) {
    const trace = await traceOf(t, distPath(`bin/${program}.js`), ['version'])
    const [, file = '', line] = /(\/[^\s(]+\.ts):(\d+):\d+/.exec(trace) ?? []
    t.ok(file.startsWith(join(repoRoot, 'lib/')), trace)
    t.ok(fs.readFileSync(file, 'utf8').split('\n')[Number(line) - 1]?.includes('write('))
    t.absent(trace.includes('.bundle.'))
  }
})

test('a bundle that is missing or older than the compiled modules does not run', async (t) => {
  const root = await t.tmp()
  const inCopy = (path: string): string => join(root, 'dist', path)
  for (const path of ['bin/ota-node.js', 'lib/cli/programs.js', 'lib/cli/load-program.js']) {
    fs.cpSync(distPath(path), inCopy(path))
  }
  fs.writeFileSync(join(root, 'package.json'), '{"type":"module"}')
  fs.mkdirSync(inCopy('lib/cli/node'))
  const add = (path: string, seconds: number): void => {
    fs.writeFileSync(inCopy(path), `export const nodeMain = () => console.log('${path}')`)
    fs.utimesSync(inCopy(path), seconds, seconds)
  }
  const loaded = (command: string): string =>
    spawnSync(process.execPath, [inCopy('bin/ota-node.js'), command])
      .stdout.toString()
      .trim()
  const [modules, bundle] = ['lib/cli/node/main.js', 'bin/ota-node.bundle.mjs']
  add(modules, 10)
  t.is(loaded('daemon'), modules, 'missing')
  add(bundle, 0)
  t.is(loaded('daemon'), bundle, 'installed, with the fixed times of a reproducible build')
  t.is(loaded('run'), modules, 'the launcher stays small')
  add('.tsbuildinfo', 10)
  t.is(loaded('daemon'), modules, 'stale')
  add(bundle, 11)
  t.is(loaded('daemon'), bundle, 'built again')
})

test('a bundle loads a package only for the commands that use it', async (t) => {
  const args = ['--no-addons', distPath('bin/ota-publish.js'), 'version', '--home', await t.tmp()]
  t.is(spawnSync(process.execPath, args).status, 0)
})

test('the bundles are ASCII, and still recognise other characters', async (t) => {
  for (const program of ['ota-node', 'ota-publish']) {
    const code = fs.readFileSync(distPath(`bin/${program}.bundle.mjs`), 'utf8')
    t.absent(/\P{ASCII}/u.test(code), program)
  }
  const home = await t.tmp()
  fs.writeFileSync(join(home, 'ota-node.toml'), 'channel = “stable”\n')
  const args = [distPath('bin/ota-node.js'), 'config', 'check', '--home', home]
  const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  t.ok(/typographic|U\+201C/.test(stdout + stderr), stdout + stderr)
})

test('the bundles have no indentation to keep in memory, and no line that fills a terminal', (t) => {
  for (const program of ['ota-node', 'ota-publish']) {
    const lines = fs.readFileSync(distPath(`bin/${program}.bundle.mjs`), 'utf8').split('\n')
    const indented = lines.filter((line) => line.startsWith('  '))
    t.ok(indented.length < lines.length / 20, `${program}: ${indented.length} indented lines`)
    t.is(lines.filter((line) => line.length > 1_000).length, 0, `${program}: long lines`)
  }
})

test('the packaged daemon has its bundled thread, which packs a tree as the modules do', async (t) => {
  const installed = await t.tmp()
  addProgram(installed)
  fs.symlinkSync(join(repoRoot, 'node_modules'), join(installed, 'node_modules'))
  const code = fs.readFileSync(join(installed, 'dist/bin/ota-node.bundle.mjs'), 'utf8')
  // A bundle can continue a string on the next line.
  const joined = code.replaceAll('\\\n', '')
  const [, file = ''] = /"([./]+bin\/tree-thread\.bundle\.mjs)"/.exec(joined) ?? []
  const folder = await writeTree(join(await t.tmp(), 'tree'), { 'a/b': 'text', c: { link: 'a' } })
  const workerData = { do: 'pack', folder, platform: '', earlier: null }
  const thread = new Worker(join(installed, 'dist/lib/host/workers', file), { workerData })
  t.teardown(() => thread.terminate())
  const [{ pack }] = await once(thread, 'message')
  t.alike(pack.core, (await packFolder(folder)).pack.core)
})
