/**
 * Usage: `starter.js JOB COMMAND...`, as `containerCommand` builds it. Starts a container and stands
 * in for it: it passes signals on, and exits as the container does. The caller then removes the
 * container, which it must do after a SIGKILL anyway.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { bestEffort } from '../system/system-errors.ts'
import { createBundle, refreshEras } from './bundle.ts'
import { appVariables, runcArgv } from './command.ts'
import { helperEnv, runHelper } from './helper.ts'
import { bundleFolder, containerId, runtimeFolder, type ContainerJob } from './job.ts'
import { lockPath, removeLocked } from './remove.ts'
import { signalContainer, signalNumber, type InitProcess } from './signals.ts'
import { adoptOrphans, tryWait, type ExitStatus } from './syscalls.ts'
import { waitForLock } from '../system/file-lock.ts'

const forwarded = ['SIGTERM', 'SIGINT', 'SIGQUIT', 'SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const
/** The signals that end this process without a core dump. */
const mirrored = ['SIGKILL', 'SIGTERM', 'SIGINT', 'SIGHUP'] as const

await runHelper('cannot start the container: ', async () => {
  const [text = '', ...argv] = process.argv.slice(2)
  // Only root can start this program, and the launcher has validated the job.
  const job = JSON.parse(text) as ContainerJob
  process.umask(0o022)
  mkdirSync(runtimeFolder(job.home), { recursive: true, mode: 0o700 })
  await waitForLock(lockPath(job), MINUTE)
  await removeLocked(job)
  const isShell = await createBundle(job, { argv, env: appVariables(process.env) })
  const started = start(job).then((pid): InitProcess => ({ pid, isShell }))
  for (const name of job.input === 'terminal' ? [] : forwarded) {
    const signal = signalNumber(name === 'SIGTERM' ? job.image.stopSignal : name)
    process.on(name, () => void started.then(async (init) => await signalContainer(init, signal)))
  }
  supervise(job, await started)
})

/** Returns the PID of the container's first process, which is then a child of this one. */
async function start(job: ContainerJob): Promise<number> {
  const bundle = bundleFolder(job)
  const pidFile = join(bundle, 'pid')
  const passed = Array.from({ length: job.descriptors }, (_, index) => 3 + index)
  const [program = '', ...args] = runcArgv(job, 'run', [
    // Attached, runc would replace the output pipes with ones that only the first user can reopen.
    // Only then does it connect a terminal, though, and it exits when the container does.
    ...(job.input === 'terminal' ? [] : ['--detach']),
    `--bundle=${bundle}`,
    `--pid-file=${pidFile}`,
    `--preserve-fds=${passed.length}`,
    containerId(job)
  ])
  adoptOrphans()
  const input = job.input === undefined ? 'ignore' : 0
  const runc = spawn(program, args, { env: helperEnv, stdio: [input, 1, 2, ...passed] })
  await once(runc, 'exit')
  if (runc.exitCode !== 0 || job.input === 'terminal') process.exit(runc.exitCode ?? 1)
  // A socket must close when the app closes it.
  for (const fd of passed) closeSync(fd)
  return Number(readFileSync(pidFile, 'utf8'))
}

function supervise(job: ContainerJob, init: InitProcess): void {
  const check = (): void => {
    const status = tryWait(init.pid)
    if (status !== null) exitLike(status, init)
  }
  process.on('SIGCHLD', check)
  setInterval(() => bestEffort(() => refreshEras(job)), SECOND)
  check()
}

function exitLike({ code, isSignal }: ExitStatus, { isShell }: InitProcess): never {
  const signal = mirrored.find((name) => signalNumber(name) === code - 128)
  if (signal !== undefined && (isSignal || isShell)) {
    process.removeAllListeners(signal)
    process.kill(process.pid, signal)
  }
  process.exit(code)
}
