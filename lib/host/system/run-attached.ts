/** Runs a program for an operator, on this process's standard streams. */
import { spawn, type SpawnOptions } from 'node:child_process'
import { existsSync } from 'node:fs'
import { isatty } from 'node:tty'
import { signalGroup } from './signal-group.ts'

const forwarded = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGWINCH'] as const
const script = '/usr/bin/script'

export function hasTerminal(): boolean {
  return [0, 1, 2].every((fd) => isatty(fd))
}

interface AttachedExit {
  readonly exit: number | null
  readonly signal: string | null
  readonly timedOut: boolean
}

/**
 * The program gets a session of its own and, if there is a terminal, a new one from `script`. With
 * the operator's as its controlling terminal, it could type commands into root's shell.
 */
export async function runAttached(
  argv: readonly string[],
  { cwd, env, uid, gid, timeMs }: SpawnOptions & { readonly timeMs: number }
): Promise<AttachedExit> {
  const line = argv.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ')
  const inTerminal = [script, '--quiet', '--return', '--command', `exec ${line}`, '/dev/null']
  const [program = '', ...args] = hasTerminal() && existsSync(script) ? inTerminal : argv
  const child = spawn(program, args, { cwd, env, uid, gid, detached: true, stdio: 'inherit' })
  const signal = (name: NodeJS.Signals): void => void (child.pid && signalGroup(child.pid, name))
  for (const name of forwarded) process.on(name, signal)
  let timedOut = false
  const onTimeout = (): void => {
    timedOut = true
    signal('SIGKILL')
  }
  const timer = timeMs < 2 ** 31 ? setTimeout(onTimeout, timeMs) : undefined
  return await new Promise((resolve) => {
    const settle = (exit: number | null, by: string | null): void => {
      clearTimeout(timer)
      for (const name of forwarded) process.off(name, signal)
      resolve({ exit, signal: by, timedOut })
    }
    child.once('error', (error) => {
      process.stderr.write(`${error.message}\n`)
      settle(127, null)
    })
    child.once('exit', settle)
  })
}
