/** Rarest-first block selection. */

/** A peer that is downloading the same core. */
export interface Downloader {
  /** An id derived from the peer's public key, so all nodes agree on it. */
  readonly id: number
  has(block: number): boolean
}

export interface Rarity {
  /** This node's id. */
  readonly id: number
  readonly downloaders: readonly Downloader[]
}

export interface SelectionCriteria {
  /** The peer has the whole core. */
  readonly isWhole: boolean
  /** Number of the block's proof hashes that are already in flight. */
  readonly repeated: (block: number) => number
}

/** Limits how many ties are compared by proof cost, so early blocks are not left until last. */
const maxTies = 128

/**
 * Picks the next block to request from a peer's candidates, or null if there are none.
 *
 * A seeder is the bottleneck when many nodes download at once, so it should send each block only
 * once. Blocks that no other downloader has come first, starting with those that rendezvous hashing
 * assigns to this node. Downloaders then exchange blocks. Ties go to the cheapest proof, then to
 * the lowest index.
 */
export function pickRarestBlock(
  blocks: Iterable<number>,
  { id, downloaders }: Rarity,
  { isWhole, repeated }: SelectionCriteria
): number | null {
  let best: number | null = null
  let bestCost = Infinity
  let bestOverlap = Infinity
  let ties = 0
  for (const block of blocks) {
    const copies = downloaders.reduce((sum, peer) => sum + (peer.has(block) ? 1 : 0), 0)
    let cost = isWhole ? 2 * copies : copies - 1
    // Another downloader is probably fetching this block. Rank it later, in a per-node order.
    if (isWhole && copies === 0 && !isAssigned(block, id, downloaders))
      cost = 1 + mix(~id, block) / 2 ** 33
    if (cost > bestCost) continue
    const overlap = repeated(block)
    if (cost < bestCost || overlap < bestOverlap)
      [best, bestCost, bestOverlap] = [block, cost, overlap]
    if (cost > 0) continue
    ties += 1
    if (bestOverlap === 0 || ties >= maxTies) break
  }
  return best
}

/** Rendezvous hashing: a block is assigned to the downloader with the highest hash. */
function isAssigned(block: number, id: number, downloaders: readonly Downloader[]): boolean {
  const own = mix(id, block)
  return downloaders.every((peer) => mix(peer.id, block) < own || peer.id === id)
}

/** The MurmurHash3 finaliser over both inputs. */
function mix(id: number, block: number): number {
  let x = id ^ Math.imul(block + 1, 0x9e3779b1)
  x = Math.imul(x ^ (x >>> 16), 0x85ebca6b)
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35)
  return (x ^ (x >>> 16)) >>> 0
}
