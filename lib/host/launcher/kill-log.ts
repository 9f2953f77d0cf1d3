/**
 * The file `kills.json`: the last processes that had to be killed, because they did not exit after
 * their stop signal. The launcher writes it, since no daemon runs at the end of a shutdown.
 */
import { join } from 'node:path'
import { formatDuration } from '../../core/base/quantities.ts'
import { readOrNull, replaceFileSync } from '../system/files.ts'
import { bestEffort } from '../system/system-errors.ts'
import { parseObject } from './json-lines.ts'

const keptMax = 32

export interface Kill {
  readonly atMs: number
  /** Null for a process that an earlier launcher had left running. */
  readonly release: string | null
  /** The name of a worker or scheduled job; null for the main process. */
  readonly process: string | null
  /** The time from the stop signal to SIGKILL. */
  readonly graceMs: number
}

export type KillListener = (kill: Omit<Kill, 'atMs'>) => void

/** Oldest first. A missing or damaged file counts as empty. */
export function readKills(home: string): readonly Kill[] {
  const { kills } = parseObject(readOrNull(pathOf(home))?.toString() ?? '') ?? {}
  return Array.isArray(kills) ? kills.filter(isKill) : []
}

/** Best effort: a disk error must not keep the next version from starting. */
export function recordKill(home: string, kill: Kill): void {
  const kills = [...readKills(home), kill].slice(-keptMax)
  bestEffort(() => replaceFileSync(pathOf(home), JSON.stringify({ v: 1, kills }), { flush: true }))
}

export function describeKill({ process, graceMs }: Omit<Kill, 'atMs'>): string {
  const time = formatDuration(Math.round(graceMs / 100) * 100)
  const subject = process === null ? 'the app' : `the process "${process}"`
  const remedy = 'to allow more time, set stopTimeout under [app] in ota-node.toml'
  return `${subject} was killed, because it still ran ${time} after its stop signal, and may have lost data; ${remedy}`
}

function pathOf(home: string): string {
  return join(home, 'kills.json')
}

function isKill(value: unknown): value is Kill {
  const { atMs, release, process, graceMs }: Record<string, unknown> = Object(value)
  const isRelease = release === null || (typeof release === 'string' && /^\w{52}$/.test(release))
  const isName = process === null || typeof process === 'string'
  return Number.isSafeInteger(atMs) && Number.isFinite(graceMs) && isRelease && isName
}
