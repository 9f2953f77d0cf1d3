/** Runs programs within limits on their time and output. */
import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import { shellJoin } from '../../core/base/shell.ts'
import { noop } from '../../core/base/noop.ts'
import { SECOND } from '../../core/base/units.ts'
import { openOutputPipes, outputFlushed, spawnWithOutput } from './output-pipes.ts'
import { readChildren, runningSince } from './proc.ts'
import { signalGroup } from './deliver-signal.ts'
import { windowsPrograms } from './user-folders.ts'

const pollMs = 20

class ScriptTerminal {
  hasHungUp = false
  readonly #script: ChildProcess
  /** Known once `script` has been killed. */
  #program: { readonly pid: number; readonly start: string | null } | null = null

  constructor(script: ChildProcess) {
    this.#script = script
  }

  signal(name: NodeJS.Signals): void {
    const script = this.#script
    if (name === 'SIGHUP' || name === 'SIGKILL') {
      const isOpen = script.exitCode === null && script.signalCode === null
      const [pid] = isOpen && script.pid !== undefined ? readChildren(script.pid) : []
      if (pid !== undefined) this.#program = { pid, start: runningSince(pid) }
      // `script` blocks SIGHUP. Linux hangs its terminal up when it is gone.
      if (script.kill('SIGKILL') && name === 'SIGHUP') this.hasHungUp = true
    } else script.kill(name)
    const pid = this.#runningProgram()
    if (pid !== null && name !== 'SIGHUP') signalGroup(pid, name)
  }

  /** Waits for a program that has outlived `script`. */
  async untilUnused(): Promise<void> {
    while (this.#runningProgram() !== null) await sleep(pollMs)
  }

  #runningProgram(): number | null {
    const { pid = 0, start = null } = this.#program ?? {}
    return start !== null && runningSince(pid) === start ? pid : null
  }
}

const OUTPUT_BYTES = 1_048_576
/** So much of a program's last output is kept by default. */
export const tailChars = 2_048
const forwarded = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGWINCH'] as const
const script = '/usr/bin/script'

export interface RunBounds {
  readonly cwd: string
  /** The complete environment; nothing is inherited. */
  readonly env: Readonly<Record<string, string>>
  readonly timeMs: number
  /** Defaults to the current user. */
  readonly uid?: number
  readonly gid?: number
  /** Kills the program. */
  readonly signal?: AbortSignal
  /** The program is killed after this much output; 1 MiB by default. */
  readonly outputBytesMax?: number
  /** How much of the last output the result has. */
  readonly keptChars?: number
  /** Receives the PID, which is also that of the process group. */
  readonly onSpawn?: (pid: number) => void
  /** Receives the standard output, which the result mixes with the errors. */
  readonly onStdout?: (text: string) => void
  /** What the program leaves running after its exit, such as a server, is not killed. */
  readonly keepsChildren?: boolean
  /** Uses this process's streams and gets its signals; see `runAttached`. */
  readonly isAttached?: boolean
}

/** How a child process ended. */
export interface ProcessExit {
  /** Null if a signal ended it, including a kill for a timeout or too much output. */
  readonly exit: number | null
  readonly signal: string | null
  readonly timedOut: boolean
  /** It exceeded the output limit. */
  readonly overflowed: boolean
  /** Whether the required result file exists; null if none is required. */
  readonly hasResult: boolean | null
}

/** The exit status and last output of a program. */
export interface CommandResult {
  readonly end: ProcessExit
  readonly output: string
}

/** Calls `kill` when a program's time is up, when it has printed too much, or on abort. */
export class Watchdog {
  timedOut = false
  overflowed = false
  /** How much more the program may print. */
  outputLeft: number
  readonly #kill: () => void
  readonly #signal: AbortSignal | undefined
  readonly #timer: NodeJS.Timeout | undefined

  constructor(
    kill: () => void,
    {
      timeMs = Infinity,
      outputMax = Infinity,
      signal
    }: { timeMs?: number; outputMax?: number; signal?: AbortSignal | undefined }
  ) {
    this.#kill = kill
    this.#signal = signal
    this.outputLeft = outputMax
    const expire = (): void => {
      this.timedOut = true
      kill()
    }
    // A longer timer would fire at once.
    if (timeMs < 2 ** 31) this.#timer = setTimeout(expire, timeMs)
    signal?.addEventListener('abort', kill)
    if (signal?.aborted === true) kill()
  }

  onOutput(size: number): void {
    this.outputLeft -= size
    if (this.outputLeft >= 0 || this.overflowed) return
    this.overflowed = true
    this.#kill()
  }

  stop(): void {
    clearTimeout(this.#timer)
    this.#signal?.removeEventListener('abort', this.#kill)
  }
}

/**
 * Runs a program, unjailed, in its own process group. The group is killed on exit, on timeout or
 * after too much output. A missing program exits with 127, as in a shell.
 */
export async function runBounded(
  argv: readonly string[],
  bounds: RunBounds
): Promise<CommandResult> {
  if (bounds.isAttached === true) return await runAttached(argv, bounds)
  const { cwd, env, uid, gid, timeMs, signal, onSpawn, keepsChildren = false } = bounds
  const [program = '', ...args] = argv
  const { child, streams } = spawnWithOutput(await openOutputPipes(), (stdio) =>
    spawn(program, args, {
      cwd,
      env: { ...env },
      uid,
      gid,
      // On Windows, this would open a console.
      detached: process.platform !== 'win32',
      windowsHide: true,
      stdio: ['ignore', ...stdio]
    })
  )
  if (child.pid !== undefined) onSpawn?.(child.pid)
  const kill = (): void => {
    if (!keepsChildren || child.exitCode === null) killGroup(child)
  }
  const outputMax = bounds.outputBytesMax ?? OUTPUT_BYTES
  const watchdog = new Watchdog(kill, { timeMs, outputMax, signal })
  let output = ''
  for (const stream of streams) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      output = (output + text).slice(-(bounds.keptChars ?? tailChars))
      if (stream === streams[0]) bounds.onStdout?.(text)
      watchdog.onOutput(text.length)
    })
  }
  const { error, ...end } = await exitOf(child)
  watchdog.stop()
  if (error === undefined) {
    // Kill the rest of the group, and do not wait for processes that left it.
    kill()
    await outputFlushed(streams)
    if (keepsChildren) for (const stream of streams) discardOutput(stream)
  }
  return resultOf(end, watchdog, error ?? output)
}

/**
 * The program gets a session of its own and, if there is a terminal, a new one from `script`. With
 * the operator's as its controlling terminal, it could type commands into root's shell.
 */
async function runAttached(
  argv: readonly string[],
  { cwd, env, uid, gid, timeMs }: RunBounds
): Promise<CommandResult> {
  const line = shellJoin(argv)
  const inTerminal = [script, '--quiet', '--return', '--command', `exec ${line}`, '/dev/null']
  const hasScript = hasTerminal() && existsSync(script)
  const [program = '', ...args] = hasScript ? inTerminal : argv
  const child = spawn(program, args, { cwd, env, uid, gid, detached: true, stdio: 'inherit' })
  const terminal = hasScript ? new ScriptTerminal(child) : null
  const signal = (name: NodeJS.Signals): void => {
    if (terminal !== null) terminal.signal(name)
    else if (child.pid !== undefined) signalGroup(child.pid, name)
  }
  for (const name of forwarded) process.on(name, signal)
  const watchdog = new Watchdog(() => signal('SIGKILL'), { timeMs })
  const { error, ...end } = await exitOf(child)
  await terminal?.untilUnused()
  watchdog.stop()
  for (const name of forwarded) process.off(name, signal)
  // A hangup can come twice, and must not interrupt the caller's clean-up.
  process.on('SIGHUP', noop)
  if (error !== undefined) process.stderr.write(`${error}\n`)
  return resultOf(
    terminal?.hasHungUp === true ? { exit: null, signal: 'SIGHUP' } : end,
    watchdog,
    ''
  )
}

export function hasTerminal(): boolean {
  return [0, 1, 2].every((fd) => isatty(fd))
}

type Exit = Pick<ProcessExit, 'exit' | 'signal'>

async function exitOf(child: ChildProcess): Promise<Exit & { error?: string }> {
  return await new Promise<Exit & { error?: string }>((resolve) => {
    child.once('error', ({ message }) => resolve({ exit: 127, signal: null, error: message }))
    child.once('exit', (exit, signal) => resolve({ exit, signal }))
  })
}

function resultOf(end: Exit, { timedOut, overflowed }: Watchdog, output: string): CommandResult {
  return { end: { ...end, timedOut, overflowed, hasResult: null }, output }
}

/** How a command failed, to follow its name in a message. */
export function describeExit({ exit, signal, timedOut }: ProcessExit, timeMs: number): string {
  if (timedOut) return `did not finish within ${timeMs / SECOND} s`
  return exit === null ? `was killed by ${signal}` : `exited with code ${exit}`
}

/** The standard output of a short system tool; null unless it exits with code 0. */
export async function outputOf(
  [program = '', ...args]: readonly string[],
  options: { readonly env?: RunBounds['env']; readonly timeout?: number } = {}
): Promise<string | null> {
  return await new Promise((resolve) => {
    execFile(program, args, options, (error, stdout) => resolve(error === null ? stdout : null))
  })
}

/** Gives an open pipe a reader that outlives this process, so that its writers get no SIGPIPE. */
function discardOutput(stream: Readable): void {
  if (stream.destroyed || process.platform === 'win32') return
  const env = { PATH: '/usr/bin:/bin' }
  // Without `cat`, this process goes on reading.
  spawn('cat', { cwd: '/', env, detached: true, stdio: [stream, 'ignore', 'ignore'] })
    .once('spawn', () => stream.destroy())
    .once('error', () => stream.resume())
    .unref()
}

/** Windows has no process groups, and finds the descendants only of a running process. */
function killGroup(child: ChildProcess): void {
  if (child.pid === undefined) return
  if (process.platform !== 'win32') signalGroup(child.pid, 'SIGKILL')
  else if (child.exitCode === null && child.signalCode === null) {
    const args = ['/pid', `${child.pid}`, '/t', '/f']
    execFile(join(windowsPrograms(), 'taskkill'), args, { windowsHide: true }, () => child.kill())
  }
}
