import { alloc, concat } from '../../../lib/core/base/bytes.ts'
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { growGraph, type Graph } from '../../bench/scale/graph.ts'
import { runRealGossip } from '../../bench/scale/real-gossip.ts'

/** A simulated attack on gossip delivery. */
export interface FleetAttack {
  readonly name: string
  /** Hostile nodes per honest node. */
  readonly strangers: number
  /**
   * Whether a frame is dropped. `foe`: either end is hostile. `parts`: the third of the fleet that
   * each end is in. `luck`: a random number in [0, 1).
   */
  readonly loses: (frame: {
    readonly nowMs: number
    readonly foe: boolean
    readonly parts: readonly [number, number]
    readonly luck: number
  }) => boolean
  /** Minimum share of honest nodes with an all-honest path to the author. */
  readonly openShare: number
}

/** Duration of the three-way partition. */
const partitionMs = 90 * SECOND

/** The attacks measured in test/bench/README.md. */
export const fleetAttacks: readonly FleetAttack[] = [
  {
    name: 'cold boot: four hostile peers per node forward nothing',
    strangers: 4,
    loses: ({ foe }) => foe,
    openShare: 0.95
  },
  {
    name: 'covert flash: hostile peers stop forwarding during the broadcast',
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
    name: 'a three-way partition that heals after 90 seconds',
    strangers: 0,
    loses: ({ parts: [from, to], nowMs }) => from !== to && nowMs < partitionMs,
    openShare: 1
  }
]

export interface AttackResult {
  readonly honest: number
  /** Honest nodes with an all-honest path to the author. */
  readonly open: number
  /** Of these, how many have the statement. */
  readonly reached: number
  readonly medianMs: number
  readonly lastMs: number
  readonly bytesPerNode: number
}

/** Simulates an attack with the real gossip code until anti-entropy completes. */
export function simulateAttack(attack: FleetAttack, honest: number, seed: number): AttackResult {
  const random = new SeededRandom(seed)
  const nodes = Math.round(honest * (1 + attack.strangers))
  const graph = growGraph(nodes, random)
  // Node 0 is the honest author. Hostile nodes are evenly spaced in the join order.
  const isHostile = (node: number): boolean =>
    Math.floor((node * honest) / nodes) === Math.floor(((node - 1) * honest) / nodes) && node > 0
  const open = reachable(graph, isHostile)
  const outcome = runRealGossip(graph, random, {
    item: concat([Uint8Array.of(1), alloc(199).fill(7)]),
    spread: 'eager',
    forMs: 12 * MINUTE,
    isMember: (node) => !isHostile(node),
    loses: (from, to, nowMs) =>
      attack.loses({
        nowMs,
        foe: isHostile(from) || isHostile(to),
        parts: [from % 3, to % 3],
        luck: random.next()
      })
  })
  const times = [...open].map((node) => outcome.arrivedMs[node] ?? Infinity).filter(isFinite)
  const sorted = times.toSorted((a, b) => a - b)
  return {
    honest: Array.from({ length: nodes }, (_, node) => node).filter((node) => !isHostile(node))
      .length,
    open: open.size,
    reached: times.length,
    medianMs: sorted[Math.floor(sorted.length / 2)] ?? 0,
    lastMs: sorted.at(-1) ?? 0,
    bytesPerNode: outcome.bytes / nodes
  }
}

/** Nodes reachable from node 0 through honest nodes. */
function reachable({ starts, links }: Graph, isHostile: (node: number) => boolean): Set<number> {
  const found = new Set([0])
  for (const node of found) {
    for (let at = starts[node] ?? 0; at < (starts[node + 1] ?? 0); at++) {
      const other = links[at] ?? 0
      if (!isHostile(other)) found.add(other)
    }
  }
  return found
}
