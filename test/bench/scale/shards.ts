import { alloc, toHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import { peersInMax } from '../../../lib/core/base/limits.ts'
import type { Random } from '../../../lib/core/base/ports.ts'
import { topicsForNode } from '../../../lib/net/gossip/discovery/topic-shards.ts'
import { hash } from '../../../lib/core/trust/hash.ts'
import { dialled, graphOf, type Graph } from './graph.ts'

const network = alloc(32).fill(3)

/**
 * Builds a graph with sharded discovery: each node dials twelve peers announced under its topics.
 * `bitsOf` gives each node's shard bits, which vary with its own census.
 */
export function growShards(nodes: number, random: Random, bitsOf: (node: number) => number): Graph {
  const [from, to] = [new Int32Array(nodes * dialled), new Int32Array(nodes * dialled)]
  const inbound = new Uint8Array(nodes)
  const degree = new Int32Array(nodes)
  let edges = 0
  const announced = new Map<string, number[]>()
  for (let node = 0; node < nodes; node++) {
    const turn = Math.floor(random.next() * 65_536)
    const meetings = topicsForNode(network, keyOf(node), { bits: bitsOf(node), turn })
    const lookups = meetings.map(({ topic, announces }) => {
      const name = toHex(topic)
      const there = announced.get(name) ?? []
      announced.set(name, there)
      return { there, announces }
    })
    const peers = new Set<number>([node])
    for (let tries = 0; peers.size <= dialled && tries < 8 * dialled; tries++) {
      const { there = [] } = lookups[Math.floor(random.next() * lookups.length)] ?? {}
      const other = there[Math.floor(random.next() * there.length)]
      if (other === undefined || peers.has(other) || (inbound[other] ?? 0) >= peersInMax) continue
      peers.add(other)
      inbound[other] = (inbound[other] ?? 0) + 1
      from[edges] = node
      to[edges++] = other
      degree[node] = (degree[node] ?? 0) + 1
      degree[other] = (degree[other] ?? 0) + 1
    }
    for (const { there, announces } of lookups) if (announces) there.push(node)
  }
  return graphOf(nodes, { from, to, degree, edges })
}

/** Models a shard split that only half of the nodes have noticed. */
export const splitting =
  (bits: number) =>
  (node: number): number =>
    bits + (node & 1)

function keyOf(node: number): Bytes {
  return hash([Uint8Array.of(node & 255, (node >> 8) & 255, node >> 16)])
}
