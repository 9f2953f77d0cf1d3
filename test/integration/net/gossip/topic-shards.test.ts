/** Tests how large fleets are split across discovery topics. */
import { assert, integer, property } from 'fast-check'
import test from 'brittle'
import { alloc, toHex } from '../../../../lib/core/base/bytes.ts'
import {
  topicsForNode,
  shardBitsFor,
  shardForKey,
  discoveryTopic
} from '../../../../lib/net/gossip/discovery/topic-shards.ts'
import { SeededRandom } from '../../../../lib/publisher/sim/random.ts'
import type { Graph } from '../../../bench/scale/graph.ts'
import { growShards, splitting } from '../../../bench/scale/shards.ts'
import { pairOf } from '../../../support/net/test-network.ts'

const network = alloc(32).fill(3)
const keys = Array.from({ length: 400 }, (_, number) => pairOf(`node ${number}`).key)

test('up to 2,048 nodes share one topic, and a million use 512', async (t) => {
  t.alike(
    [0, 1, 2_048, 2_049, 4_097, 1_000_000].map((nodes) => shardBitsFor(nodes, 0)),
    [0, 0, 0, 1, 2, 9]
  )
  t.is(shardBitsFor(1_500, 1), 1, 'a slightly smaller fleet keeps its shards')
  t.is(shardBitsFor(900, 1), 0)
  await assert(
    property(integer({ min: 1, max: 4e6 }), integer({ min: 0, max: 12 }), (nodes, now) => {
      const bits = shardBitsFor(nodes, now)
      return nodes <= 2_048 * 2 ** bits && shardBitsFor(nodes, bits) === bits
    })
  )
})

test('a node announces in its own shard and looks up the others in turn', (t) => {
  const bits = 2
  const bridges = new Set<string>()
  for (const key of keys) {
    const own = shardForKey(network, key, bits)
    for (let turn = 0; turn < 4; turn++) {
      const meetings = topicsForNode(network, key, { bits, turn })
      const announced = meetings
        .filter(({ announces }) => announces)
        .map(({ topic }) => toHex(topic))
      const expected = [
        discoveryTopic(network, bits, own),
        ...(own === 0 ? [discoveryTopic(network)] : [])
      ]
      if (announced.join() !== expected.map(toHex).join()) t.fail(`turn ${turn} of shard ${own}`)
      for (const { topic, announces } of meetings) {
        if (!announces) bridges.add(`${own} ${toHex(topic).slice(0, 8)}`)
      }
    }
  }
  t.is(bridges.size, 4 * 4 - 1, 'each shard visits every other shard and the global topic')
  const sizes = [0, 1, 2, 3].map((shard) => {
    return keys.filter((key) => shardForKey(network, key, bits) === shard).length
  })
  t.ok(Math.min(...sizes) > 60, `${sizes.join(', ')} nodes`)
  t.is(topicsForNode(network, keys[0]!, { bits: 0, turn: 9 }).length, 1)
})

test('the network stays connected while half the nodes use twice as many shards', (t) => {
  const nodes = 9_000
  for (const bits of [2, 3]) {
    const graph = growShards(nodes, new SeededRandom(bits), splitting(bits))
    const { found, steps } = reachable(graph)
    t.is(found, nodes, `all are reached, in ${steps} steps`)
    t.ok(steps <= 8)
  }
})

/** Breadth-first search from node 0: the number of nodes reached and the depth. */
function reachable({ starts, links }: Graph): { readonly found: number; readonly steps: number } {
  const found = new Set([0])
  let [frontier, steps] = [[0], -1]
  for (; frontier.length > 0; steps++) {
    const next: number[] = []
    for (const node of frontier) {
      for (const other of links.subarray(starts[node], starts[node + 1])) {
        if (found.has(other)) continue
        found.add(other)
        next.push(other)
      }
    }
    frontier = next
  }
  return { found: found.size, steps }
}
