import { alloc, concat } from '../../lib/core/base/bytes.ts'
import { shardBitsFor } from '../../lib/net/gossip/discovery/topic-shards.ts'
import { encodeHave, encodePush, encodeWant } from '../../lib/core/records/frames/evidence.ts'
import { SeededRandom } from '../../lib/publisher/sim/random.ts'
import { growGraph } from './scale/graph.ts'
import { runGossipModel, type Sizes } from './scale/model.ts'
import { growShards, splitting } from './scale/shards.ts'
import { rowOf, type Row } from './scale/outcome.ts'
import { runRealGossip } from './scale/real-gossip.ts'
import { readFlags } from '../support/flags.ts'

/**
 * Measures how one statement propagates through 1,000 to 1,000,000 nodes.
 *
 *   npm run bench -- scale [--most 1000000] [--seed 1]
 *
 * Up to 10,000 nodes, the real gossip code runs in simulated time and validates a simplified model;
 * larger networks use only the model. A hop takes 20 to 280 ms. Byte counts exclude transport
 * overhead.
 */
const { values } = readFlags({
  options: {
    most: { type: 'string', default: '1000000' },
    seed: { type: 'string', default: '1' }
  }
})
const maxNodes = Number(values.most)
const seed = Number(values.seed)
const maxRealNodes = 10_000
/** Allowed relative difference between the medians of the model and the real code. */
const modelTolerance = 0.25
/** Allowed ratio of bytes per node between the largest and smallest networks. */
const maxGrowth = 1.1
const size = 200
const playMs = 60_000

const item = concat([Uint8Array.of(1), alloc(size - 1).fill(7)])
const ref = { type: 50, subject: alloc(8), a: 0, b: 0, c: 0 }
const sizes: Sizes = {
  push: encodePush([item]).byteLength,
  have: encodeHave({ set: ref, sids: [alloc(8)] }).byteLength,
  want: encodeWant([alloc(8)]).byteLength
}
const print = (line: string): void => void process.stdout.write(`${line}\n`)

function show(row: Row): void {
  const cells = [
    row.nodes.toLocaleString('en').padStart(9),
    row.how.padEnd(28),
    `${(row.medianMs / 1_000).toFixed(2)} s`.padStart(8),
    `${(row.lastMs / 1_000).toFixed(2)} s`.padStart(8),
    String(row.hops).padStart(5),
    `${(100 * row.reachedShare).toFixed(3)} %`.padStart(10),
    row.bytesPerNode.toFixed(0).padStart(8),
    row.copies.toFixed(2).padStart(7)
  ]
  print(cells.join(' '))
}

/** Runs the model with sharded discovery, where half the nodes assume twice as many shards. */
function sharded(nodes: number): Row {
  const graph = growShards(nodes, new SeededRandom(seed), splitting(shardBitsFor(nodes, 0)))
  const random = new SeededRandom(seed + 4)
  const row = rowOf(runGossipModel(graph, random, { spread: 'eager', sizes }), 'eager, in shards')
  if (row.reachedShare < 0.999) failures.push(`${nodes} nodes in shards: many never got it`)
  return row
}

const failures: string[] = []
print(`one statement of ${size} bytes, seed ${seed}`)
print(
  `${'nodes'.padStart(9)} ${'how'.padEnd(28)}   median     last  hops    reached  B/node  copies`
)
for (const spread of ['eager', 'lazy'] as const) {
  const models: Row[] = []
  for (let nodes = 1_000; nodes <= maxNodes; nodes *= 10) {
    const graph = growGraph(nodes, new SeededRandom(seed))
    const model = rowOf(
      runGossipModel(graph, new SeededRandom(seed + 1), { spread, sizes }),
      `${spread}, model`
    )
    models.push(model)
    if (nodes <= maxRealNodes) {
      const quiet = runRealGossip(graph, new SeededRandom(seed), {
        item: null,
        spread,
        forMs: playMs
      })
      const perMinute = (quiet.bytes / nodes / playMs) * 60_000
      if (spread === 'eager') print(`${nodes} nodes, idle: ${perMinute.toFixed(0)} B/min each`)
      const random = new SeededRandom(seed + 2)
      const real = rowOf(
        runRealGossip(graph, random, { item, spread, forMs: playMs }),
        `${spread}, real code`
      )
      show(real)
      if (real.reachedShare < 1) failures.push(`${nodes} nodes: some never got it`)
      const near = Math.abs(model.medianMs / real.medianMs - 1)
      if (near > modelTolerance)
        failures.push(`${nodes} nodes: the model is off by ${(100 * near).toFixed(0)} %`)
    }
    show(model)
    if (spread === 'eager') {
      const weather = { deadShare: 0.2, lostShare: 0.02 }
      const random = new SeededRandom(seed + 3)
      show(
        rowOf(
          runGossipModel(graph, random, { spread, sizes, weather }),
          'eager, 20 % dead, 2 % lost'
        )
      )
      if (nodes >= maxRealNodes) show(sharded(nodes))
    }
  }
  const [least, last] = [models[0], models.at(-1)]
  if (least !== undefined && last !== undefined) {
    const flat = last.bytesPerNode / least.bytesPerNode
    const many = last.nodes.toLocaleString('en')
    print(`${spread}: bytes per node, ${many} over 1,000 nodes: ${flat.toFixed(3)}`)
    if (flat > maxGrowth) failures.push(`bytes per node grow with the network: ${flat.toFixed(2)}`)
  }
}
print(failures.length === 0 ? 'ok' : `not ok: ${failures.join('; ')}`)
process.exitCode = failures.length === 0 ? 0 : 1
