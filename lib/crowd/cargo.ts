import { compareOrder } from '../trust/belief/order.ts'
import type { Panels } from './panel/panels.ts'
import type { SetView } from './ports.ts'
import type { CensusBook } from './sets/census-book.ts'
import { SIZE, type Cargo, type Load } from './sets/load.ts'
import type { Room } from './sets/room.ts'

export interface Held {
  readonly rooms: readonly Room[]
  readonly panels: Panels
  readonly censuses: readonly CensusBook[]
  /** Verdicts and role evidence. These are bounded by the number of keys and never evicted. */
  readonly lasting: readonly SetView[]
  /** The channel this node follows, or null to treat all channels alike. */
  readonly channel: string | null
}

/**
 * Measures the memory used by evidence and lists what may be evicted, in order: replaced records,
 * evidence on releases whose successor has reports, finished censuses, and reports on other
 * channels. Current evidence for this node's channel is never evicted.
 */
export function cargoOf({ rooms, panels, censuses, lasting, channel }: Held): Cargo {
  const ordered = rooms.toSorted((a, b) => issuedMs(a) - issuedMs(b))
  const superseded = ordered.filter((evidence) => ordered.some((other) => isSuperseded(evidence, other)))
  const otherChannels = ordered.filter((evidence) => channel !== null && channelOf(evidence) !== channel)
  const preflightOf = (subset: readonly Room[]): readonly Load[] =>
    subset.flatMap(({ rollout }) => panels.load(rollout.hex) ?? [])
  const reports = ordered.map((evidence) => evidence.reports())
  const all = [...reports, ...preflightOf(ordered), ...censuses]
  const permanentBytes = lasting.reduce((sum, { count }) => sum + count * SIZE.voice, 0)
  return {
    bytes: all.reduce((sum, { bytes }) => sum + bytes, permanentBytes),
    loose: lazily([
      () => ordered.map((evidence) => evidence.earlier()),
      () => [...superseded.map((evidence) => evidence.reports()), ...preflightOf(superseded)],
      () => censuses.flatMap((store) => store.loads()),
      () => otherChannels.map((evidence) => evidence.reports())
    ])
  }
}

/** Measures each group only when it is reached, as earlier evictions may have shrunk it. */
function* lazily(groups: readonly (() => readonly Load[])[]): Iterable<Load> {
  for (const group of groups) yield* group()
}

/** A channel has one live rollout, so reports on a later release supersede this one. */
function isSuperseded(evidence: Room, other: Room): boolean {
  const [release, next] = [evidence.rollout.known.body, other.rollout.known.body]
  return release.channel === next.channel && compareOrder(release, next) < 0 && other.isReported
}

function channelOf({ rollout }: Room): string {
  return rollout.known.body.channel
}

function issuedMs({ rollout }: Room): number {
  return rollout.known.body.head.issuedMs
}
