// A user's app that is also run as root, on Node and on Bare.
import { execFileSync } from 'node:child_process'
import { chmodSync, chownSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { bare, bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import { installVersions, offlineOptions } from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

const user = 1234
const needsRoot = { ...socketTimeout, skip: process.getuid?.() !== 0 }
const launcher = `const updater = await openUpdater({ ...options, background: false, bundled: 'app', version: '0.1.0' })
  await updater.confirm(); updater.metric('errors', 0)
  console.log(updater.current.label, (await updater.update()).status); await updater.close()`

async function install(t: TestContext, runtime: string, isFresh = false) {
  const project = await bareProject(t, 'bare-process')
  const home = join(project, "o'neil")
  const folder = join(home, 'data/updates')
  for (const name of [home, join(project, 'app')]) mkdirSync(name)
  writeFileSync(join(project, 'app/main.mjs'), '')
  if (!isFresh) installVersions(folder, 'confirmed')
  chmodSync(project, 0o755)
  execFileSync('chown', ['-R', `${user}:${user}`, home])
  const run = async (uid: number, code: string, ownHome = home) =>
    await runScript(
      project,
      // The user may be unable to read the package, so it is loaded first.
      `${runtime === bare ? "import process from 'bare-process'" : ''}
      import { subscribe } from 'upswell'
      import { check, openUpdater } from 'upswell/updater'
      const options = ${JSON.stringify({ ...offlineOptions, folder })}
      await check({ ...options, folder: 'warm-up' })
      process.env.HOME = ${JSON.stringify(ownHome)}; process.env.SUDO_UID = '0'
      process.setgid(${uid}); process.setuid(${uid})
      ${code}`,
      runtime
    )
  const rootsFiles = (): string => execFileSync('find', [home, '-uid', '0'], { encoding: 'utf8' })
  return { folder, run, rootsFiles }
}

for (const runtime of [process.execPath, bare]) {
  const name = runtime === bare ? 'Bare' : 'Node'

  test(`${name}: root leaves no file in a user's folder`, needsRoot, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    const others = `console.log((await check(options)).status)
      const subscription = subscribe({ ...options, folder: options.folder + '/../own' })
      await subscription.ready().catch((error) => console.log(error.code)); await subscription.close()`
    for (const [isFresh, label] of [
      [false, '2.0.0'],
      [true, '0.1.0']
    ] as const) {
      const app = await install(t, runtime, isFresh)
      const { lines, stderr } = await app.run(0, `${launcher}\n${others}`)
      t.alike(lines, [`${label} offline`, 'offline', 'NO_PERMISSION'], stderr)
      t.ok(stderr.includes('root does not write there'))
      t.is(app.rootsFiles(), '')
    }
  })

  test(`${name}: a folder with root's files names its repair`, needsRoot, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    const app = await install(t, runtime)
    for (const file of ['state.json', 'network/memory.json']) {
      await app.run(user, launcher)
      writeFileSync(join(app.folder, file), '', { flag: 'a' })
      chownSync(join(app.folder, file), 0, 0)
      chmodSync(join(app.folder, file), 0o600)
      const { stderr } = await app.run(user, launcher)
      const [, repair = 'false'] = /run: sudo (.*)/.exec(stderr) ?? []
      execFileSync('sh', ['-c', repair])
      const repaired = await app.run(user, launcher)
      t.alike([repaired.lines, repaired.stderr], [['2.0.0 offline'], ''], file)
    }
  })
}

test("root has its own installation on another user's volume", needsRoot, async (t) => {
  const fresh = await install(t, process.execPath, true)
  for (const run of ['first', 'second']) t.is((await fresh.run(0, launcher, '/')).stderr, '', run)
  const used = await install(t, process.execPath)
  t.alike((await used.run(0, launcher, '/')).lines, ['2.0.0 offline'])
  t.is(used.rootsFiles(), '', 'unless that user has one there')
})
