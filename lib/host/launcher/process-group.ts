import { setTimeout as sleep } from 'node:timers/promises'
import { findTagged, isRunningWithTag, signalEach } from '../system/process-tag.ts'
import { listPids, readStat } from '../system/proc.ts'
import { removePidFile, listPidFiles, type StopOptions } from './pid-files.ts'
import type { KillListener } from './kill-log.ts'
import { ProcessTree } from './process-tree.ts'
import { signalGroup } from '../system/deliver-signal.ts'

const pollMs = 10
/** A process in uninterruptible I/O can outlast SIGKILL. */
const killWaitMs = 2_000
/** For the children of a worker that has run out of time, once they too have the signal. */
const childrenGraceMs = 10_000

/**
 * Stops the processes that an earlier launcher left running. `graceMs` applies to a process for
 * which that launcher recorded no grace period.
 */
export async function endStrays(
  folder: string,
  graceMs: number,
  onKilled?: KillListener
): Promise<readonly number[]> {
  const pidFiles = listPidFiles(folder)
  await Promise.all(
    pidFiles.map(async ({ name, pid, stop }) => {
      const wasKilled = await (pid === null
        ? stopDescendants(stop?.tag, stop?.graceMs ?? 0)
        : stopCommand(pid, stop ?? { signal: 'SIGTERM', graceMs }))
      if (wasKilled && stop !== null && (name === 'a' || name === 'b'))
        onKilled?.({ release: null, process: null, graceMs: stop.graceMs })
      removePidFile(folder, name)
    })
  )
  return pidFiles.flatMap(({ pid }) => pid ?? [])
}

/**
 * Stops a command that leads a process group, and all that it has started. Like the other functions
 * that stop processes, it returns true if one of them had to be killed.
 */
export async function stopCommand(pid: number, options: StopOptions): Promise<boolean> {
  if (options.target !== 'process') return await stopGroup(pid, options)
  return await stopTree(new ProcessTree(pid, options.tag), options)
}

/**
 * Signals only the program at first, since its children may be doing the job that it is about to
 * finish. They get the signal after the grace period, and then all that remains is killed.
 */
export async function stopTree(
  tree: ProcessTree,
  { signal, graceMs, tag }: StopOptions
): Promise<boolean> {
  if (graceMs > 0) {
    await withDeadline(graceMs, async (until) => await tree.stop(signal, until))
    const extraMs = Math.min(graceMs, childrenGraceMs)
    await withDeadline(extraMs, async (until) => await tree.stopChildren(signal, until))
  }
  const remains = graceMs > 0 && tree.roots().length > 0
  if (tree.hasGroup) await stopGroup(tree.pid, { signal: 'SIGKILL', graceMs: 0 })
  return (await stopDescendants(tag, 0)) || remains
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
): Promise<boolean> {
  const deadline = performance.now() + graceMs
  let remains = false
  if (signalGroup(group, signal)) {
    // A stopped process cannot handle the signal.
    signalGroup(group, 'SIGCONT')
    remains = !(await waitUntilEmpty(group, graceMs))
    if (signalGroup(group, 'SIGKILL')) await waitUntilEmpty(group, killWaitMs)
  }
  return (await stopDescendants(tag, deadline - performance.now())) || remains
}

/** Stops every process that has an app's tag: with SIGTERM if there is time, then with SIGKILL. */
export async function stopDescendants(tag: number | undefined, graceMs: number): Promise<boolean> {
  if (tag === undefined) return false
  let wasKilled = false
  const termDeadline = performance.now() + Math.max(0, graceMs)
  let pids = findTagged(tag)
  if (graceMs > 0) signalEach(pids, 'SIGTERM')
  while (pids.length > 0 && performance.now() < termDeadline + killWaitMs) {
    const isLate = performance.now() >= termDeadline
    if (isLate && signalEach(pids, 'SIGKILL')) wasKilled = true
    await sleep(pollMs)
    // They may have forked, but a scan reads every process of the host.
    if (isLate || !pids.some((pid) => isRunningWithTag(pid, tag))) pids = findTagged(tag)
  }
  return wasKilled
}

/** False if the time ran out. */
async function waitUntilEmpty(group: number, timeoutMs: number): Promise<boolean> {
  const deadline = performance.now() + timeoutMs
  let member: number | undefined = group
  while (signalGroup(group, 0)) {
    // Zombies accept signals too, and a container without an init never reaps them.
    if (process.platform === 'linux' && !isRunningIn(group, member)) {
      // A scan misses a member that forks and exits during it, so an empty one is repeated.
      member = findMember(group) ?? findMember(group)
      if (member === undefined) return true
    }
    if (performance.now() >= deadline) return false
    await sleep(pollMs)
  }
  return true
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
