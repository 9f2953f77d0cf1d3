import { listPids, readStat } from '../system/proc.ts'
import { removePidFile, listPidFiles, type StopOptions } from './pid-files.ts'
import { signalGroup } from '../system/signal-group.ts'

const pollMs = 10
/** A process in uninterruptible I/O can outlast SIGKILL. */
const killWaitMs = 2_000

/** Stops what an earlier launcher left running; `graceMs` applies where it recorded none. */
export async function endStrays(folder: string, graceMs: number): Promise<readonly number[]> {
  const pidFiles = listPidFiles(folder)
  await Promise.all(
    pidFiles.map(async ({ name, pid, stop }) => {
      if (pid !== null) await stopGroup(pid, stop ?? { signal: 'SIGTERM', graceMs })
      removePidFile(folder, name)
    })
  )
  return pidFiles.flatMap(({ pid }) => pid ?? [])
}

/**
 * Signals a process group and waits for all its members, since a wrapper script exits before the
 * server it started. Kills those that remain after the grace period.
 */
export async function stopGroup(group: number, { signal, graceMs }: StopOptions): Promise<void> {
  if (!signalGroup(group, signal)) return
  // A stopped process cannot handle the signal.
  signalGroup(group, 'SIGCONT')
  await waitUntilEmpty(group, graceMs)
  if (signalGroup(group, 'SIGKILL')) await waitUntilEmpty(group, killWaitMs)
}

async function waitUntilEmpty(group: number, timeoutMs: number): Promise<void> {
  const deadline = performance.now() + timeoutMs
  let member: number | undefined = group
  while (performance.now() < deadline && signalGroup(group, 0)) {
    // Zombies accept signals too, and a container without an init never reaps them.
    if (process.platform === 'linux' && !isRunningIn(group, member)) {
      // A scan misses a member that forks and exits during it, so an empty one is repeated.
      member = findMember(group) ?? findMember(group)
      if (member === undefined) return
    }
    await new Promise((resolve) => {
      setTimeout(resolve, pollMs)
    })
  }
}

function findMember(group: number): number | undefined {
  const pids = listPids()
  // If none can be listed, for example for lack of descriptors, keep waiting.
  return pids.length === 0 ? group : pids.find((pid) => isRunningIn(group, pid))
}

function isRunningIn(group: number, pid: number): boolean {
  const stat = readStat(pid)
  return stat?.group === group && stat.isRunning
}
