// The library in an imitation of Electron, and in a process that says it is a single executable.
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import test from 'brittle'
import { installVersions, offlineOptions } from '../../../support/library/installed-folder.ts'
import { LoopbackPublisher } from '../../../support/library/loopback-publisher.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'
import { appOptions, longBakePolicy } from '../../../support/library/updater-helpers.ts'
import { distPath } from '../../../support/paths.ts'

const electron = ['--import', new URL('../../../support/library/electron-main.js', import.meta.url)]

/** Returns the output of a module, with spaces for line ends. */
async function run(source: string, flags: readonly unknown[] = electron): Promise<string> {
  const args = [...flags.map(String), '--input-type=module', '-e', source]
  return await new Promise((resolve) => {
    execFile(process.execPath, args, { env: {} }, (_, out, err) =>
      resolve(`${out}${err}`.trim().replaceAll('\n', ' '))
    )
  })
}

function launcher(options: object, code: string): string {
  return `const { openUpdater } = await import('${distPath('lib/library/updater/bundle.js')}')
    const updater = await openUpdater(${JSON.stringify(options)})
    console.log(updater.current.label)
    ${code}`
}

const confirm = 'await updater.confirm();'
const throws = `setTimeout(() => { throw new Error() }); await new Promise((go) => setTimeout(go, 20));`

test(
  'in Electron, an exception fails a version unless the app handles it',
  socketTimeout,
  async (t) => {
    const endings = [
      ['staged', throws, '2 1'],
      ['staged', `${throws} ${confirm} await updater.close()`, '2 1'],
      ['confirmed', `${confirm} ${throws} await updater.close()`, '2 2 2 1'],
      ['confirmed', `${confirm} await updater.close(); ${throws} ${throws}`, '2 2 2 1'],
      ['staged', `process.on('uncaughtException', () => {}); ${throws} ${confirm}`, '2 2']
    ] as const
    const results = endings.map(async ([second, code, expected]) => {
      const folder = await t.tmp()
      installVersions(folder, second)
      const source = launcher({ ...offlineOptions, background: false, folder }, code)
      const majors: unknown[] = []
      for (const _ of expected.split(' ')) majors.push((await run(source))[0])
      t.is(majors.join(' '), expected, `${second}: ${code}`)
    })
    await Promise.all(results)
  }
)

test('in Electron, archives are downloaded, reused and removed', socketTimeout, async (t) => {
  const publisher = await LoopbackPublisher.create(t)
  const content = publisher.folder('content')
  mkdirSync(join(content, 'app'), { recursive: true })
  writeFileSync(join(content, 'app/main.mjs'), 'bundled')
  const archive = publisher.folder('installed.asar')
  writeFileSync(archive, `${content}\n`)
  const options = { ...appOptions(publisher), bundled: join(archive, 'app') }
  const source = launcher(options, `${confirm} await updater.update(); await updater.close()`)
  let supersedes = null
  for (const seq of [1, 2, 3]) {
    const files = { 'app.asar': `${seq}`, 'same.asar': 'x'.repeat(9_999), 'dir.asar/a': 'a' }
    const fields: object = { policy: longBakePolicy, supersedes }
    supersedes = (await publisher.release(seq, { ...files, 'main.mjs': 'bundled' }, fields)).id
    t.is(await run(source), seq === 1 ? '' : `1.0.${seq - 1}`)
  }
  t.is(await run(source), '1.0.3')
  t.is(readFileSync(join(options.folder, 'current/app.asar'), 'utf8'), '3')
  t.is(readdirSync(join(options.folder, 'versions')).length, 2, 'the oldest version is removed')
})

const singleExecutable = `process.getBuiltinModule('node:sea').isSea = () => true;`
const findNode = `const { nodeProgram } = await import('${distPath('lib/library/subscribe/node-program.js')}')
  console.log(await nodeProgram().catch(({ code }) => code))`

/** The sentinel lies across the end of the first piece that is read. */
function binary(fuses: string): string {
  return `${'x'.repeat(2 ** 20 - 33)}dL7pKGdnNz796PbbjQWNKmHXBZaB9tsX\x01\x02${fuses}`
}

test('a validate command never starts the app again', async (t) => {
  const app = join(await t.tmp(), 'app')
  const nodeOnPath = `process.env.PATH = '${dirname(process.execPath)}';`
  for (const [fuses, before, expected] of [
    ['10', nodeOnPath, app],
    ['01', nodeOnPath, process.execPath],
    ['01', '', 'HOST_UNSUPPORTED'],
    ['d1', '', 'HOST_UNSUPPORTED']
  ] as const) {
    writeFileSync(app, binary(fuses))
    t.is(await run(`process.execPath = '${app}'; ${before} ${findNode}`), expected, fuses)
  }
  t.is(await run(singleExecutable + findNode, []), 'HOST_UNSUPPORTED')
})

test('a single executable refuses a detached check, whatever its arguments', async (t) => {
  const folder = join(await t.tmp(), 'updates')
  const source = launcher({ ...offlineOptions, background: 'detached', folder }, '')
  const output = await run(`process.argv[1] = 'tool'; ${singleExecutable}${source}`, [])
  t.ok(output.includes('needs a plain Node.js'), output)
  t.absent(existsSync(folder))
})
