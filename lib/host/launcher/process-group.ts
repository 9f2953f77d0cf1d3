import { setTimeout as sleep } from 'node:timers/promises'
import { findTagged, isRunningWithTag, signalEach } from '../system/process-tag.ts'
import { listPids, readStat } from '../system/proc.ts'
import { removePidFile, listPidFiles, type StopOptions } from './pid-files.ts'
import { ProcessTree } from './process-tree.ts'
import { signalGroup } from '../system/signal-group.ts'

const pollMs = 10
/** A process in uninterruptible I/O can outlast SIGKILL. */
const killWaitMs = 2_000
/** For the children of a worker that has run out of time, once they too have the signal. */
const childrenGraceMs = 10_000

/**
 * Stops the processes that an earlier launcher left running. `graceMs` applies to a process for
 * which that launcher recorded no grace period.
 */
export async function endStrays(folder: string, graceMs: number): Promise<readonly number[]> {
  const pidFiles = listPidFiles(folder)
  await Promise.all(
    pidFiles.map(async ({ name, pid, stop }) => {
      if (pid !== null) await stopCommand(pid, stop ?? { signal: 'SIGTERM', graceMs })
      else await stopDescendants(stop?.tag, stop?.graceMs ?? 0)
      removePidFile(folder, name)
    })
  )
  return pidFiles.flatMap(({ pid }) => pid ?? [])
}

/** Stops a command that leads a process group, and all that it has started. */
export async function stopCommand(pid: number, options: StopOptions): Promise<void> {
  if (options.target === 'process') await stopTree(new ProcessTree(pid, options.tag), options)
  else await stopGroup(pid, options)
}

/**
 * Signals only the program at first, since its children may be doing the job that it is about to
 * finish. They get the signal after the grace period, and then all that remains is killed.
 */
export async function stopTree(
  tree: ProcessTree,
  { signal, graceMs, tag }: StopOptions
): Promise<void> {
  if (graceMs > 0) {
    await withDeadline(graceMs, async (until) => await tree.stop(signal, until))
    const extraMs = Math.min(graceMs, childrenGraceMs)
    await withDeadline(extraMs, async (until) => await tree.stopChildren(signal, until))
  }
  if (tree.hasGroup) await stopGroup(tree.pid, { signal: 'SIGKILL', graceMs: 0 })
  await stopDescendants(tag, 0)
}

/** Waits for `work`, but at most for `timeMs`. Its signal is then aborted. */
export async function withDeadline(
  timeMs: number,
  work: (until: AbortSignal) => Promise<unknown>
): Promise<void> {
  const over = new AbortController()
  try {
    await Promise.race([work(over.signal), sleep(timeMs, undefined, { signal: over.signal })])
  } finally {
    over.abort()
  }
}

/**
 * Signals a process group and waits for all its members, since a wrapper script exits before the
 * server it started. Then stops the processes that left the group. Kills those that remain after
 * the grace period.
 */
export async function stopGroup(
  group: number,
  { signal, graceMs, tag }: StopOptions
): Promise<void> {
  const deadline = performance.now() + graceMs
  if (signalGroup(group, signal)) {
    // A stopped process cannot handle the signal.
    signalGroup(group, 'SIGCONT')
    await waitUntilEmpty(group, graceMs)
    if (signalGroup(group, 'SIGKILL')) await waitUntilEmpty(group, killWaitMs)
  }
  await stopDescendants(tag, deadline - performance.now())
}

/** Stops every process that has an app's tag: with SIGTERM if there is time, then with SIGKILL. */
export async function stopDescendants(tag: number | undefined, graceMs: number): Promise<void> {
  if (tag === undefined) return
  const termDeadline = performance.now() + Math.max(0, graceMs)
  let pids = findTagged(tag)
  if (graceMs > 0) signalEach(pids, 'SIGTERM')
  while (pids.length > 0 && performance.now() < termDeadline + killWaitMs) {
    const isLate = performance.now() >= termDeadline
    if (isLate) signalEach(pids, 'SIGKILL')
    await sleep(pollMs)
    // They may have forked, but a scan reads every process of the host.
    if (isLate || !pids.some((pid) => isRunningWithTag(pid, tag))) pids = findTagged(tag)
  }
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
    await sleep(pollMs)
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
