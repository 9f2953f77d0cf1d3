import { execFile, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { setTimeout as sleep } from 'node:timers/promises'
import { runningPid } from '../../lib/host/launcher/process/pid-files.ts'
import { readFlags } from '../support/flags.ts'
import { LauncherRig } from '../support/host/launcher-rig.ts'
import { table } from './delta/report.ts'
import { quantile, sendRequest } from './handover/load.ts'
import { reservePort } from '../support/ports.ts'

/**
 * Compares both proxies, with measurement on, to nginx in front of the same small Node app.
 *
 *   npm run bench -- proxy [-- --rounds 5] [--seconds 4] [--connections 32] [--bytes 5]
 *
 * Needs wrk and nginx. The proxies take turns, and each figure is the median of the rounds. Fails
 * if a request fails or is not counted.
 */
const options = {
  rounds: { type: 'string', default: '5' },
  seconds: { type: 'string', default: '4' },
  connections: { type: 'string', default: '32' },
  bytes: { type: 'string', default: '5' }
} as const
const { values: flags } = readFlags({ options })

interface Subject {
  readonly name: string
  readonly port: number
  readonly pid: number
  readonly rig?: LauncherRig
  readonly rounds: Round[]
}

interface Round {
  readonly requests: number
  readonly perSecond: number
  readonly cpuMicros: number
}

const app = `const body = 'x'.repeat(${Number(flags.bytes)})
  require('http').createServer((_, r) => r.end(body)).listen(process.argv.at(-1), '127.0.0.1')`
const cleanups: (() => Promise<unknown>)[] = []

async function startProxy(folder: string, proxy: 'bytes' | 'hold'): Promise<Subject> {
  const release = '1'.repeat(52)
  const rig = await LauncherRig.open(await mkdtemp(join(folder, proxy)))
  cleanups.push(async () => await rig.close())
  const start = ['node', 'server.js', '${PORT}']
  await rig.install(release, 'good', { start, handover: { proxy }, health: { interval: 2 } })
  await writeFile(join(rig.home.tree(release), 'server.js'), app)
  await rig.serve('a', release)
  const pid = proxy === 'hold' ? runningPid(join(rig.home.run, 'pids'), 'p') : rig.launcher.pid
  return { name: proxy, port: await rig.port(), pid: pid!, rig, rounds: [] }
}

async function startServer(port: number, program: string, args: string[]): Promise<number> {
  // In a session of its own, like the launcher's children: Linux can share CPU time by session.
  const child = spawn(program, args, { stdio: 'inherit', detached: true })
  cleanups.push(async () => child.kill() && (await once(child, 'exit')))
  process.once('exit', () => child.kill())
  while ((await sendRequest(port)) !== null) {
    if (child.exitCode !== null) throw new Error(`${program} did not start`)
    await sleep(50)
  }
  return child.pid!
}

async function startNginx(folder: string): Promise<Subject> {
  const appPort = await reservePort()
  await startServer(appPort, process.execPath, ['-e', app, String(appPort)])
  const port = await reservePort()
  const places = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  const config = `daemon off; master_process off; pid ${folder}/nginx.pid;
    events { worker_connections 4096; }
    http {
      access_log off; ${places.map((name) => `${name}_temp_path ${folder}/${name};`).join(' ')}
      upstream app { server 127.0.0.1:${appPort}; keepalive ${2 * Number(flags.connections)}; }
      server {
        listen 127.0.0.1:${port};
        location / { proxy_pass http://app; proxy_http_version 1.1; proxy_set_header Connection ""; }
      }
    }`
  const file = join(folder, 'nginx.conf')
  await writeFile(file, config)
  const pid = await startServer(port, 'nginx', ['-e', 'stderr', '-c', file])
  return { name: 'nginx', port, pid, rounds: [] }
}

function cpuMicros(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10_000
}

async function runRound({ name, port, pid }: Subject): Promise<Round> {
  const before = cpuMicros(pid)
  const args = ['-t1', `-c${flags.connections}`, `-d${flags.seconds}s`, '--timeout', '30s']
  const { stdout } = await promisify(execFile)('wrk', [...args, `http://127.0.0.1:${port}/`])
  if (/Socket errors|Non-2xx/.test(stdout)) throw new Error(`${name} failed requests:\n${stdout}`)
  const requests = Number(/(\d+) requests in/.exec(stdout)?.[1])
  const perSecond = Number(/Requests\/sec:\s+(\S+)/.exec(stdout)?.[1])
  return { requests, perSecond, cpuMicros: (cpuMicros(pid) - before) / requests }
}

async function checkCounts({ name, rig, rounds }: Subject): Promise<void> {
  if (rig === undefined) return
  const sent = rounds.reduce((sum, round) => sum + round.requests, 0)
  const { requests = 0, resets = 0 } = (await rig.view()).requests?.a.http ?? {}
  if (requests >= sent && resets === 0) return
  throw new Error(`${name} counted ${requests} of ${sent} requests and ${resets} resets`)
}

/** The first round is the warm-up. */
function median({ rounds }: Subject, key: keyof Round): number {
  return quantile(
    rounds.slice(1).map((round) => round[key]),
    0.5
  )
}

for (const program of ['wrk', 'nginx']) {
  if (spawnSync(program, ['-v']).error !== undefined) throw new Error(`install ${program} first`)
}
process.once('SIGINT', () => process.exit(130))
const root = await mkdtemp(join(tmpdir(), 'proxy-'))
try {
  const nginx = await startNginx(root)
  const subjects = [await startProxy(root, 'bytes'), await startProxy(root, 'hold'), nginx]
  for (let round = 0; round <= Number(flags.rounds); round++) {
    for (const subject of subjects) subject.rounds.push(await runRound(subject))
  }
  for (const subject of subjects) await checkCounts(subject)
  const rows = subjects.map((subject) => [
    subject.name,
    median(subject, 'perSecond').toFixed(0),
    (median(subject, 'perSecond') / median(nginx, 'perSecond')).toFixed(2),
    median(subject, 'cpuMicros').toFixed(1)
  ])
  const head = ['proxy', 'requests/s', 'ratio to nginx', 'proxy CPU µs/request']
  process.stdout.write(`${table(head, rows)}\n`)
} finally {
  for (const cleanup of cleanups.toReversed()) await cleanup()
  await rm(root, { recursive: true, force: true })
}
