/** Describes the pause of an exclusive handover: the expected one for a review, and the measured one. */
import { medianBy } from '../../core/base/collections.ts'
import { pluralize } from '../../core/base/format-text.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import { handoverChoice } from '../../core/records/ota-json/own-files.ts'
import type { OtaJson } from '../../core/records/ota-json/types.ts'
import type { NodeRow } from '../fleet/types.ts'

/** The longest pause that a release has caused on any node. */
export type MeasuredPause = {
  readonly longestMs: number
  /** The number of nodes that have paused. */
  readonly nodes: number
}

type PausingNode = Pick<NodeRow, 'pause'>

/** Null if no node expects a pause. The median, so that one node cannot change an estimate much. */
export function describeExpectedPause(ota: OtaJson, nodes: readonly PausingNode[]): string | null {
  const { tag } = handoverChoice(ota)
  const { class: kind, proxy } = ota.handover
  if (ota.listen.length === 0 || (tag === 'chosen' && kind === 'overlap')) return null
  const pausing = nodes
    .flatMap(({ pause }) => pause ?? [])
    .filter(({ stopsFirst }) => stopsFirst || tag !== 'watched')
  if (pausing.length === 0) return null
  const times = pausing.flatMap(({ expectedMs }) => expectedMs ?? [])
  const ms = medianBy(times, (a, b) => a - b) ?? null
  const length = ms === null ? 'as long as the app needs to start' : `about ${formatPause(ms)}`
  const queued = (ms ?? 0) < MINUTE ? 'requests wait' : 'requests fail after waiting for a minute'
  const clients = proxy === 'off' ? 'the app does not answer' : queued
  return `${length} on ${pluralize(pausing.length, 'node')}, where the running version must stop first; ${clients}`
}

/** `release` is an id in z32. Null if no node reports a pause for it. */
export function measuredPause(
  nodes: readonly PausingNode[],
  release: string
): MeasuredPause | null {
  const times = nodes
    .flatMap(({ pause }) => pause?.last ?? [])
    .flatMap((last) => (release.startsWith(last.release) ? last.ms : []))
  return times.length === 0 ? null : { longestMs: Math.max(...times), nodes: times.length }
}

export function describeMeasuredPause({ longestMs, nodes }: MeasuredPause): string {
  const length = `${nodes === 1 ? '' : 'up to '}${formatPause(longestMs)}`
  return `the app paused for ${length} on ${pluralize(nodes, 'node')}`
}

function formatPause(ms: number): string {
  return formatDuration(Math.max(1, Math.round(ms / SECOND)) * SECOND)
}
