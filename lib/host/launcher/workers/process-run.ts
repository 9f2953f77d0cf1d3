/**
 * One run of a worker or scheduled job, on the host or in a container: its start, its stop and the
 * cleanup after it.
 */
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { logPrefix } from '../../../core/records/ota-json/process-names.ts'
import { signalNumber } from '../../container/signals.ts'
import { openOutputPipes } from '../../system/output-pipes.ts'
import { isContainerInit, readChildren, runningSince } from '../../system/proc.ts'
import { OutputTail, PrefixedLines, type KillListener } from '../logs.ts'
import { ErrorOutput, type OutputCounters } from '../measure/error-output.ts'
import type { Confinement } from '../process/confinement.ts'
import { openAppNetwork } from '../process/network.ts'
import { removePidFile, writePidFile } from '../process/pid-files.ts'
import { closeOutput, startProcess, type Started } from '../process/start.ts'
import { ProcessTree, stopGroup, stopOrphans, stopTree, withDeadline } from '../process/stop.ts'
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

/** What workers and scheduled jobs need from the launcher. */
export interface ProcessHost {
  readonly pids: string
  readonly confinement: Pick<Confinement, 'confine' | 'oom' | 'sweep'>
  readonly output: (bytes: Uint8Array, release: string) => void
  readonly incarnation: () => number
  readonly onKilled?: KillListener
}

export interface ProcessRunOptions {
  readonly order: ProcessOrder
  readonly instance: number
  /** Names its cgroup, container and PID file. No other running process has the same. */
  readonly key: string
  /** Receives the counts of its output. */
  readonly counts: OutputCounters
  /** Stops the process, or keeps it from starting. */
  readonly stop: AbortSignal
  readonly onStarted: (pid: number) => void
  /** Called repeatedly while a scheduled run has exited, and its background tasks go on. */
  readonly onBackground: (exit: ProcessExit, pids: readonly number[]) => void
}

const backgroundPollMs = 250
/** Under 0.22.0, the whole group got the signal once a wrapper such as npm had exited. */
const killedNote =
  'killed after stop.timeout; if it waits for its child processes to get the stop signal too, set its stop.target to "group"'
const notRun = { code: null, signal: null, errno: null, isOutOfMemory: false, output: '' }

/** Resolves once the process and all that it started are gone. */
export async function runProcess(
  host: ProcessHost,
  options: ProcessRunOptions
): Promise<ProcessExit> {
  const { order, instance, key, counts } = options
  const newLines = (): PrefixedLines =>
    new PrefixedLines(logPrefix(order.name, instance), (bytes) =>
      host.output(bytes, order.run.release)
    )
  try {
    const started = await start(host, options, newLines())
    if (started === null || typeof started === 'string') return { ...notRun, errno: started }
    const tail = new OutputTail()
    for (const stream of started.output) {
      const readers = [tail, new ErrorOutput(counts)]
      const lines = newLines()
      stream.on('data', (bytes: Buffer) => [lines, ...readers].forEach((one) => one.write(bytes)))
      stream.once('close', () => lines.flush())
    }
    const exit = await supervise(host, options, started, tail)
    await closeOutput(started)
    return { ...exit, output: tail.text }
  } catch (error) {
    if (errorCode(error) === null) throw error
    return { ...notRun, errno: errorCode(error) }
  } finally {
    await host.confinement.sweep(key)
    removePidFile(host.pids, key)
  }
}

/** Adds a line to the process's log. */
export function logNote(
  host: ProcessHost,
  { order, instance }: Pick<ProcessRunOptions, 'order' | 'instance'>,
  text: string
): void {
  host.output(
    Buffer.from(`${logPrefix(order.name, instance)}upswell: ${text}\n`),
    order.run.release
  )
}

/** Returns an errno if it cannot start, and null if it was stopped meanwhile. */
async function start(
  host: ProcessHost,
  { order, instance, key, stop }: ProcessRunOptions,
  notices: PrefixedLines
): Promise<Started | string | null> {
  const container = order.run.container && {
    ...order.run.container,
    outlivesCommand: order.runs === 'scheduled' ? ('always' as const) : ('unless-init' as const)
  }
  const run = { ...order.run, ...(container && { container }) }
  const confine = await host.confinement.confine(key, run)
  if (typeof confine === 'string') return confine
  const network = await openAppNetwork(run, (bytes) => notices.write(Buffer.from(bytes)))
  if (typeof network === 'string') return network
  const pipes = await openOutputPipes()
  if (stop.aborted) {
    pipes.close()
    network.close()
    return null
  }
  const started = startProcess({
    order: { ...run, env: { ...run.env, OTA_PROCESS_INSTANCE: String(instance) } },
    ports: {},
    incarnation: host.incarnation(),
    socket: () => undefined,
    pipes,
    output: () => undefined,
    confine: (argv, context) => confine(argv, context, network.enter)
  })
  network.attach(started.child)
  if (started.child.pid !== undefined) return started
  return await new Promise((resolve) => {
    started.child.once('error', (error) => {
      void closeOutput(started)
      resolve(errorCode(error) ?? 'unknown')
    })
  })
}

/** What a worker leaves behind when it exits by itself is killed, so that its successor can start. */
async function supervise(
  host: ProcessHost,
  { order, instance, key, stop, onStarted, onBackground }: ProcessRunOptions,
  started: Started,
  tail: OutputTail
): Promise<Omit<ProcessExit, 'output'>> {
  const { pids, confinement } = host
  const { signal, stopTarget: target = 'process' } = order.run
  const pid = started.child.pid as number
  const command = followCommand(started, order)
  writePidFile(pids, key, pid, { signal, target, graceMs: order.graceMs, tag: started.tag })
  onStarted(pid)
  await new Promise<void>((resolve) => {
    const end = (): void => {
      stop.removeEventListener('abort', end)
      resolve()
    }
    stop.addEventListener('abort', end)
    void command.exited.then(end)
    if (stop.aborted) end()
  })
  while (order.runs === 'scheduled' && !stop.aborted) {
    const orphans = command.orphans()
    if (orphans.length === 0) break
    // This also leaves time to read the command's last output.
    await sleep(backgroundPollMs)
    onBackground({ ...notRun, ...(await command.exited), output: tail.text }, orphans)
  }
  const wasStopped = stop.aborted
  // With no grace period, the release has asked for the kill.
  if (wasStopped && (await command.stop()) && order.graceMs > 0)
    host.onKilled?.({ release: order.run.release, process: order.name, graceMs: order.graceMs })
  const exit = await command.close()
  if (wasStopped && exit.signal === 'SIGKILL' && target === 'process' && !order.run.container)
    logNote(host, { order, instance }, killedNote)
  // After a stop, a SIGKILL is the launcher's own.
  const oom = await confinement.oom(key, wasStopped ? null : exit.signal)
  return { ...exit, errno: null, isOutOfMemory: !!oom, isStarved: oom === 'machine' }
}
