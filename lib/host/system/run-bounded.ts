import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { openOutputPipes, outputFlushed, spawnWithOutput } from './output-pipes.ts'
import { runAttached } from './run-attached.ts'
import { signalGroup } from './signal-group.ts'
import { windowsPrograms } from './user-folders.ts'

const OUTPUT_BYTES = 1_048_576
const TAIL_CHARS = 2_048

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
  /** Receives the PID, which is also that of the process group. */
  readonly onSpawn?: (pid: number) => void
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

/**
 * Runs a program, unjailed, in its own process group. The group is killed on exit, on timeout or
 * after too much output. A missing program exits with 127, as in a shell.
 */
export async function runBounded(
  [program = '', ...args]: readonly string[],
  { timeMs, env, signal: abort, outputBytesMax = OUTPUT_BYTES, ...bounds }: RunBounds
): Promise<CommandResult> {
  const { onSpawn, keepsChildren = false, isAttached = false, ...options } = bounds
  if (isAttached) {
    const end = await runAttached([program, ...args], { ...options, env, timeMs })
    return { end: { ...end, overflowed: false, hasResult: null }, output: '' }
  }
  const pipes = await openOutputPipes()
  const { child, streams } = spawnWithOutput(pipes, (stdio) =>
    spawn(program, args, {
      ...options,
      env: { ...env },
      // On Windows, this would open a console.
      detached: process.platform !== 'win32',
      windowsHide: true,
      stdio: ['ignore', ...stdio]
    })
  )
  if (child.pid !== undefined) onSpawn?.(child.pid)
  return await new Promise((resolve) => {
    let [printed, output, timedOut, overflowed] = [0, '', false, false]
    const kill = (): void => {
      if (!keepsChildren || child.exitCode === null) killGroup(child)
    }
    abort?.addEventListener('abort', kill)
    if (abort?.aborted === true) kill()
    const timer = setTimeout(() => {
      timedOut = true
      kill()
    }, timeMs)
    for (const stream of streams) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        printed += text.length
        output = (output + text).slice(-TAIL_CHARS)
        if (printed <= outputBytesMax || overflowed) return
        overflowed = true
        kill()
      })
    }
    const settle = (exit: number | null, signal: string | null): void => {
      clearTimeout(timer)
      abort?.removeEventListener('abort', kill)
      resolve({ end: { exit, signal, timedOut, overflowed, hasResult: null }, output })
    }
    child.once('error', (error) => {
      output = error.message
      settle(127, null)
    })
    child.once('exit', (exit, signal) => {
      clearTimeout(timer)
      // Kill the rest of the group, and do not wait for processes that left it.
      kill()
      void outputFlushed(streams).then(() => {
        if (keepsChildren) for (const stream of streams) discardOutput(stream)
        settle(exit, signal)
      })
    })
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
