// Real processes on Node and on Bare: an app that is started twice, and a tool with exit codes.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { bare, bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import {
  installVersions,
  offlineOptions,
  storedState
} from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import * as json from '../../../../lib/core/records/json-format.ts'
import { stateFormat } from '../../../../lib/library/updater/state.ts'

const confirm = 'await updater.confirm();'
const exit = (code: number): string => `(globalThis.Bare ?? process).exit(${code})`

/** Runs version 1. Version 2 arrives at `stage`. */
async function install(t: TestContext, runtime: string) {
  const project = await bareProject(t, 'corestore')
  const folder = join(project, 'updates')
  const store = (state: ReturnType<typeof storedState>): void =>
    writeFileSync(join(folder, 'state.json'), json.stringify(stateFormat, state))
  installVersions(folder, 'staged')
  const { staged } = storedState(folder)
  store({ ...storedState(folder), staged: null })
  const launcher = (code: string, before = 'const more = {}'): string =>
    `import { openUpdater } from 'upswell/updater'
    ${before}
    const updater = await openUpdater({ ...${JSON.stringify({ ...offlineOptions, folder, background: false })}, ...more })
    console.log(updater.current.label); ${code}`
  return {
    launcher,
    stage(): void {
      mkdirSync(join(folder, 'versions', staged!.id), { recursive: true })
      store({ ...storedState(folder), staged })
    },
    failures: () => storedState(folder).failures.length,
    /** Returns the first digit of each line of each run. */
    async run(codes: readonly string[], before?: string): Promise<string> {
      const runs: string[] = []
      for (const code of codes) {
        const { lines } = await runScript(project, launcher(code, before), runtime)
        runs.push(lines.map((line) => line[0]).join(''))
      }
      return runs.join(' ')
    },
    /** Returns a function that quits the process. */
    async keepRunning(source: string): Promise<() => Promise<unknown>> {
      const code = `${source}; console.log('ready'); setInterval(() => {}, 1_000)`
      writeFileSync(join(project, 'first.mjs'), code)
      const child = spawn(runtime, ['first.mjs'], { cwd: project })
      t.teardown(() => void child.kill('SIGKILL'))
      await new Promise<void>((resolve) => {
        child.stdout.on('data', (chunk) => String(chunk).includes('ready') && resolve())
      })
      return async () => {
        child.kill()
        return await once(child, 'close')
      }
    }
  }
}

const throws = 'throw new Error()'
const secondEnds = [
  throws,
  exit(1),
  'await updater.close()',
  `${confirm} ${throws}`,
  `await updater.fail('crash'); ${exit(1)}`
]

for (const runtime of [process.execPath, bare]) {
  const name = runtime === bare ? 'Bare' : 'Node'

  test(`${name}: a second copy fails no version`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    for (const end of secondEnds) {
      const app = await install(t, runtime)
      const quit = await app.keepRunning(app.launcher(confirm))
      app.stage()
      t.is(await app.run([end, end]), '2 1', `later copies run the version before: ${end}`)
      await quit()
      t.alike([await app.run([confirm]), app.failures()], ['2', 0])
    }
  })

  test(`${name}: a bad version fails at its first start alone`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    const app = await install(t, runtime)
    const quit = await app.keepRunning(app.launcher(confirm))
    app.stage()
    const goesBack = `await updater.fail(); await updater.apply(); console.log(updater.current.label)`
    t.is(await app.run([goesBack]), '21', 'a second copy can still switch back')
    await quit()
    t.alike([await app.run([throws, confirm]), app.failures()], ['2 1', 1])
  })

  test(`${name}: an exit code that is no news counts as a quit`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    const closing = `await updater.close(); ${exit(2)}`
    for (const [earlier, runs, expected] of [
      [exit(2), [exit(2), closing, confirm, exit(2), ''], '2 2 2 2 2'],
      [`${confirm} ${closing}`, [exit(2), exit(2), exit(2), ''], '2 2 2 1'],
      [exit(2), [exit(3), ''], '2 1']
    ] as const) {
      const app = await install(t, runtime)
      await app.run([earlier])
      app.stage()
      t.is(await app.run(runs), expected, runs.join(', '))
    }
  })
}

test('second copies do not add up to a crash loop', socketTimeout, async (t) => {
  const app = await install(t, process.execPath)
  app.stage()
  await app.keepRunning(app.launcher(confirm))
  const late = `${confirm} ${throws}`
  t.is(await app.run([late, late, late, 'await updater.fail()', '']), '2 2 2 2 2')
})

test("any program may hold the lock of the app's store", socketTimeout, async (t) => {
  const app = await install(t, process.execPath)
  const open = "import Corestore from 'corestore'; const more = { store: new Corestore('data') }"
  const quit = await app.keepRunning(`${open}; await more.store.ready()`)
  app.stage()
  const start = `await more.store.ready(); ${confirm} console.log('works')`
  t.is(await app.run([start], open), '2')
  await quit()
  t.alike([await app.run([start], open), app.failures()], ['2w', 0])
})
