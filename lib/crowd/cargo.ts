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
  /** Verdicts, brakes, beacons, attestations: bounded by the keys there are, they always stay. */
  readonly lasting: readonly SetView[]
  /** The channel this node follows; null: it follows none, and all are alike. */
  readonly channel: string | null
}

/**
 * All evidence by weight, and what of it may go: first statements that later ones replaced, then
 * all that was said of a release whose successor is being reported on, then censuses that are over,
 * then reports of channels that only pass here. What the own channel goes by stays.
 */
export function cargoOf({ rooms, panels, censuses, lasting, channel }: Held): Cargo {
  const ordered = rooms.toSorted((a, b) => issuedMs(a) - issuedMs(b))
  const past = ordered.filter((room) => ordered.some((other) => isSucceeded(room, other)))
  const foreign = ordered.filter((room) => channel !== null && channelOf(room) !== channel)
  const panelsOf = (some: readonly Room[]): readonly Load[] =>
    some.flatMap(({ rollout }) => panels.load(rollout.hex) ?? [])
  const reports = ordered.map((room) => room.reports())
  const all = [...reports, ...panelsOf(ordered), ...censuses]
  const least = lasting.reduce((sum, { count }) => sum + count * SIZE.voice, 0)
  return {
    bytes: all.reduce((sum, { bytes }) => sum + bytes, least),
    loose: lazily([
      () => ordered.map((room) => room.earlier()),
      () => [...past.map((room) => room.reports()), ...panelsOf(past)],
      () => censuses.flatMap((book) => book.loads()),
      () => foreign.map((room) => room.reports())
    ])
  }
}

/** Each group is weighed when those before it did not suffice: they may have shrunk it. */
function* lazily(groups: readonly (() => readonly Load[])[]): Iterable<Load> {
  for (const group of groups) yield* group()
}

/** One rollout is live per channel: who reports on a later release has left this one behind. */
function isSucceeded(room: Room, other: Room): boolean {
  const [one, next] = [room.rollout.known.body, other.rollout.known.body]
  return one.channel === next.channel && compareOrder(one, next) < 0 && other.isReported
}

function channelOf({ rollout }: Room): string {
  return rollout.known.body.channel
}

function issuedMs({ rollout }: Room): number {
  return rollout.known.body.head.issuedMs
}
