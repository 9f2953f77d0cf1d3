// Who gets the stop signal, behind real wrappers.
import { spawn } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { defaultStopTarget } from '../../../../lib/core/records/ota-json/stop-target.ts'
import type { StopOptions } from '../../../../lib/host/launcher/process/pid-files.ts'
import { ProcessTree, stopCommand } from '../../../../lib/host/launcher/process/stop.ts'
import { stopSignals } from '../../../../lib/host/launcher/types.ts'
import { skipWithout } from '../../../support/programs.ts'
import { waitFor } from '../../../support/wait.ts'

const options = { timeout: 180_000, skip: process.platform !== 'linux' }
/** Its job is a child process, which ends a moment after the worker's first signal. */
const worker = `
  const note = (text) => require('fs').appendFileSync('events', text + ' ')
  const job = require('child_process').spawn('cat')
  for (const name of ${JSON.stringify(stopSignals)}) process.on(name, () => {
    note(name)
    setTimeout(() => job.stdin.end(), 150)
  })
  job.on('exit', (code) => setTimeout(() => {
    require('fs').writeSync(1, 'last line\\n')
    note(code === 0 ? 'finished' : 'cut')
  }, 50))
  note('ready')`

/** Runs `script` through `argv`, stops it, and returns what happened after `ready`. */
async function stopped(
  t: TestContext,
  argv: readonly string[],
  script: string,
  how: Partial<StopOptions>
): Promise<string> {
  const cwd = await t.tmp()
  const scripts = { worker: script, wrapper: 'sh run.sh' }
  const files = {
    events: '',
    'worker.cjs': worker,
    'run.sh': script,
    Makefile: `all:\n\t${script}\n`,
    'package.json': JSON.stringify({ scripts })
  }
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text)
  const env = {
    PATH: process.env['PATH'],
    HOME: cwd,
    npm_config_update_notifier: 'false',
    npm_config_offline: 'true'
  }
  const { pid = NaN } = spawn(argv[0]!, argv.slice(1), {
    cwd,
    env,
    detached: true,
    stdio: 'ignore'
  })
  const events = (): string => readFileSync(join(cwd, 'events'), 'utf8')
  await waitFor('the worker', () => events().includes('ready'))
  await stopCommand(pid, { signal: 'SIGTERM', target: 'process', graceMs: 10_000, ...how })
  t.alike(new ProcessTree(pid, undefined).roots(), [], 'nothing is left')
  return events().replace('ready', '').trim()
}

const plain = 'cd . && node worker.cjs; exit'
const wrappers: readonly (readonly [readonly string[], string])[] = [
  [['sh', 'run.sh'], 'exec node worker.cjs'],
  [['sh', '-c', plain], ''],
  [['sh', 'run.sh'], 'node worker.cjs & wait'],
  [['sh', 'run.sh'], 'node worker.cjs 2>&1 | tee log'],
  [['bash', 'run.sh'], `# no trap for INT\nsh -c '${plain}'; exit`],
  [['bash', 'run.sh'], `trap 'rm -f lock 2>/dev/null' EXIT\n${plain}`],
  [['npm', 'run', 'worker'], plain],
  [['timeout', '1h', 'sh', 'run.sh'], plain],
  [['make'], plain],
  [['busybox', 'sh', 'run.sh'], plain],
  [['perl', '-e', 'system "sh run.sh"'], plain]
]

for (const [argv, script] of wrappers) {
  test(
    `a worker gets each signal once, and its job none: ${JSON.stringify([...argv, script])}`,
    options,
    async (t) => {
      if (skipWithout(t, argv[0]!)) return
      const seen = stopSignals.map(async (signal) => await stopped(t, argv, script, { signal }))
      t.alike(
        await Promise.all(seen),
        stopSignals.map((signal) => `${signal} finished`)
      )
    }
  )
}

test('a script with a trap gets the signal itself', options, async (t) => {
  for (const [signal, name] of [
    ['SIGINT', 'INT'],
    ['SIGINT', '2'],
    ['SIGQUIT', 'QUIT']
  ] as const) {
    const script = `trap 'kill -USR2 $!' ${name}\nnode worker.cjs & wait; wait`
    t.is(await stopped(t, ['sh', 'run.sh'], script, { signal }), 'SIGUSR2 finished', name)
  }
})

test(
  'a worker gets no second signal when its script passes one on and exits',
  options,
  async (t) => {
    const script = `trap 'kill $!' TERM\nnode worker.cjs & wait`
    t.is(await stopped(t, ['sh', 'run.sh'], script, {}), 'SIGTERM finished')
  }
)

test('a wrapper whose trap passes nothing on keeps working', options, async (t) => {
  const script = `trap 'echo cleaned >>events' TERM\n${plain}`
  const argv = ['sh', 'run.sh']
  t.is(
    await stopped(t, argv, script, { target: defaultStopTarget(argv) }),
    'SIGTERM cut cleaned',
    'as start'
  )
  if (skipWithout(t, 'npm')) return
  t.is(await stopped(t, ['npm', 'run', 'wrapper'], script, {}), 'SIGTERM finished cleaned')
})

test('what outlasts the grace period is killed', options, async (t) => {
  const script = `trap '' TERM; sleep 60 & echo ready >events; wait; echo finished >>events`
  t.is(await stopped(t, ['sh', 'run.sh'], script, { graceMs: 100 }), '')
})

/** Its task saves a checkpoint at the signal. The worker would record the task's end as a failure. */
const poolWorker = `node -e "
  const note = (text) => fs.appendFileSync('events', text + ' ')
  if (process.argv[1] === 'task') {
    process.on('SIGTERM', () => setTimeout(() => process.exit(note('saved')), 100))
    setInterval(() => {}, 1000)
    note('ready')
  } else {
    process.on('SIGTERM', () => note('draining'))
    child_process.spawn('node', [...process.execArgv, 'task']).on('exit', () => note('failed'))
  }"`

test('a task that handles the signal gets it before the kill', options, async (t) => {
  const scripts = [
    `exec ${poolWorker}`,
    `${poolWorker}; exit`,
    `trap 'kill $!' TERM\n${poolWorker} & wait; wait`
  ]
  const seen = scripts.map(
    async (script) => await stopped(t, ['sh', 'run.sh'], script, { graceMs: 5_000 })
  )
  for (const events of await Promise.all(seen)) t.is(events, 'draining saved')
})

test('a worker that hangs gets no second signal before the kill', options, async (t) => {
  const hanging = `node -e "
    process.on('SIGTERM', () => fs.appendFileSync('events', 'draining '))
    setInterval(() => {}, 1000)
    fs.appendFileSync('events', 'ready ')"`
  const script = `trap 'kill $!' TERM\n${hanging} & wait; wait`
  t.is(await stopped(t, ['sh', 'run.sh'], script, { graceMs: 5_000 }), 'draining')
})
