import { Console } from 'node:console'
import { runProgram, type Program } from './program.ts'

/** Time a command gets to shut down after a signal; a daemon needs longer to drain connections. */
const GRACE_MS = 10_000
const KEEP_ALIVE_MS = 60_000

/**
 * Runs a program with this process's arguments, streams and signals. The first SIGINT or SIGTERM
 * aborts `context.signal` so that the command can clean up. A second signal, or the end of
 * `graceMs`, exits immediately with the same code (130 or 143).
 */
export async function runMain(program: Program, graceMs = GRACE_MS): Promise<void> {
  // hypercore reports conflicts with console.log, which would corrupt JSON on stdout.
  globalThis.console = new Console({ stdout: process.stderr, stderr: process.stderr })
  const stop = new AbortController()
  const onSignal = (name: 'SIGINT' | 'SIGTERM'): void => {
    const exit = name === 'SIGTERM' ? 143 : 130
    if (stop.signal.aborted) process.exit(exit)
    stop.abort(name)
    setTimeout(() => process.exit(exit), graceMs).unref()
  }
  process.on('SIGINT', onSignal)
  process.on('SIGTERM', onSignal)
  if (process.platform === 'win32') {
    // Ctrl+Break, and closing the console. Windows has no SIGTERM.
    process.on('SIGBREAK', () => onSignal('SIGINT'))
    process.on('SIGHUP', () => onSignal('SIGTERM'))
  }
  process.stdout.on('error', onStdoutError)
  process.stderr.on('error', onStderrError)
  // Clock timers are unref'd, so a command that is only waiting needs this to stay alive.
  const keepAlive = setInterval(() => undefined, KEEP_ALIVE_MS)
  const code = await runProgram(program, {
    argv: process.argv.slice(2),
    env: process.env,
    stdin: process.stdin,
    stdout: process.stdout,
    stderr: process.stderr,
    signal: stop.signal,
    isInBackground: async () => (await import('../../host/system/proc.ts')).isInBackground(),
    openKeyboard: async () =>
      (await import('../../host/system/controlling-terminal.ts')).openControllingTerminal()
  })
  clearInterval(keepAlive)
  process.exitCode = code
  // Flush stdout, then exit even if a peer connection left a timer running.
  process.stdout.write('', () => process.exit(code))
}

/** Ignores write errors: a full log disk must not stop the node and its app. */
function onStderrError(error: NodeJS.ErrnoException): void {
  if (error.syscall === undefined) throw error
}

/** Ignores a reader that closes the pipe early, as `| head -n 1` does. */
function onStdoutError(error: NodeJS.ErrnoException): void {
  if (error.code !== 'EPIPE') throw error
}
