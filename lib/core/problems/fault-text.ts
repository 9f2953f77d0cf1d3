/** The words for a node's faults, shared by the list of problems and the table of nodes. */
import { formatDuration, formatShare } from '../base/quantities.ts'
import { formatSize, MINUTE, PPM, SECOND } from '../base/units.ts'
import type { NodeFaults } from '../records/node-faults.ts'

type Faults = Required<NodeFaults>

export function failedShare({ count, requests }: Faults['errors']): number {
  return Math.min(1, count / Math.max(1, requests))
}

export function describeErrors(errors: Faults['errors'], isOver = false): string {
  const unanswered = `${isOver ? 'got' : 'get'} no answer in time`
  const what = errors.outcome === 'unanswered' ? unanswered : isOver ? 'failed' : 'fail'
  return `${formatShare(failedShare(errors) * PPM)} of requests ${what}`
}

export function describeDisk({ code, freeBytes }: Faults['disk']): string {
  if (code !== 'NO_SPACE') return `cannot write to its disk (${code})`
  return `out of disk space${freeBytes === null ? '' : ` (${formatSize(freeBytes)} free)`}`
}

export function roughly(ms: number): string {
  const unit = ms < MINUTE - SECOND ? SECOND : MINUTE
  return formatDuration(Math.max(1, Math.round(ms / unit)) * unit)
}

const variablesTexts = new Map([
  ['applied', 'the app has the current values'],
  ['waiting', 'a change is waiting for its turn or its verdict'],
  ['trying', 'the app is trying other values'],
  ['failed', 'the app fails here with the current values, and keeps its earlier ones'],
  ['restart', 'the app gets the current values only after a restart of the service'],
  [
    'unreadable',
    'this node cannot decrypt them: it is revoked, or has joined for another channel and needs an invite again'
  ],
  ['incomplete', 'a change is missing, or no current signer has signed it'],
  ['lapsed', 'a removed signer set a value that new nodes cannot get; import all variables again']
])

export function describeVariables(state: string): string {
  return variablesTexts.get(state) ?? state
}
