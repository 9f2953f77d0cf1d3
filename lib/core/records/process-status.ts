/**
 * The parts of a node's status about workers and scheduled jobs. `RunningProcesses` lists them for display.
 * `SharedProcesses` lets nodes agree who runs a process that must run on one server only: a node is on
 * standby for it, claims it or holds it. The dashboard's page loads this file too.
 */

import { fromText } from '../base/bytes.ts'
import { struct, type Infer } from './codec/codec.ts'
import { inOrder } from './codec/collections.ts'
import { bool, oneOf, u32, u8, uint } from './codec/primitives.ts'
import { crc32 } from './crc.ts'

export type RunningProcesses = {
  readonly entries: readonly RunningProcess[]
  /** The number of entries for which the report had no room. */
  readonly omitted: number
}

/** The instances of one name, release and state. */
export type RunningProcess = {
  readonly name: string
  /** The first eight characters of the release's id. */
  readonly release: string
  /** `worker`, `stopping`, `run` for a scheduled run, or `background` for the tasks that one has left. */
  readonly state: string
  readonly count: number
  /** When the oldest of these scheduled runs started; null for a worker. */
  readonly sinceMs: number | null
}

const roles = ['standby', 'claiming', 'holding'] as const
export type Role = (typeof roles)[number]

/** `skipped`: its predecessor was still running; `lost`: its server stopped before it had ended. */
export const runFaults = ['none', 'failed', 'missed', 'skipped', 'lost'] as const

/** The history of one schedule. Times are in minutes since 1970, as every schedule has them. */
export type RunRecord = Infer<typeof runRecord>
const runRecord = struct({
  /** The `shortName` of the schedule. */
  schedule: u32,
  /** False until a run was first due. */
  hasHistory: bool,
  /** The runs that were due up to this time have been started or given up. */
  handled: uint,
  /** The time of the run in progress, or 0. */
  open: uint,
  /** What went wrong with the run that was due at `faultAt`. A later run that succeeds clears it. */
  fault: oneOf(runFaults),
  faultAt: uint
})

export type SharedProcess = Infer<typeof sharedProcess>
const sharedProcess = struct({
  /** The `shortName` of the process. */
  name: u32,
  role: oneOf(roles),
  /** Also true while it is being stopped. */
  isRunning: bool,
  /** Empty without a schedule. */
  record: inOrder(1, runRecord)
})

export type SharedProcesses = Infer<typeof sharedProcesses>
export const sharedProcesses = struct({
  /** A node that holds a process changes this number regularly, so that its status is sent again. */
  heartbeat: u8,
  processes: inOrder(16, sharedProcess)
})

/** A 32-bit checksum that replaces a name, since a status has no room for sixteen full names. */
export function shortName(text: string): number {
  return Number.parseInt(crc32(fromText(text)), 16)
}
