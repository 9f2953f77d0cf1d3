// `limits.memory` without a cgroup, on Node versions that reserve address space and those that do not.
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { promisify } from 'node:util'
import test from 'brittle'
import { MIB } from '../../../../lib/core/base/units.ts'
import { MemoryMonitor } from '../../../../lib/host/deploy/supervisor/memory-monitor.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { parseCodeRange } from '../../../../lib/host/system/code-range.ts'
import { otherNodes } from '../../../support/paths.ts'

const limit = 192 * MIB
const nodes = [process.execPath, ...otherNodes]

test('only large anonymous executable mappings are a code range', (t) => {
  const maps = [
    '7f460c000000-7f462c000000 rwxp 00000000 00:00 0 ',
    '7f4800000000-7f4820000000 rw-p 00000000 00:00 0 ',
    '7f4900000000-7f4920000000 rwxp 00000000 fe:01 4711 /usr/lib/large.so'
  ]
  t.is(parseCodeRange(maps.join('\n')), 512 * MIB)
  t.is(parseCodeRange('7f4700000000-7f4700040000 rwxp 00000000 00:00 0 '), 0)
})

test('a Node app starts under a small limit, and cannot exceed it', async (t) => {
  const drop = import.meta.resolve('../../../../lib/host/sandbox/privileges/drop.js')
  const app = `
    Buffer.alloc(${limit / 4})
    try { Buffer.alloc(${limit}) } catch { console.log('refused') }`
  const launcher = `
    import { execFileSync } from 'node:child_process'
    import { detectConfinement, dropPrivileges } from '${drop}'
    const limits = { memory: ${limit}, pids: null, nofile: null }
    const support = await detectConfinement({ readOnly: true })
    const command = [process.execPath, '-e', ${JSON.stringify(app)}]
    const [program, ...args] = dropPrivileges(command, { user: null, limits }, support).argv
    execFileSync(program, args, { stdio: 'inherit' })`
  for (const node of nodes) {
    const { stdout } = await promisify(execFile)(node, ['--input-type=module', '-e', launcher])
    t.is(stdout, 'refused\n', node)
  }
})

/** Starts a process that holds `bytes`, and monitors it. The first poll is synchronous. */
async function monitorApp(
  node: string,
  rlimit: number | 'unlimited',
  bytes: number,
  cgroup = '/system.slice/app.service'
) {
  const script = `globalThis.held = Buffer.alloc(${bytes}); console.log(); process.stdin.resume()`
  const child = spawn('prlimit', [`--data=${rlimit}`, node, '-e', script])
  const exited = once(child, 'exit')
  await once(child.stdout, 'data')
  const monitor = new MemoryMonitor(
    realClock(),
    { pid: child.pid!, limit, intervalMs: 1_000 },
    () => cgroup
  )
  monitor.stop()
  child.stdin.on('error', () => undefined).end()
  await exited
  return { isFull: monitor.isFull, signal: child.signalCode }
}

test('the monitor kills for data above the limit, but not for a code range', async (t) => {
  const rlimit = 2_048 * MIB
  for (const node of nodes) {
    t.alike(await monitorApp(node, rlimit, 0), { isFull: false, signal: null }, node)
    t.alike(await monitorApp(node, rlimit, limit), { isFull: true, signal: 'SIGKILL' }, node)
  }
})

test('the monitor ignores a process without an rlimit, or in a cgroup with an inherited one', async (t) => {
  const ignored = { isFull: false, signal: null }
  t.alike(await monitorApp(process.execPath, 'unlimited', limit), ignored)
  const cgroup = '/system.slice/app.service/slot-a'
  t.alike(await monitorApp(process.execPath, 2_048 * MIB, limit, cgroup), ignored)
})
