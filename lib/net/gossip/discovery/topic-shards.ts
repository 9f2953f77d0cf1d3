/** Derives the DHT topics of a network. Large fleets are split across several topics (shards). */
import { fromText, type Bytes } from '../../../core/base/bytes.ts'
import { hash } from '../../../core/trust/hash.ts'

/** A DHT topic to look up, to announce on, or both. */
export interface TopicSubscription {
  readonly topic: Bytes
  readonly announces: boolean
  /** Defaults to true. */
  readonly looksUp?: boolean
}

/** Limited because the records of a topic are stored on only twenty DHT nodes. */
const nodesPerTopic = 2_048
const bitsMax = 16

/** With 0 bits, the network-wide topic. Topics do not depend on time, so clock skew is harmless. */
export function discoveryTopic(network: Bytes, bits = 0, shard = 0): Bytes {
  return hash([fromText('upswell/topic/1'), Uint8Array.of(bits, shard >> 8, shard & 255)], network)
}

/** The topic of the installations that offer a tree or, for null, of the seeders and publishers. */
export function sourceTopic(network: Bytes, tree: Bytes | null): Bytes {
  return hash([fromText('upswell/sources/1'), ...(tree === null ? [] : [tree])], network)
}

/** Log2 of the shard count for a fleet of `nodes`. Keeps `currentBits` while it is adequate. */
export function shardBitsFor(nodes: number, currentBits: number): number {
  const isUnderfull = currentBits > 0 && nodes * 2 < nodesPerTopic * 2 ** currentBits
  const isOverfull = nodes > nodesPerTopic * 2 ** currentBits
  if (!isOverfull && !isUnderfull) return currentBits
  let bits = 0
  while (bits < bitsMax && nodes > nodesPerTopic * 2 ** bits) bits++
  // Hysteresis: shrink only when the shards are less than a quarter full.
  return isUnderfull && nodes * 4 >= nodesPerTopic * 2 ** currentBits ? currentBits : bits
}

/**
 * The topics a node joins: its own shard and, in rotation, another shard or the network-wide topic.
 * The rotation connects the shards and nodes with different size estimates. Shard 0 also announces
 * on the network-wide topic, for new nodes that do not know the fleet size.
 */
export function topicsForNode(
  network: Bytes,
  key: Bytes,
  { bits, turn }: { readonly bits: number; readonly turn: number }
): readonly TopicSubscription[] {
  const networkWide = { topic: discoveryTopic(network), announces: true }
  if (bits === 0) return [networkWide]
  const shards = 2 ** bits
  const own = shardForKey(network, key, bits)
  const other = (own + (turn % shards)) % shards
  const bridge = other === own ? discoveryTopic(network) : discoveryTopic(network, bits, other)
  return [
    { topic: discoveryTopic(network, bits, own), announces: true },
    ...(own === 0 ? [networkWide] : []),
    ...(own === 0 && other === own ? [] : [{ topic: bridge, announces: false }])
  ]
}

/** Uses the per-boot swarm key, so the shard reveals nothing about the reporting key. */
export function shardForKey(network: Bytes, key: Bytes, bits: number): number {
  const [high = 0, low = 0] = hash([network, key])
  return ((high << 8) | low) >> (16 - bits)
}
