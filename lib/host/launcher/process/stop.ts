/** Stops an app process with everything that it has started, and kills what outlasts the grace period. */
import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { deliver, deliverToEach, signalGroup } from '../../system/deliver-signal.ts'
import { listPids, readChildren, readStat, runningSince } from '../../system/proc.ts'
import { findTagged, isRunningWithTag, signalEach } from '../../system/process-tag.ts'
import { actsOn, catches, scriptHasKill } from '../../system/signal-role.ts'
import type { KillListener } from '../logs.ts'
import { listPidFiles, removePidFile, type StopOptions } from './pid-files.ts'

/** How often a stopping process tree is searched. A search reads every process of the host. */
const searchMs = 20
const { SIGTERM } = constants.signals
const hasProc = process.platform === 'linux'

/** A command that leads a process group, and everything that it has started. */
export class ProcessTree {
  readonly pid: number
  readonly #tag: number | undefined
  #isGroupGone = false
  /** The result of the last search, with each start time. */
  #known = new Map<number, string | null>()

  constructor(pid: number, tag: number | undefined) {
    this.pid = pid
    this.#tag = tag
  }

  /** False for good once the group was empty, since another process can then get its number. */
  get hasGroup(): boolean {
    this.#isGroupGone ||= !signalGroup(this.pid, 0)
    return !this.#isGroupGone
  }

  /** Its running processes, without their children. Without `/proc`, the group stands for all. */
  roots(): readonly number[] {
    const { hasGroup } = this
    if (!hasProc) return hasGroup ? [this.pid] : []
    const known = [...this.#known]
    // A search reads every process of the host.
    if (known.length === 0 || known.some(([pid, since]) => !since || runningSince(pid) !== since)) {
      const found = this.#search(hasGroup)
      // A search misses a process that forks and exits during it, so an empty one is repeated.
      const roots = found.length > 0 ? found : this.#search(hasGroup)
      this.#known = new Map(roots.map((pid) => [pid, runningSince(pid)]))
    }
    return [...this.#known.keys()]
  }

  /** Signals the command's program, and then what that leaves behind. Resolves once all have exited. */
  async stop(signal: NodeJS.Signals, until: AbortSignal): Promise<void> {
    if (!hasProc) return await this.#stopWithoutProc(signal, until)
    const number = constants.signals[signal]
    if (this.hasGroup) await deliver(this.pid, number, { until })
    await stopOrphans(() => this.roots(), { signal: number, group: this.pid, until })
  }

  /**
   * For a worker that has run out of time: signals its children that handle the signal, such as a task
   * that saves a checkpoint, and waits for them. The worker is suspended first, or it would record
   * their jobs as failed, which its queue would then not deliver again.
   */
  async stopChildren(signal: NodeJS.Signals, until: AbortSignal): Promise<void> {
    if (!hasProc || !this.hasGroup) return
    const number = constants.signals[signal]
    const isMember = (pid: number): boolean => readStat(pid)?.group === this.pid
    /** The last process of each branch that handles the signal. */
    const handlersBelow = (pid: number): readonly number[] =>
      readChildren(pid).flatMap((child) => {
        const below = handlersBelow(child)
        return below.length === 0 && isMember(child) && actsOn(child, number) ? child : below
      })
    // A script with a `kill` has passed the signal on already.
    const workers = listPids().filter(
      (pid) => isMember(pid) && actsOn(pid, number) && scriptHasKill(pid) !== true
    )
    const children = [...new Set(workers.flatMap(handlersBelow))]
    signalEach(
      workers.filter((pid) => !children.includes(pid)),
      'SIGSTOP'
    )
    signalEach(children, signal)
    while (!until.aborted && children.some((pid) => runningSince(pid) !== null))
      await sleep(searchMs)
  }

  async #stopWithoutProc(signal: NodeJS.Signals, until: AbortSignal): Promise<void> {
    if (this.hasGroup) signalEach([this.pid], signal)
    while (!until.aborted && this.hasGroup && signalEach([this.pid], 0)) await sleep(searchMs)
    if (this.hasGroup) signalGroup(this.pid, signal)
    while (!until.aborted && this.hasGroup) await sleep(searchMs)
  }

  #search(hasGroup: boolean): readonly number[] {
    const members = listPids().filter((pid) => {
      const stat = hasGroup ? readStat(pid) : null
      if (stat?.group === this.pid) return stat.isRunning
      return this.#tag !== undefined && isRunningWithTag(pid, this.#tag)
    })
    const children = new Set(members.flatMap(readChildren))
    return members.filter((pid) => !children.has(pid))
  }
}

interface OrphanOptions {
  readonly signal: number
  /** The command's process group. */
  readonly group: number
  readonly until: AbortSignal
}

/**
 * Stops what a command has left running. A process in its group may be the worker of a wrapper that
 * has exited, so it gets the stop signal. A detached process knows only SIGTERM.
 */
export async function stopOrphans(
  list: () => readonly number[],
  { signal, group, until }: OrphanOptions
): Promise<void> {
  const options = { until, passesTraps: true }
  // A shell starts its background tasks with SIGINT and SIGQUIT ignored.
  const isCaught = (pid: number): boolean =>
    catches(pid, signal) || readChildren(pid).some(isCaught)
  for (let pids = list(); pids.length > 0 && !until.aborted; pids = list()) {
    const members = pids.filter((pid) => readStat(pid)?.group === group)
    const detached = pids.filter((pid) => !members.includes(pid))
    await Promise.all([
      deliverToEach(members, members.some(isCaught) ? signal : SIGTERM, options),
      deliverToEach(detached, SIGTERM, options),
      sleep(searchMs)
    ])
  }
}

/** How often a signalled process is checked for its exit. */
const pollMs = 10
/** The launcher goes on this long after SIGKILL, which a process in uninterruptible I/O can outlast. */
const killWaitMs = 2_000
/** When a worker outlasts its grace period, its children get the signal and this long to exit. */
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
