import { spawn } from 'node:child_process'
import { signalGroup } from './signal-group.ts'

const OUTPUT_BYTES = 1_048_576
const SAID_LETTERS = 2_048
/** What it said may still be on its way when it has ended. */
const lastWordsMs = 1_000

export interface Bounds {
  readonly cwd: string
  /** All of it; nothing of ours is added. */
  readonly env: Readonly<Record<string, string>>
  readonly timeMs: number
  /** Left out: who we are. */
  readonly uid?: number
  readonly gid?: number
}

/** How a child process ended. */
export interface HookEnd {
  /** Null if a signal ended it, including a kill for a timeout or too much output. */
  readonly exit: number | null
  readonly signal: string | null
  readonly timedOut: boolean
  /** It exceeded the output limit. */
  readonly overflowed: boolean
  /** Whether the required result file exists; null if none is required. */
  readonly hasResult: boolean | null
}

/** How a program ended, and the last it said. */
export interface Ran {
  readonly end: HookEnd
  readonly said: string
}

/**
 * Runs a program outside of a jail, in a group of its own, which ends with it: by time, by what it
 * prints (1 MiB), or by itself. One that is not there ends with 127, as a shell would say.
 */
export async function runBounded(
  [program = '', ...args]: readonly string[],
  { timeMs, env, ...how }: Bounds
): Promise<Ran> {
  return await new Promise((resolve) => {
    const stdio = ['ignore', 'pipe', 'pipe'] as const
    const child = spawn(program, args, {
      ...how,
      env: { ...env },
      detached: true,
      stdio: [...stdio]
    })
    let [printed, said, timedOut, overflowed] = [0, '', false, false]
    const kill = (): void => {
      if (child.pid !== undefined) signalGroup(child.pid, 'SIGKILL')
    }
    const timer = setTimeout(() => {
      timedOut = true
      kill()
    }, timeMs)
    for (const stream of [child.stdout, child.stderr]) {
      stream?.setEncoding('utf8').on('data', (text: string) => {
        printed += text.length
        said = (said + text).slice(-SAID_LETTERS)
        if (printed <= OUTPUT_BYTES || overflowed) return
        overflowed = true
        kill()
      })
    }
    const settle = (exit: number | null, signal: string | null): void => {
      clearTimeout(timer)
      resolve({ end: { exit, signal, timedOut, overflowed, hasResult: null }, said })
    }
    child.once('error', (error) => {
      said = error.message
      settle(127, null)
    })
    child.once('close', settle)
    child.once('exit', (exit, signal) => {
      // what it left behind in its group ends with it, and what left its group is not waited for
      kill()
      setTimeout(() => settle(exit, signal), lastWordsMs).unref()
    })
  })
}
