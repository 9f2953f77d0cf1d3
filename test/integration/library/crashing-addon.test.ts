// Without Node-API 10, loading the newest addons ends with SIGSEGV. So do these stand-ins.
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { runScript } from '../../support/library/bare.ts'
import { installVersions, offlineOptions } from '../../support/library/installed-folder.ts'
import { distPath, repoRoot } from '../../support/paths.ts'

const chain =
  'corestore hypercore hypercore-storage device-file fd-lock hyperswarm hyperdht dht-rpc sodium-universal'.split(
    ' '
  )
const remedy =
  /fs-native-extensions 1\.6\.0.*npm install --save-exact fs-native-extensions@1\.5\.1/s

const inRepo = (name: string) => join(repoRoot, 'node_modules', name)
const filter = (path: string) => !/\.(?:map|d\.ts)$/.test(path)

/** Upswell has its pinned addon, and `hoisted` is the version that the project's corestore gets. */
async function projectWith(
  t: TestContext,
  hoisted: string,
  nested: readonly string[] = [],
  addon = 'fs-native-extensions'
) {
  const project = await t.tmp()
  const inProject = (...path: string[]) => join(project, 'node_modules', ...path)
  cpSync(distPath('lib'), inProject('upswell/dist/lib'), { recursive: true, filter })
  cpSync(distPath('bin'), inProject('upswell/dist/bin'), { recursive: true, filter })
  cpSync('package.json', inProject('upswell/package.json'))
  for (const folder of ['upswell/node_modules', addon]) mkdirSync(inProject(folder))
  for (const name of [addon, ...nested])
    symlinkSync(inRepo(name), inProject('upswell/node_modules', name))
  for (const name of readdirSync('node_modules')) {
    if (chain.includes(name)) cpSync(inRepo(name), inProject(name), { recursive: true })
    else if (name !== addon) symlinkSync(inRepo(name), inProject(name))
  }
  const source =
    hoisted !== '1.5.0'
      ? "process.kill(process.pid, 'SIGSEGV')"
      : `module.exports = require(${JSON.stringify(inRepo(addon))})`
  writeFileSync(inProject(addon, 'index.js'), source)
  writeFileSync(inProject(addon, 'package.json'), `{ "version": "${hoisted}" }`)
  return async (code: string, nodeApi = '9') => {
    const claim = `Object.defineProperty(process.versions, 'napi', { value: '${nodeApi}' });`
    return await runScript(project, claim + code, process.execPath)
  }
}

test(
  'a hoisted addon that would crash is named, with the remedy',
  { timeout: 120_000 },
  async (t) => {
    const run = await projectWith(t, '1.6.0')
    t.is((await run("await import('corestore')")).end, 'SIGSEGV', 'without Upswell')
    for (const entry of ['upswell', 'upswell/publish']) {
      const { end, stderr } = await run(`await import('${entry}'); await import('corestore')`)
      t.is(end, 1, entry)
      t.ok(remedy.test(stderr), entry)
    }
    for (const program of ['ota-node', 'ota-publish']) {
      const { end, stderr, lines } = await run(`process.argv.push('status', '--json')
        await import('./node_modules/upswell/dist/bin/${program}.js')`)
      t.ok(end === 2 && remedy.test(stderr), `${program}: ${stderr}`)
      t.is((JSON.parse(lines[0] ?? '') as { code: string }).code, 'HOST_UNSUPPORTED')
    }
    const before = await run("await import('upswell/updater'); await import('corestore')")
    t.ok(remedy.test(before.stderr), "the message comes before the app's own import")

    const folder = await t.tmp()
    installVersions(folder, 'confirmed')
    const options = JSON.stringify({ ...offlineOptions, folder, background: false })
    const { lines, end } = await run(`const { openUpdater } = await import('upswell/updater')
    const updater = await openUpdater(${options})
    await updater.confirm()
    await updater.check().catch((error) => console.log(error.code, error.message))`)
    t.is(end, 0, 'the installed version still starts')
    t.ok(lines[0]?.startsWith('HOST_UNSUPPORTED') === true && remedy.test(lines[0]), lines[0])
  }
)

test('nothing is refused where the addon cannot crash', { timeout: 120_000 }, async (t) => {
  const load = "await import('upswell/updater'); await import('upswell')"
  const other = await (await projectWith(t, '1.5.0'))(load)
  t.alike([other.end, other.stderr], [0, ''], 'another version')
  const run = await projectWith(t, '1.6.0', chain)
  const unused = await run(load)
  t.ok(unused.end === 0 && remedy.test(unused.stderr), "only the app's own corestore would crash")
  const newer = await run(load, '10')
  t.alike([newer.end, newer.stderr], [0, ''], 'a newer Node-API')
})

test('each such addon is named, also in a later version', { timeout: 120_000 }, async (t) => {
  const { dependencies } = JSON.parse(readFileSync('package.json', 'utf8')) as {
    dependencies: Record<string, string>
  }
  for (const [addon, version] of [
    ['rocksdb-native', '3.21.2'],
    ['sodium-native', '5.10.0'],
    ['udx-native', '1.22.3']
  ] as const) {
    const run = await projectWith(t, version, [], addon)
    const { end, stderr } = await run("await import('upswell')")
    t.is(end, 1, addon)
    t.ok(stderr.includes(`${addon} ${version},`), stderr)
    t.ok(stderr.includes(`--save-exact ${addon}@${dependencies[addon]}"`))
  }
})
