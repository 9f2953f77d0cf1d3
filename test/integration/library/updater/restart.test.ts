// Real processes that restart into an update, or that keep exiting.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { bare, bareProject, runScript, skipWithoutBare } from '../../../support/library/bare.ts'
import {
  installVersions,
  offlineOptions,
  storedState
} from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

/** An installation of 1.0.0 and 2.0.0. `run` prints the major version, and then runs `code`. */
async function install(t: TestContext, second: 'staged' | 'confirmed', runtime = process.execPath) {
  const project = await bareProject(t, 'bare-fs')
  const folder = join(project, 'updates')
  installVersions(folder, second)
  const options = JSON.stringify({ ...offlineOptions, folder })
  const run = async (code: string, more = '', declare = 'const') =>
    await runScript(
      project,
      `import { openUpdater } from 'upswell/updater'
      ${declare} updater = await openUpdater({ ...${options}, ${more} })
      const major = updater.current.label[0]
      console.log(major)
      ${code}`,
      runtime
    )
  /** Makes the running program find the update that it has hidden at its start. */
  const staged = storedState(folder)
  const stageLater = `(await import('${runtime === bare ? 'bare-fs' : 'node:fs'}')).default
    .writeFileSync('${folder}/state.json', ${JSON.stringify(JSON.stringify({ v: 1, ...staged }))})`
  if (second === 'staged')
    writeFileSync(join(folder, 'state.json'), JSON.stringify({ v: 1, ...staged, staged: null }))
  return { folder, run, stageLater }
}

for (const [name, runtime] of Object.entries({ Node: process.execPath, Bare: bare })) {
  test(`restart() starts the update on ${name}`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    const { folder, run, stageLater } = await install(t, 'staged', runtime)
    const { lines, stderr, end } = await run(
      `await updater.confirm()
      if (major === '2') await updater[Symbol.asyncDispose]()
      else {
        updater.on('update', () => updater.restart())
        ;${stageLater}
      }`
    )
    t.alike([lines, stderr, end], [['1', '2'], '', 0])
    const { current, failures } = storedState(folder)
    t.alike([typeof current?.confirmedMs, failures], ['number', []])
  })
}

const ownRestarts = [
  ['await updater.restart()', 'relaunch: () => process.exit(75)'],
  ['await updater.apply(); await updater.close(); process.exit(0)', ''],
  ['await updater.apply(); process.exit(75)', ''],
  ["await updater.apply(); process.kill(process.pid, 'SIGKILL')", '']
] as const

test('a program may restart in its own way', socketTimeout, async (t) => {
  for (const [code, more] of ownRestarts) {
    const { folder, run, stageLater } = await install(t, 'staged')
    const first = await run(`await updater.confirm(); ${stageLater}; ${code}`, more)
    const second = await run('await updater.confirm()', '', 'await using')
    t.alike([first.lines, second.lines, second.end], [['1'], ['2'], 0], code)
    t.alike(storedState(folder).failures, [])
  }
})

test('an applied version that is loaded and not confirmed fails', socketTimeout, async (t) => {
  const { run, stageLater } = await install(t, 'staged')
  const load = "await updater.apply(); updater.url('main.mjs'); await updater.close()"
  await run(`await updater.confirm(); ${stageLater}; ${load}`)
  t.alike((await run('await updater.close()')).lines, ['1'])
})

/** The launcher, the exit code of each run, and the versions that run. */
const exits = [
  ['a daemon in an outage', '', '11111', '22212'],
  ['a tool that stays online', '', '01111', '22222'],
  ['a tool whose first answers are errors', '', '11101', '22212'],
  ['a tool that checks by itself', 'background: false', '11111', '22222']
] as const

test('error exits fail no release that is not to blame', socketTimeout, async (t) => {
  for (const [name, more, codes, expected] of exits) {
    const { folder, run } = await install(t, 'confirmed')
    let majors = ''
    for (const code of codes)
      majors += (await run(`await updater.confirm(); process.exit(${code})`, more)).lines.join('')
    t.alike([majors, storedState(folder).failures], [expected, []], name)
  }
})
