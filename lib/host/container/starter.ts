/**
 * Usage: `starter.js JOB COMMAND...`, as `containerCommand` builds it. Starts a container and stands
 * in for it: it passes signals on, and exits as the container does. The caller then removes the
 * container, which it must do after a SIGKILL anyway.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  readFileSync,
  statfsSync,
  writeSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { MIB, MINUTE, SECOND } from '../../core/base/units.ts'
import { ignoreDebugSignal } from '../system/debug-signal.ts'
import { waitForLock } from '../system/file-lock.ts'
import { readChildren } from '../system/proc.ts'
import { bestEffort, errnoOf } from '../system/system-errors.ts'
import { createBundle, refreshEras } from './bundle.ts'
import { limitsWarning } from './cgroups.ts'
import { appVariables, helperEnv, runHelper } from './helper.ts'
import { bundleFolder, containerId, layersFolder, runtimeFolder, type ContainerJob } from './job.ts'
import { lockPath, removeLocked } from './remove.ts'
import { runtimeArgv } from './runtime.ts'
import { signalContainer, signalNumber } from './signals.ts'
import { relayStreams, type StreamRelay } from './stream-relay.ts'
import { adoptOrphans, mountTmpfs, tryWait, type ExitStatus } from './syscalls.ts'

/** Room for the metadata layer of a large image, which is built again after each boot. */
const needed = { bytes: 64 * MIB, inodes: 10_000 }

/**
 * If the home is full or read-only, covers the folder of the layers with a tmpfs, and returns true.
 * Call it in a mount namespace that ends with the container.
 */
function keepLayersInMemory(home: string): boolean {
  const folder = dirname(layersFolder(home))
  if (!existsSync(folder) || (isWritable(folder) && hasRoom(folder))) return false
  mountTmpfs(folder)
  return true
}

function isWritable(folder: string): boolean {
  try {
    accessSync(folder, constants.W_OK)
    return true
  } catch (error) {
    if (errnoOf(error) !== 'EROFS') throw error
    return false
  }
}

/** Root may use the reserved blocks. A file system without a limit reports a total of zero. */
function hasRoom(folder: string): boolean {
  const { bsize, blocks, bfree, files, ffree } = statfsSync(folder)
  return (blocks === 0 || bfree * bsize >= needed.bytes) && (files === 0 || ffree >= needed.inodes)
}

const forwarded = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const
/** The signals that end this process without a core dump. */
const mirrored = ['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP'] as const

const pidPollMs = 20

const inMemoryWarning =
  'the home is full or read-only, so the container keeps what it writes outside its volumes in memory until it is restarted'

ignoreDebugSignal()
await runHelper('cannot start the container: ', async () => {
  const [text = '', ...argv] = process.argv.slice(2)
  // Only root can start this program, and the launcher has validated the job.
  const job = JSON.parse(text) as ContainerJob
  process.umask(0o022)
  mkdirSync(runtimeFolder(job.home), { recursive: true, mode: 0o700 })
  await waitForLock(lockPath(job), MINUTE)
  if (keepLayersInMemory(job.home)) writeSync(2, `ota-node: ${inMemoryWarning}\n`)
  await removeLocked(job)
  const isShell = await createBundle(job, { argv, env: appVariables(process.env) })
  const warning = limitsWarning(job.limits)
  if (warning !== null) writeSync(2, `ota-node: ${warning.text}; ${warning.remedy}\n`)
  const relay = job.input === 'stream' ? relayStreams(bundleFolder(job)) : null
  const descriptors = job.image.outlivesCommand && isShell ? 1 : job.descriptors
  const started = start({ ...job, descriptors }, relay)
  const send = async (name: string): Promise<void> => {
    const pid = await started
    if (typeof pid === 'number') await signalContainer({ pid, isShell }, signalNumber(name))
  }
  if (job.input === 'terminal') void send('SIGHUP')
  for (const name of job.input === 'terminal' ? [] : forwarded) {
    process.on(name, () => void send(name === 'SIGTERM' ? job.image.stopSignal : name))
  }
  const first = await started
  const status = typeof first === 'number' ? await supervise(job, first) : first
  const isOutputLost = (await relay?.delivered) === false
  exitLike(isOutputLost && status.code === 0 ? { code: 1, isSignal: false } : status, isShell)
})

/**
 * Returns the PID of the container's first process, which is then a child of this one, or how the
 * runtime exited if there is none. With a terminal, it returns a PID only after a hangup.
 */
async function start(job: ContainerJob, relay: StreamRelay | null): Promise<number | ExitStatus> {
  const bundle = bundleFolder(job)
  const pidFile = join(bundle, 'pid')
  const passed = Array.from({ length: job.descriptors }, (_, index) => 3 + index)
  const hasTerminal = job.input === 'terminal'
  const [program = '', ...args] = runtimeArgv(job, 'run', [
    // Attached, runc would replace the output pipes with ones that only the first user can reopen.
    // Only then does it connect a terminal, though, and it exits when the container does.
    ...(hasTerminal ? [] : ['--detach']),
    `--bundle=${bundle}`,
    `--pid-file=${pidFile}`,
    `--preserve-fds=${passed.length}`,
    containerId(job)
  ])
  adoptOrphans()
  const streams = relay?.stdio ?? ([hasTerminal ? 0 : 'ignore', 1, 2] as const)
  const runtime = spawn(program, args, { env: helperEnv, stdio: [...streams, ...passed] })
  // The container's terminal hangs up when the runtime, which holds it, is gone. The runtime writes
  // the PID only after the command has started, and without it the command could not be awaited.
  const hangUp = (): void => {
    if (existsSync(pidFile)) runtime.kill('SIGKILL')
    else setTimeout(hangUp, pidPollMs).unref()
  }
  if (hasTerminal) process.on('SIGHUP', hangUp)
  for (const fd of new Set(relay?.stdio)) closeSync(fd)
  await once(runtime, 'exit')
  // The runtime may notice a hangup and exit before this process has handled the signal.
  const isLeft = (): boolean =>
    runtime.killed || readChildren(process.pid).includes(Number(readFileSync(pidFile, 'utf8')))
  const isRunning = hasTerminal ? existsSync(pidFile) && isLeft() : runtime.exitCode === 0
  if (!isRunning) return { code: runtime.exitCode ?? 1, isSignal: false }
  // A socket must close when the app closes it.
  for (const fd of passed) closeSync(fd)
  return Number(readFileSync(pidFile, 'utf8'))
}

async function supervise(job: ContainerJob, pid: number): Promise<ExitStatus> {
  setInterval(() => bestEffort(() => refreshEras(job)), SECOND)
  return await new Promise((resolve) => {
    const check = (): void => {
      // crun leaves a process of its own behind.
      const others = job.input === undefined ? readChildren(process.pid) : []
      for (const other of others) if (other !== pid) tryWait(other)
      const status = tryWait(pid)
      if (status === null) return
      process.off('SIGCHLD', check)
      resolve(status)
    }
    process.on('SIGCHLD', check)
    check()
  })
}

function exitLike({ code, isSignal }: ExitStatus, isShell: boolean): never {
  const signal = mirrored.find((name) => signalNumber(name) === code - 128)
  if (signal !== undefined && (isSignal || isShell)) {
    process.removeAllListeners(signal)
    process.kill(process.pid, signal)
  }
  process.exit(code)
}
