/** PID files, which let a new launcher find the processes of an earlier one. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import type { StopTarget } from '../../../core/records/ota-json/stop-target.ts'
import { readOrNull, unlessUnreadable } from '../../system/files.ts'
import { readProc, runningSince } from '../../system/proc.ts'
import { isProcessTag } from '../../system/process-tag.ts'
import { bestEffort } from '../../system/system-errors.ts'
import { parseObject } from '../unix-socket.ts'
import { stopSignals } from '../types.ts'

export interface StopOptions {
  readonly signal: NodeJS.Signals
  /** `group` by default. */
  readonly target?: StopTarget | undefined
  /** From the signal to SIGKILL. */
  readonly graceMs: number
  /** Identifies descendants outside the process group. */
  readonly tag?: number | undefined
}

interface PidFile {
  readonly pid: number
  /** Process start time, to detect PID reuse. */
  readonly start: string
  /** The boot ID, if the system has one. */
  readonly boot: string | null
  /** Where the file was written. */
  readonly folder?: string
}

/** Best effort: a disk error must not stop the launcher or the app. */
export function writePidFile(folder: string, name: string, pid: number, stop?: StopOptions): void {
  const start = startTime(pid)
  if (start === null) return
  const file: PidFile = { pid, start, boot: bootId(), folder: resolve(folder) }
  const text = JSON.stringify({ ...file, ...stop })
  bestEffort(() => {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, name), text, { mode: 0o600 })
  })
}

export function removePidFile(folder: string, name: string): void {
  bestEffort(() => rmSync(join(folder, name), { force: true }))
}

/** The recorded PID, if that same process still runs. */
export function runningPid(folder: string, name: string): number | null {
  const recorded = readPidFile(join(folder, name))
  return recorded !== null && startTime(recorded.pid) === recorded.start ? recorded.pid : null
}

/** Every pid file in `folder`; `pid` is null where the process is gone. */
export function listPidFiles(
  folder: string
): readonly { name: string; pid: number | null; stop: StopOptions | null }[] {
  bestEffort(() => mkdirSync(folder, { recursive: true, mode: 0o700 }))
  return (unlessUnreadable(() => readdirSync(folder)) ?? []).map((name) => {
    const { signal: recorded, graceMs, tag: noted, target } = readFields(join(folder, name))
    const signal = stopSignals.find((known) => known === recorded)
    // The tag of a copied home identifies processes of the original.
    const tag =
      isProcessTag(noted) && readPidFile(join(folder, name)) !== null ? { tag: noted } : {}
    const more = { ...tag, ...(target === 'process' && ({ target } as const)) }
    const stop =
      signal !== undefined && typeof graceMs === 'number' ? { signal, graceMs, ...more } : null
    return { name, pid: runningPid(folder, name), stop }
  })
}

/** When the process noted under `name` started, by the file system's clock; 0 if there is none. */
export function startedAt(folder: string, name: string): number {
  return statSync(join(folder, name), { throwIfNoEntry: false })?.mtimeMs ?? 0
}

/** An opaque start time; null if the process is not running. */
export function startTime(pid: number): string | null {
  if (process.platform === 'linux') return runningSince(pid)
  try {
    return execFileSync('ps', ['-o', 'lstart=', '-p', String(pid)], { encoding: 'utf8' }).trim()
  } catch (error) {
    if (error instanceof Error) return null
    throw error
  }
}

function readPidFile(path: string): PidFile | null {
  const { pid, start, folder, boot = bootId() } = readFields(path)
  if (typeof folder === 'string' && isCopyOf(folder, dirname(path))) return null
  const valid = Number.isSafeInteger(pid) && typeof pid === 'number' && pid > 1
  // After a reboot another process may have the same PID and start time.
  const isSameBoot = boot === bootId()
  return valid && isSameBoot && typeof start === 'string' ? { pid, start, boot: bootId() } : null
}

/** The processes named in a copied home belong to the original. */
function isCopyOf(original: string, folder: string): boolean {
  let isCopy = false
  bestEffort(() => {
    const [a, b] = [statSync(original, { bigint: true }), statSync(folder, { bigint: true })]
    isCopy = a.ino !== b.ino || a.dev !== b.dev
  })
  return isCopy
}

export function bootId(): string | null {
  return readProc('sys/kernel/random/boot_id').trim() || null
}

function readFields(path: string): Partial<Record<keyof PidFile | keyof StopOptions, unknown>> {
  return parseObject(readOrNull(path)?.toString() ?? '') ?? {}
}
