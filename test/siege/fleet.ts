import { alloc, concat } from '../../lib/base/bytes.ts'
import { MINUTE, SECOND } from '../../lib/base/units.ts'
import { SimDice } from '../../lib/sim/dice.ts'
import { growGraph, type Graph } from '../bench/scale/graph.ts'
import { playReal } from '../bench/scale/real.ts'

/** Who is against a fleet, and what they do to frames. */
export interface Siege {
  readonly name: string
  /** Nodes that join for each honest one. */
  readonly strangers: number
  /** Whether a frame is lost. `isFoe` tells the strangers; a part is one third of the fleet. */
  readonly loses: (frame: {
    readonly nowMs: number
    readonly foe: boolean
    readonly parts: readonly [number, number]
    readonly luck: number
  }) => boolean
  /** Least share of honest nodes that are not cut off from the author by strangers alone. */
  readonly openShare: number
}

/** A minute and a half in three parts, then healed. */
const partedMs = 90 * SECOND

/** The sieges of docs/gossip.md: one statement is said at the worst moment. */
export const sieges: readonly Siege[] = [
  {
    name: 'cold boot: four strangers join with each node and carry nothing',
    strangers: 4,
    loses: ({ foe }) => foe,
    openShare: 0.95
  },
  {
    name: 'covert flash: the four carry everything until the statement is on its way',
    strangers: 4,
    loses: ({ foe, nowMs }) => foe && nowMs > 300,
    openShare: 0.95
  },
  {
    name: 'a fifth of the fleet is dead, and one frame in fifty is lost',
    strangers: 0.25,
    loses: ({ foe, luck }) => foe || luck < 0.02,
    openShare: 0.999
  },
  {
    name: 'a partition in three while it is said, healed after 90 seconds',
    strangers: 0,
    loses: ({ parts: [from, to], nowMs }) => from !== to && nowMs < partedMs,
    openShare: 1
  }
]

export interface Outlasted {
  readonly honest: number
  /** Honest nodes with an honest way to the author; the others know nobody but strangers. */
  readonly open: number
  /** Of these, how many have the statement. */
  readonly reached: number
  readonly medianMs: number
  readonly lastMs: number
  readonly bytesPerNode: number
}

/** Plays a siege of `honest` nodes with the code that nodes run, until anti-entropy is through. */
export function play(siege: Siege, honest: number, seed: number): Outlasted {
  const dice = new SimDice(seed)
  const nodes = Math.round(honest * (1 + siege.strangers))
  const graph = growGraph(nodes, dice)
  // The author is honest, and joined first; the strangers come among the others in equal steps.
  const isFoe = (node: number): boolean =>
    Math.floor((node * honest) / nodes) === Math.floor(((node - 1) * honest) / nodes) && node > 0
  const open = reachable(graph, isFoe)
  const outcome = playReal(graph, dice, {
    item: concat([Uint8Array.of(1), alloc(199).fill(7)]),
    spread: 'eager',
    forMs: 12 * MINUTE,
    isMember: (node) => !isFoe(node),
    loses: (from, to, nowMs) =>
      siege.loses({
        nowMs,
        foe: isFoe(from) || isFoe(to),
        parts: [from % 3, to % 3],
        luck: dice.next()
      })
  })
  const times = [...open].map((node) => outcome.arrivedMs[node] ?? Infinity).filter(isFinite)
  const sorted = times.toSorted((a, b) => a - b)
  return {
    honest: Array.from({ length: nodes }, (_, node) => node).filter((node) => !isFoe(node)).length,
    open: open.size,
    reached: times.length,
    medianMs: sorted[Math.floor(sorted.length / 2)] ?? 0,
    lastMs: sorted.at(-1) ?? 0,
    bytesPerNode: outcome.bytes / nodes
  }
}

/** Nodes that the first one reaches over honest ones alone. */
function reachable({ starts, links }: Graph, isFoe: (node: number) => boolean): Set<number> {
  const found = new Set([0])
  for (const node of found) {
    for (let at = starts[node] ?? 0; at < (starts[node + 1] ?? 0); at++) {
      const other = links[at] ?? 0
      if (!isFoe(other)) found.add(other)
    }
  }
  return found
}
