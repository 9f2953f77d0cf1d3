import type { Random } from '../../../lib/core/base/ports.ts'
import { peersInMax, peersOutMax } from '../../../lib/core/base/limits.ts'

/** The connection graph: neighbours of node i are `links[starts[i] .. starts[i + 1])`. */
export interface Graph {
  readonly nodes: number
  readonly starts: Int32Array
  readonly links: Int32Array
}

/** Outbound connections found by lookup; the other four are dialled by key. */
export const dialled = peersOutMax - 4

/**
 * Adds nodes one at a time. Each dials twelve random earlier nodes, skipping any with 32 inbound
 * connections.
 */
export function growGraph(nodes: number, random: Random): Graph {
  const [from, to] = [new Int32Array(nodes * dialled), new Int32Array(nodes * dialled)]
  const inbound = new Uint8Array(nodes)
  const degree = new Int32Array(nodes + 1)
  let edges = 0
  const peers = new Set<number>()
  for (let node = 1; node < nodes; node++) {
    peers.clear()
    const wanted = Math.min(dialled, node)
    for (let tries = 0; peers.size < wanted && tries < 8 * dialled; tries++) {
      const other = Math.floor(random.next() * node)
      if (peers.has(other) || (inbound[other] ?? 0) >= peersInMax) continue
      peers.add(other)
      inbound[other] = (inbound[other] ?? 0) + 1
      from[edges] = node
      to[edges++] = other
      degree[node] = (degree[node] ?? 0) + 1
      degree[other] = (degree[other] ?? 0) + 1
    }
  }
  return graphOf(nodes, { from, to, degree, edges })
}

/** An edge list with each node's degree. */
export interface Edges {
  readonly from: Int32Array
  readonly to: Int32Array
  readonly degree: Int32Array
  readonly edges: number
}

export function graphOf(nodes: number, { from, to, degree, edges }: Edges): Graph {
  const starts = new Int32Array(nodes + 1)
  for (let node = 0; node < nodes; node++)
    starts[node + 1] = (starts[node] ?? 0) + (degree[node] ?? 0)
  const next = starts.slice()
  const links = new Int32Array(2 * edges)
  for (let edge = 0; edge < edges; edge++) {
    const [a, b] = [from[edge] ?? 0, to[edge] ?? 0]
    links[next[a]!++] = b
    links[next[b]!++] = a
  }
  return { nodes, starts, links }
}
