// `ota-publish try` with real apps.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join, resolve } from 'node:path'
import test, { type TestContext } from 'brittle'
import { readStat } from '../../../../lib/host/system/proc.ts'
import { listen } from '../../../support/host/proxies.ts'
import { reservePort } from '../../../support/ports.ts'
import { until } from '../../../support/wait.ts'

const server = String.raw`
require('fs').writeFileSync(process.env.MARKS + '/pid', String(process.pid))
require('http').createServer((request, response) => {
  const late = require('fs').existsSync(process.env.MARKS + '/job') ? 'jobs_total 1\n' : ''
  response.writeHead(request.url === '/missing' ? 404 : 200).end('peer_count 7\nsent_total 1\n' + late)
}).listen(process.env.APP_PORT, '127.0.0.1')`

/** Starts the command on an app with these keys in `ota.json`. */
async function startTry(t: TestContext, keys: object, ...flags: readonly string[]) {
  const root = await t.tmp()
  const [app = '', marks = '', scratch = ''] = ['app', 'marks', 'scratch'].map((name) =>
    join(root, name)
  )
  for (const folder of [app, marks, scratch]) mkdirSync(folder)
  const port = await reservePort()
  const ota = {
    ota: 1,
    name: 'app',
    start: ['node', 'server.cjs'],
    env: { APP_PORT: String(port), MARKS: marks },
    listen: [{ name: 'admin', default: `127.0.0.1:${port}` }],
    health: { probe: { http: 'admin:/' }, interval: 0.1 },
    state: { class: 'none' },
    ...keys
  }
  writeFileSync(join(app, 'ota.json'), JSON.stringify(ota))
  writeFileSync(join(app, 'server.cjs'), server)
  writeFileSync(join(app, 'local.txt'), '')
  writeFileSync(join(app, '.otaignore'), 'local.txt')
  // Every command keeps its compiled code in the cache folder.
  const folders = { HOME: scratch, TMPDIR: scratch, XDG_CACHE_HOME: root }
  const env = { PATH: process.env['PATH'], ...folders, FROM_SHELL: '5' }
  const args = [resolve('dist/bin/ota-publish.js'), 'try', app, ...flags]
  const child = spawn(process.execPath, args, { env })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text))
  const pidFile = join(marks, 'pid')
  const ended = once(child, 'close').then(([exit]) => {
    t.alike(readdirSync(scratch), [], 'no file is left')
    const pid = existsSync(pidFile) ? Number(readFileSync(pidFile, 'utf8')) : null
    t.absent(pid !== null && readStat(pid)?.isRunning, 'the app has ended')
    return { exit: exit as number, output, marks: readdirSync(marks) }
  })
  return { child, ended, output: () => output }
}

async function tryApp(t: TestContext, keys: object, ...flags: readonly string[]) {
  return await (
    await startTry(t, keys, ...flags)
  ).ended
}

const shell = (line: string) => ['sh', '-c', line]
const mark = (name: string) => shell(`touch $MARKS/${name}; sleep 600`)

test('a right folder passes, and only its main process and checks run', async (t) => {
  const read = {
    peers: { gauge: 'peer_count', bad: 'down' },
    sent: { counter: 'sent_total', bad: 'down', progress: true },
    given: { gauge: ['printenv', 'FROM_SHELL'] }
  }
  const keys = {
    metrics: { http: 'admin:/metrics', interval: 3_600, read },
    verify: {
      run: shell('test ! -e local.txt && test -z "$(ls $OTA_STATE_DIR)"'),
      peer: { address: ['echo', 'here'], run: shell('test $OTA_PEER = here') }
    },
    release: { run: mark('release') },
    processes: {
      worker: { start: mark('worker') },
      job: { start: mark('job'), schedule: '* * * * *' }
    }
  }
  const { exit, output, marks } = await tryApp(t, keys, '--env', 'FROM_SHELL')
  t.is(exit, 0, output)
  t.alike(marks, ['pid'])
  for (const line of [
    /^ok +probe +GET \/ answered 200$/m,
    /^ok +metric peers +7 \(bad: down\); set "progress": true if it must keep rising/m,
    /^ok +metric sent +0 per second \(bad: down, progress: true\)$/m,
    /^ok +metric given +5 \(without "bad"/m,
    /^ok +verify\.run +passed$/m,
    /^ok +verify\.peer\.run +passed/m,
    /^not run: the release command, process \w+, process \w+$/m
  ])
    t.ok(line.test(output), line.source)
})

test('sixteen commands are read without a warning, also if they print in colour', async (t) => {
  const gauge = shell(String.raw`sleep 0.2; printf '\033[33m42\033[39m\n'`)
  const read = Object.fromEntries(
    Array.from({ length: 16 }, (_, index) => [`m${index}`, { gauge }])
  )
  const { exit, output } = await tryApp(t, { metrics: { read } })
  t.alike([exit, output.match(/^ok +metric m\d+ +42 /gm)?.length], [0, 16], output)
  t.absent(output.includes('Warning'))
})

test('every mistake is named in one run, with its output', async (t) => {
  const read = { peers: { gauge: 'peers_count' }, height: { gauge: shell('echo high') } }
  const keys = {
    metrics: { http: 'admin:/metrics', read },
    verify: {
      run: shell(String.raw`printf '\033[2Jno such table'; exit 3`),
      peer: { address: ['echo', 'here'], run: shell('missing-tool') }
    }
  }
  const { exit, output } = await tryApp(t, keys, '--timeout', '1s')
  t.is(exit, 1, output)
  for (const lines of [
    /^FAIL +metric peers +the page has no series peers_count\n +\| the page has peer_count$/m,
    /^FAIL +metric height +its command printed something other than one number\n +\| high$/m,
    /^FAIL +verify\.run +exited with code 3\n +\| no such table$/m,
    /^FAIL +verify\.peer\.run +exited with code 127\n +\| .*missing-tool/m,
    /error: 4 mistakes/
  ])
    t.ok(lines.test(output), lines.source)
})

test('a counter may appear only when the test has made it rise', async (t) => {
  const metrics = { http: 'admin:/metrics', read: { jobs: { counter: 'jobs_total', bad: 'down' } } }
  const verify = { run: shell('touch $MARKS/job') }
  const { exit, output } = await tryApp(t, { metrics, verify }, '--timeout', '1s')
  t.ok(exit === 0 && /^ok +metric jobs +found/m.test(output), output)
})

test('an app that exits, fails its probe or finds its address taken is a mistake', async (t) => {
  const exits = await tryApp(t, { start: shell('echo no database; exit 4') })
  t.ok(/^FAIL +start +exited with code 4\n +\| no database$/m.test(exits.output), exits.output)
  const health = { probe: { http: 'admin:/missing' }, interval: 0.1 }
  const unwell = await tryApp(t, { health, startTimeout: 3 })
  t.ok(/^FAIL +probe +not healthy within/m.test(unwell.output), unwell.output)
  const address = `admin=tcp:127.0.0.1:${await listen(t, createServer())}`
  const taken = await tryApp(t, {}, '--listen', address)
  t.ok(/^FAIL +start +127\.0\.0\.1:\d+ is in use/m.test(taken.output), taken.output)
  t.alike([exits.exit, unwell.exit, taken.exit, taken.marks], [1, 1, 1, []])
})

test('an interrupt or a closed terminal leaves nothing behind', async (t) => {
  for (const [signal, code] of [
    ['SIGINT', 130],
    ['SIGHUP', 129]
  ] as const) {
    const { child, ended, output } = await startTry(t, { verify: { run: mark('verify') } })
    await until(() => output().includes('answered 200'))
    child.kill(signal)
    t.is((await ended).exit, code, signal)
  }
})
