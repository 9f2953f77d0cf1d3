// Real processes on Node and on Bare, which their users and their machines tell to stop.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { bare, bareProject, skipWithoutBare } from '../../../support/library/bare.ts'
import { installVersions, offlineOptions } from '../../../support/library/installed-folder.ts'
import { socketTimeout } from '../../../support/library/subscription-helpers.ts'

const confirm = 'await updater.confirm();'
const idle = "console.log('ready'); setInterval(() => {}, 1_000)"
const handler = (body: string): string => `process.on('SIGTERM', async () => { ${body} });`
const emit = (args: string): string => `setTimeout(() => process.emit(${args}), 20)`

/** The app's code, the signal that it gets once it is ready, and one that its shell ignores. */
type Run = readonly [code: string, signal?: NodeJS.Signals, ignored?: string]

/** The state of version 2. `detached` is a staged version of a detached program. */
type Second = 'confirmed' | 'staged' | 'detached'

/** Returns the major version and the end of each run, and whether a start has gone online. */
async function play(t: TestContext, runtime: string, second: Second, runs: Run[]) {
  const project = await bareProject(t, 'bare-process', 'bare-signals')
  const folder = join(project, 'updates')
  installVersions(folder, second === 'confirmed' ? second : 'staged')
  const background = second === 'detached' && second
  const options = JSON.stringify({ ...offlineOptions, folder, background })
  const ends: string[] = []
  for (const [code, signal, ignored] of runs) {
    const source = `${runtime === bare ? "import process from 'bare-process'" : ''}
      import { openUpdater } from 'upswell/updater'
      const updater = await openUpdater(${options})
      console.log(updater.current.label);
      ${code}`
    writeFileSync(join(project, 'app.mjs'), source)
    const script = `${ignored === undefined ? '' : `trap '' ${ignored};`} exec "$0" app.mjs`
    const child = spawn('sh', ['-c', script, runtime], { cwd: project })
    t.teardown(() => void child.kill('SIGKILL'))
    let out = ''
    child.stdout.on('data', (chunk) => (out += chunk).endsWith('ready\n') && child.kill(signal))
    const [exitCode, endedBy] = (await once(child, 'close')) as [number, string | null]
    ends.push(`${out[0]}:${endedBy ?? exitCode}`)
  }
  return { ends: ends.join(' '), hasWaited: existsSync(join(folder, 'network')) }
}

const quit = (signal: NodeJS.Signals, code = ''): Run => [`${code} ${idle}`, signal]
const times = (count: number, run: Run): Run[] => Array.from({ length: count }, () => run)
const crash: Run = [`${confirm} throw new Error()`]
const lastRun: Run = ['']

const trials: Record<string, [Run[], string]> = {
  'three interrupted starts fail it, and an exit with 0 does not count': [
    [quit('SIGTERM'), lastRun, quit('SIGHUP'), quit('SIGINT')],
    '2:SIGTERM 2:0 2:SIGHUP 2:SIGINT 1:0'
  ],
  "the app's handler decides how it ends": [
    [
      quit('SIGTERM', handler('await updater.close(); process.exit(0)')),
      quit('SIGTERM', handler('await updater.close(); process.exit(1)')),
      quit('SIGTERM', handler('process.exit(143)'))
    ],
    '2:0 2:1 2:143 2:0'
  ],
  'a busy program ends at once': [[["console.log('ready'); for (;;);", 'SIGINT']], '2:SIGINT 2:0'],
  'a second kill fails it': [times(2, quit('SIGKILL')), '2:SIGKILL 2:SIGKILL 1:0']
}

/** Each has the ends of its runs, and whether a start waits for the network. */
const confirmed: Record<string, [Run[], string, boolean]> = {
  quits: [times(3, quit('SIGINT', confirm)), '2:SIGINT 2:SIGINT 2:SIGINT 2:0', false],
  'quits with an error code': [
    times(3, quit('SIGTERM', handler('process.exit(1)'))),
    '2:1 2:1 2:1 2:0',
    false
  ],
  'a busy program': [[["console.log('ready'); for (;;);", 'SIGINT']], '2:SIGINT 2:0', false],
  'a handler that raises the signal again if it is alone': [
    times(
      2,
      quit(
        'SIGTERM',
        `process.on('SIGTERM', function last() {
          if (process.listenerCount('SIGTERM') > 1) return
          process.off('SIGTERM', last); process.kill(process.pid, 'SIGTERM')
        });`
      )
    ),
    '2:SIGTERM 2:SIGTERM 2:0',
    false
  ],
  kills: [times(2, quit('SIGKILL', confirm)), '2:SIGKILL 2:SIGKILL 2:0', true]
}

for (const runtime of [process.execPath, bare]) {
  const name = runtime === bare ? 'Bare' : 'Node'

  test(`${name}: an interrupted trial goes on`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    for (const [title, [runs, ends]] of Object.entries(trials))
      t.alike(
        await play(t, runtime, 'staged', [...runs, lastRun]),
        { ends, hasWaited: false },
        title
      )
  })

  test(`${name}: a quit delays no start`, socketTimeout, async (t) => {
    if (runtime === bare && skipWithoutBare(t)) return
    for (const [title, [runs, ends, hasWaited]] of Object.entries(confirmed))
      t.alike(await play(t, runtime, 'confirmed', [...runs, lastRun]), { ends, hasWaited }, title)
  })
}

test('a quit and a crash are not two crashes', socketTimeout, async (t) => {
  const runs = [quit('SIGINT', confirm), crash, lastRun]
  t.absent((await play(t, process.execPath, 'confirmed', runs)).hasWaited)
})

test('Bare: a handler from bare-signals gets its signal once', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const code = `const { default: Signal } = await import('bare-signals')
    const signal = new Signal('SIGTERM').start()
    signal.on('signal', () => { signal.stop(); setTimeout(() => Bare.exit(7), 100) });`
  // The updater listens after the first run has vanished.
  const runs = [quit('SIGTERM'), quit('SIGTERM', code), lastRun]
  t.is((await play(t, bare, 'staged', runs)).ends, '2:SIGTERM 2:7 2:0')
})

test('Bare: an ignored signal stays ignored, as under nohup', socketTimeout, async (t) => {
  if (skipWithoutBare(t)) return
  const code = `${confirm} console.log('ready'); setTimeout(() => Bare.exit(7), 500)`
  for (const name of ['HUP', 'INT'] as const) {
    // The updater listens after the first run has vanished.
    const runs: Run[] = [quit('SIGKILL'), [code, `SIG${name}`, name]]
    t.is((await play(t, bare, 'confirmed', runs)).ends, '2:SIGKILL 2:7', name)
  }
})

test(
  'a detached program that always runs until Ctrl-C keeps its version',
  socketTimeout,
  async (t) => {
    const { ends } = await play(t, process.execPath, 'detached', times(7, quit('SIGINT')))
    t.is(ends, Array.from({ length: 7 }, () => '2:SIGINT').join(' '))
  }
)

test("`process.emit` of a signal only calls the app's handlers", socketTimeout, async (t) => {
  const saves = handler('setTimeout(() => process.exit(0), 50)')
  const runs: Run[] = [[emit("'SIGTERM', 'SIGTERM'")], [`${saves} ${emit("'SIGTERM'")}`]]
  t.is((await play(t, process.execPath, 'staged', runs)).ends, '2:0 2:0')
})
