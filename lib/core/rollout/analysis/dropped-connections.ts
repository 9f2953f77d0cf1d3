/**
 * Looks for a version that no longer keeps its clients' long connections, as a broker does that
 * refuses every login. Such connections are too few to be compared as requests.
 */
import type { Usage } from './resources.ts'

/** How the old version treated WebSockets and connections of unknown protocols. */
export interface HeldConnections {
  /** The most that were open at once. */
  readonly open: number
  /** Those that it closed at once, per millisecond. */
  readonly dropRate: number
}

const minOpen = 3
/** A version that holds this share of the usual connections refuses only some clients. */
const heldShare = 1 / 4
const dropRatio = 5

/** `blocks` are those of the old version. Null if it held too few. */
export function heldConnections(blocks: readonly Usage[]): HeldConnections | null {
  const open = Math.max(0, ...blocks.map(({ openStreams }) => openStreams))
  const sum = (key: 'droppedStreams' | 'durationMs'): number =>
    blocks.reduce((total, block) => total + block[key], 0)
  return open < minOpen ? null : { open, dropRate: sum('droppedStreams') / sum('durationMs') }
}

/** Clients that have moved to another server do not count, since they do not try again here. */
export function unusualDrops(held: HeldConnections | null, usage: Usage): number {
  if (held === null || usage.openStreams >= heldShare * held.open) return 0
  const usual = dropRatio * held.dropRate * usage.durationMs
  return Math.max(0, Math.floor(usage.droppedStreams - usual))
}
