import type { Random } from '../../../lib/core/base/ports.ts'
import { FANOUT } from '../../../lib/net/gossip/evidence/want-list.ts'
import { EventQueue } from './event-queue.ts'
import type { Graph } from './graph.ts'
import { hopMs, type Outcome } from './outcome.ts'

/** Frame sizes in bytes for one statement. */
export interface Sizes {
  readonly push: number
  readonly have: number
  readonly want: number
}

interface Message {
  readonly tag: 'push' | 'have' | 'want' | 'flush' | 'ask'
  readonly from: number
  readonly to: number
}

/** Fractions of dead nodes and lost messages. */
export interface NetworkFaults {
  readonly deadShare: number
  readonly lostShare: number
}

/**
 * A lightweight model of `runRealGossip` that scales to a million nodes. Nodes forward according to
 * `FANOUT` and request an announced statement once. Anti-entropy is omitted, so misses are never
 * repaired.
 */
export function runGossipModel(
  graph: Graph,
  random: Random,
  options: {
    readonly spread: 'eager' | 'lazy'
    readonly sizes: Sizes
    readonly weather?: NetworkFaults
  }
): Outcome {
  const { deadShare, lostShare } = options.weather ?? { deadShare: 0, lostShare: 0 }
  const queue = new EventQueue<Message>()
  const arrivedMs = new Float64Array(graph.nodes).fill(Infinity)
  const hops = new Int32Array(graph.nodes)
  const asked = new Uint8Array(graph.nodes)
  const dead = Uint8Array.from({ length: graph.nodes }, (_, node) =>
    Number(node > 0 && random.next() < deadShare)
  )
  const pendingHaves: (number[] | undefined)[] = []
  let [bytes, copies] = [0, 0]
  const [pushes, haves] =
    options.spread === 'eager' ? [FANOUT.eagerPush, FANOUT.eagerHave] : [0, FANOUT.lazyHave]

  const send = (tag: 'push' | 'have' | 'want', from: number, to: number, waitMs = 0): void => {
    bytes += options.sizes[tag]
    if (dead[to] === 1 || random.next() < lostShare) return
    queue.at(queue.nowMs + waitMs + hopMs(random.next()), { tag, from, to })
  }
  const receive = (node: number, from: number): void => {
    copies += 1
    if (arrivedMs[node] !== Infinity) return
    arrivedMs[node] = queue.nowMs
    hops[node] = from < 0 ? 0 : (hops[from] ?? 0) + 1
    const fanout = from < 0 ? FANOUT.ownPush : pushes + haves
    const chosen = neighbours(graph, random, { node, not: from, count: fanout })
    const pushed = from < 0 ? chosen : chosen.slice(0, pushes)
    for (const to of pushed) send('push', node, to, FANOUT.gatherMs)
    if (from < 0 || chosen.length <= pushes) return
    pendingHaves[node] = chosen.slice(pushes)
    queue.at(queue.nowMs + FANOUT.flushMs, { tag: 'flush', from: node, to: node })
  }
  receive(0, -1)
  queue.play(Infinity, ({ tag, from, to }) => {
    if (tag === 'push') receive(to, from)
    else if (tag === 'flush') {
      for (const peer of pendingHaves[to] ?? []) send('have', to, peer)
      pendingHaves[to] = undefined
    } else if (tag === 'have') {
      if (arrivedMs[to] !== Infinity || asked[to] === 1) return
      asked[to] = 1
      queue.at(queue.nowMs + FANOUT.askEveryMs, { tag: 'ask', from: to, to: from })
    } else if (tag === 'ask') {
      asked[from] = 0
      if (arrivedMs[from] === Infinity) send('want', from, to)
    } else send('push', to, from, FANOUT.gatherMs)
  })
  const farthest = hops.reduce((a, b) => Math.max(a, b), 0)
  return { nodes: graph.nodes - sum(dead), arrivedMs, hops: farthest, bytes, copies }
}

function sum(marks: Uint8Array): number {
  return marks.reduce((total, mark) => total + mark, 0)
}

/** Picks up to `count` distinct random neighbours. */
function neighbours(
  { starts, links }: Graph,
  random: Random,
  { node, not, count }: { node: number; not: number; count: number }
): number[] {
  const [from, to] = [starts[node] ?? 0, starts[node + 1] ?? 0]
  const left = Array.from(links.subarray(from, to)).filter((other) => other !== not)
  const picked: number[] = []
  while (picked.length < count && left.length > 0) {
    const [neighbour] = left.splice(Math.floor(random.next() * left.length), 1)
    if (neighbour !== undefined) picked.push(neighbour)
  }
  return picked
}
