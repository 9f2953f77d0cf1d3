import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import createTestnet from '@hyperswarm/testnet'
import { runningPid } from '../../lib/host/launcher/process/pid-files.ts'
import { readFlags } from '../support/flags.ts'
import { removeTree } from '../support/remove-tree.ts'
import { waitFor } from '../support/wait.ts'

/**
 * Measures the CPU time of real daemons at rest after a release with plan `fast`, and with
 * `--rollout` during and after a second one.
 *
 *   npm run bench -- daemon [-- --nodes 60] [--seconds 60] [--rollout] [--bin DIR]
 *
 * The nodes find each other through a DHT on loopback. The release is data, so no app runs.
 * `--bin` measures the commands of another build.
 */
const { values: flags } = readFlags({
  options: {
    nodes: { type: 'string', default: '60' },
    seconds: { type: 'string', default: '60' },
    rollout: { type: 'boolean', default: false },
    bin: { type: 'string', default: 'dist/bin' }
  }
})
const homes = Array.from({ length: Number(flags.nodes) }, (_, slot) => `n${slot}`)
const bin = resolve(flags.bin)
const cwd = fs.mkdtempSync(join(tmpdir(), 'upswell-bench-'))
const children: ChildProcess[] = []
const ticksPerSecond = 100
/** Daemons that start at once. More would miss their start-up deadlines on two cores. */
const startBatch = 4
/**
 * Until this long after a download, its connections are open and V8 is shrinking the heap, which
 * costs more than everything else.
 */
const settleMs = 180_000
const testnet = await createTestnet(3)
const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join()
const network = ['--bootstrap', bootstrap, '--host', '127.0.0.1']

async function publish(command: string): Promise<void> {
  const script = `"$0" "$1" ${command} --home publisher --yes --passphrase-fd 3 3<passphrase`
  const args = ['-c', script, process.execPath, join(bin, 'ota-publish.js')]
  await promisify(execFile)('sh', args, { cwd })
}

async function release(label: string): Promise<void> {
  fs.writeFileSync(join(cwd, 'site', 'index.html'), label)
  await publish(`release site --plan fast --nodes ${homes.length} --label ${label} --alone`)
}

function start(program: string, name: string, args: readonly string[]): ChildProcess {
  const log = fs.openSync(join(cwd, `${name}.log`), 'a')
  const argv = [join(bin, `${program}.js`), ...args, '--home', name, ...network]
  const child = spawn(process.execPath, argv, { cwd, stdio: ['ignore', log, log] })
  fs.closeSync(log)
  children.push(child)
  return child
}

async function stop(child: ChildProcess): Promise<void> {
  if (child.kill()) await once(child, 'exit')
}

async function until(
  what: string,
  names: readonly string[],
  test: (home: string) => boolean
): Promise<void> {
  await waitFor(what, () => names.every(test), { timeoutMs: 1_200_000, everyMs: 250 })
}

function serves(home: string, label: string): boolean {
  const file = join(cwd, home, 'data', 'index.html')
  return fs.existsSync(file) && fs.readFileSync(file, 'utf8') === label
}

/** Whether the node has seen the whole fleet complete the last release that it installed. */
function hasCompleted(home: string): boolean {
  const log = fs.readFileSync(join(cwd, `${home}.log`), 'utf8')
  const id = [...log.matchAll(/"event":"report","release":"(\w+)"/g)].at(-1)?.[1]
  return log.includes(`"event":"completed","release":"${id}"`)
}

/** User and system time of all daemons. */
function cpuSeconds(): number {
  const ticks = homes.map((home) => {
    const pid = runningPid(join(cwd, home, 'run', 'pids'), 'daemon')
    if (pid === null) throw new Error(`the daemon of ${home} is not running`)
    const fields = fs.readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? []
    return Number(fields[11]) + Number(fields[12])
  })
  return ticks.reduce((sum, count) => sum + count) / ticksPerSecond
}

async function measure(phase: string, run: () => Promise<unknown>): Promise<void> {
  const [startMs, before] = [performance.now(), cpuSeconds()]
  await run()
  const seconds = (performance.now() - startMs) / 1_000
  const each = (cpuSeconds() - before) / homes.length
  const perMinute = ((each * 60) / seconds).toFixed(2)
  process.stdout.write(
    `${phase}: ${seconds.toFixed(0)} s, ${each.toFixed(2)} CPU s per daemon, ${perMinute} a minute\n`
  )
}

async function measureRollout(seeder: ChildProcess): Promise<void> {
  await stop(seeder)
  await release('2')
  await measure('rollout', async () => {
    start('ota-publish', 'publisher', ['seed'])
    await until('the rollout', homes, (home) => serves(home, '2') && hasCompleted(home))
  })
  await measure('next three minutes', () => sleep(settleMs))
  await measure('at rest again', () => sleep(Number(flags.seconds) * 1_000))
}

try {
  fs.writeFileSync(join(cwd, 'passphrase'), 'benchmark passphrase\n')
  fs.mkdirSync(join(cwd, 'site'))
  fs.writeFileSync(join(cwd, 'site', 'ota.json'), '{ "ota": 1, "name": "site" }')
  await publish(`init --name site --solo --memory 64MiB --slots ${homes.length}`)
  await release('1')
  const seeder = start('ota-publish', 'publisher', ['seed'])
  for (const [slot, home] of homes.entries()) {
    start('ota-node', home, ['run', '--invite', 'site.invite', '--slot', String(slot)])
    const earlier = homes.slice(0, Math.max(0, slot + 1 - startBatch))
    await until('the daemons', earlier, (name) => fs.existsSync(join(cwd, name, 'run', 'ctl.sock')))
  }
  await until('the first install', homes, (home) => serves(home, '1'))
  await measure('first three minutes', () => sleep(settleMs))
  await measure('at rest', () => sleep(Number(flags.seconds) * 1_000))
  if (flags.rollout) await measureRollout(seeder)
} finally {
  await Promise.all(children.map(stop))
  await testnet.destroy()
  removeTree(cwd)
}
