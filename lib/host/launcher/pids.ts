import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { errorCode } from '../../base/errors.ts'
import { ifPossible } from '../failure.ts'
import { stopSignals } from './config.ts'

export interface StopOptions {
  readonly signal: NodeJS.Signals
  /** From the signal to SIGKILL. */
  readonly graceMs: number
}

interface PidFile {
  readonly pid: number
  /** Start time as the system tells it: a number used again is another process. */
  readonly start: string
  /** Which start of the machine that time counts from; null: it does not say. */
  readonly boot: string | null
}

/**
 * Notes that `pid` is ours, so that a launcher after us can end it. A disk that takes no note must
 * not cost the process, nor the launcher, and with it the app.
 */
export function notePid(folder: string, name: string, pid: number, stop?: StopOptions): void {
  const start = startTime(pid)
  if (start === null) return
  const note = JSON.stringify({ pid, start, boot: bootId(), ...stop } satisfies PidFile)
  ifPossible(() => {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, name), note, { mode: 0o600 })
  })
}

export function forgetPid(folder: string, name: string): void {
  ifPossible(() => rmSync(join(folder, name), { force: true }))
}

/** The process noted under `name`, if it still is the one that was noted. */
export function livingPid(folder: string, name: string): number | null {
  const noted = readPidFile(join(folder, name))
  return noted !== null && startTime(noted.pid) === noted.start ? noted.pid : null
}

/** Every pid file in `folder`; `pid` is null where the process is gone. */
export function notedProcesses(
  folder: string
): readonly { name: string; pid: number | null; stop: StopOptions | null }[] {
  return listed(folder).map((name) => {
    const { signal: noted, graceMs } = parsed(readOrNull(join(folder, name)) ?? '')
    const signal = stopSignals.find((one) => one === noted)
    const stop = signal !== undefined && typeof graceMs === 'number' ? { signal, graceMs } : null
    return { name, pid: livingPid(folder, name), stop }
  })
}

/** When the process noted under `name` started, by the file system's clock; 0 if there is none. */
export function startedAt(folder: string, name: string): number {
  return statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
}

/** When `pid` started, in the system's own words; null if it does not run. */
export function startTime(pid: number): string | null {
  if (process.platform === 'linux') {
    const stat = readOrNull(`/proc/${pid}/stat`)
    // The second field is the program's name in brackets and may hold anything, spaces too.
    const fields = stat?.slice(stat.lastIndexOf(')') + 2).split(' ')
    const [state] = fields ?? []
    return state === undefined || state === 'Z' ? null : (fields?.[19] ?? null)
  }
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim()
  } catch (error) {
    if (error instanceof Error) return null
    throw error
  }
}

function listed(folder: string): readonly string[] {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  return readdirSync(folder)
}

function readPidFile(path: string): PidFile | null {
  const text = readOrNull(path)
  const { pid, start, boot = bootId() } = text === null ? {} : parsed(text)
  const valid = Number.isSafeInteger(pid) && typeof pid === 'number' && pid > 1
  // After a power cut another process may have the same number and the same time since the start.
  const isOfNow = boot === bootId()
  return valid && isOfNow && typeof start === 'string' ? { pid, start, boot: bootId() } : null
}

/** What this start of the machine is called; null where it has no name. */
function bootId(): string | null {
  return readOrNull('/proc/sys/kernel/random/boot_id')?.trim() ?? null
}

function parsed(text: string): Partial<Record<keyof PidFile | keyof StopOptions, unknown>> {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && value !== null ? value : {}
  } catch (error) {
    if (error instanceof SyntaxError) return {}
    throw error
  }
}

function readOrNull(path: string): string | null {
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (errorCode(error) !== null) return null
    throw error
  }
}
