/** Starts one worker or scheduled job, and cleans up after it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorCode } from '../../../core/base/errors.ts'
import { logPrefix } from '../../../core/records/ota-json/process-names.ts'
import { openOutputPipes } from '../../system/output-pipes.ts'
import { openAppNetwork } from '../app-network.ts'
import type { Confinement } from '../confinement.ts'
import type { KillListener } from '../kill-log.ts'
import { ErrorOutput, type OutputCounters } from '../measure/error-output.ts'
import { OutputTail, PrefixedLines } from '../output-log.ts'
import { removePidFile, writePidFile } from '../pid-files.ts'
import { closeOutput, startProcess, type Started } from '../start-process.ts'
import type { ProcessExit, ProcessOrder } from '../types.ts'
import { followCommand } from './running-command.ts'

/** What workers and scheduled jobs need from the launcher. */
export interface ProcessHost {
  readonly pids: string
  readonly confinement: Pick<Confinement, 'confine' | 'oom' | 'sweep'>
  readonly output: (bytes: Uint8Array, release: string) => void
  readonly incarnation: () => number
  readonly onKilled?: KillListener
}

export interface RunOptions {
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
export async function runProcess(host: ProcessHost, options: RunOptions): Promise<ProcessExit> {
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
  { order, instance }: Pick<RunOptions, 'order' | 'instance'>,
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
  { order, instance, key, stop }: RunOptions,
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
  { order, instance, key, stop, onStarted, onBackground }: RunOptions,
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
