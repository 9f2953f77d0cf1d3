/** Follows a worker or scheduled job and what it starts, on the host or in a container. */
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { noop } from '../../../core/base/noop.ts'
import { signalNumber } from '../../container/signals.ts'
import { isContainerInit, readChildren, runningSince } from '../../system/proc.ts'
import { stopGroup, stopTree, withDeadline } from '../process-group.ts'
import { ProcessTree, stopOrphans } from '../process-tree.ts'
import type { Started } from '../start-process.ts'
import type { ProcessExit, ProcessOrder } from '../types.ts'

type Exit = Pick<ProcessExit, 'code' | 'signal'>

export interface RunningCommand {
  /** Resolves when the command itself has exited. */
  readonly exited: Promise<Exit>
  /** After its exit: the processes that it has left running, without their children. */
  readonly orphans: () => readonly number[]
  /**
   * Sends the stop signal, and waits for all of its processes, at most for the grace period. True if
   * that was not enough.
   */
  readonly stop: () => Promise<boolean>
  /** Kills what remains, and resolves with the final status. */
  readonly close: () => Promise<Exit>
}

/** For a container to exit once it may. The starter is killed after that. */
const containerExitMs = 5_000
const runtimePollMs = 20

export function followCommand(started: Started, order: ProcessOrder): RunningCommand {
  const { stream } = started
  const command = onHost(started, order)
  return stream === null ? command : inContainer({ ...started, stream }, order, command)
}

function onHost({ child, tag }: Started, { run, graceMs }: ProcessOrder): RunningCommand {
  const pid = child.pid as number
  const tree = new ProcessTree(pid, tag)
  const exited = new Promise<Exit>((resolve) => {
    child.once('exit', (code, signal) => resolve({ code, signal }))
  })
  const options = { signal: run.signal, graceMs, tag }
  return {
    exited,
    orphans: () => tree.roots(),
    async stop() {
      if (run.stopTarget === 'group' && tree.hasGroup) return await stopGroup(pid, options)
      return await stopTree(tree, options)
    },
    async close() {
      await stopTree(tree, { ...options, graceMs: 0 })
      return await exited
    }
  }
}

/**
 * The container's first process writes the command's exit code to the stream, and keeps the container
 * alive until the stream ends. An image without a shell cannot, and ends with its command.
 */
function inContainer(
  { child, stream }: Started & { readonly stream: Socket },
  { run, graceMs }: ProcessOrder,
  starter: RunningCommand
): RunningCommand {
  let hasReported = false
  const reported = new Promise<Exit>((resolve) => {
    stream.on('error', noop).once('data', (bytes: Buffer) => {
      hasReported = true
      resolve({ code: Number.parseInt(bytes.toString(), 10), signal: null })
    })
  })
  const isStarterRunning = (): boolean => child.exitCode === null && child.signalCode === null
  const firstProcess = (): number | undefined =>
    isStarterRunning() ? runningChildren(child.pid as number).find(isContainerInit) : undefined
  const exited = Promise.race([reported, starter.exited]).then(async (exit) => {
    // A short command can end before the runtime has left the first process to the starter.
    while (isStarterRunning() && firstProcess() === undefined) await sleep(runtimePollMs)
    return exit
  })
  const orphans = (): readonly number[] => {
    const first = firstProcess()
    return first === undefined ? [] : runningChildren(first)
  }
  const signal = signalNumber(run.container?.stopSignal ?? run.signal)
  return {
    exited,
    orphans,
    async stop() {
      let isLate = true
      await withDeadline(graceMs, async (until) => {
        if (!hasReported) child.kill(run.signal)
        await exited
        await stopOrphans(orphans, { signal, group: firstProcess() ?? 0, until })
        isLate = until.aborted
      })
      return isLate
    },
    async close() {
      stream.destroy()
      if (hasReported) await withDeadline(containerExitMs, async () => await starter.exited)
      return await starter.close()
    }
  }
}

function runningChildren(pid: number): readonly number[] {
  const listed = readChildren(pid)
  const running = listed.filter((child) => runningSince(child) !== null)
  // A child that has exited since the listing may have left one of its own.
  const isOutdated =
    running.length === 0 && readChildren(pid).some((child) => !listed.includes(child))
  return isOutdated ? runningChildren(pid) : running
}
