import { constants } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { deliver, deliverToEach, signalGroup } from '../system/deliver-signal.ts'
import { listPids, readChildren, readStat, runningSince } from '../system/proc.ts'
import { isRunningWithTag, signalEach } from '../system/process-tag.ts'
import { actsOn, catches, scriptHasKill } from '../system/signal-role.ts'

const pollMs = 20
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
    while (!until.aborted && children.some((pid) => runningSince(pid) !== null)) await sleep(pollMs)
  }

  async #stopWithoutProc(signal: NodeJS.Signals, until: AbortSignal): Promise<void> {
    if (this.hasGroup) signalEach([this.pid], signal)
    while (!until.aborted && this.hasGroup && signalEach([this.pid], 0)) await sleep(pollMs)
    if (this.hasGroup) signalGroup(this.pid, signal)
    while (!until.aborted && this.hasGroup) await sleep(pollMs)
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
      sleep(pollMs)
    ])
  }
}
