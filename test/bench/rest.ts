/**
 * Measures a daemon and an unwatched dashboard at rest, for one minute each.
 *
 *   npm run bench -- rest [-- --bin DIR]
 *
 * A wake-up is a voluntary context switch of any thread. Needs Linux.
 */
import { readdirSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { MINUTE, SECOND } from '../../lib/core/base/units.ts'
import { realDisk } from '../../lib/host/system/disk.ts'
import { readFlags } from '../support/flags.ts'
import { table } from './delta/report.ts'
import { cpuTicks, familyOf, readIfPresent } from './release/processes.ts'
import { Workspace } from './release/workspace.ts'

const { values } = readFlags({
  options: {
    bin: { type: 'string', default: fileURLToPath(new URL('../../bin', import.meta.url)) }
  }
})

function wakeUps(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => readIfPresent(`/proc/${pid}/task/${thread}/status`))
    .reduce(
      (sum, status) => sum + Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(status)?.[1] ?? 0),
      0
    )
}

/** Waits until the work of the start has ended. */
async function measure(name: string, pid = 0): Promise<readonly string[]> {
  await sleep(45 * SECOND)
  const [switches, ticks] = [wakeUps(pid), cpuTicks(pid).own]
  await sleep(MINUTE)
  return [name, String(wakeUps(pid) - switches), ((cpuTicks(pid).own - ticks) / 100).toFixed(2)]
}

const folder = await mkdtemp(join(tmpdir(), 'upswell-bench-rest-'))
const work = new Workspace(folder, resolve(values.bin))
try {
  await work.init()
  await work.release()
  const node = work.startNode()
  await work.installed(node, '')
  const daemon = familyOf(node.pid ?? 0).find((pid) =>
    readIfPresent(`/proc/${pid}/cmdline`).includes('\0daemon\0')
  )
  const rows = [await measure('daemon', daemon)]
  // Its polls would wake the daemon.
  rows.push(await measure('dashboard', work.startDashboard().pid))
  process.stdout.write(`${table(['In a minute', 'wake-ups', 'CPU seconds'], rows)}\n`)
} finally {
  await work.close()
}
await realDisk().remove(folder)
