import { fromText, type Bytes } from '../../base/bytes.ts'
import { hash } from '../../trust/hash.ts'

/** A topic of the DHT that a node looks up, and perhaps announces itself under. */
export interface Meeting {
  readonly topic: Bytes
  readonly announces: boolean
}

/** Nodes that one topic is good for: its records lie on twenty nodes of the DHT. */
const perTopic = 2_048
const bitsMax = 16

/** The topic of one shard; 0 bits: the one of the whole network. No date: no clock misses it. */
export function topicOf(network: Bytes, bits = 0, shard = 0): Bytes {
  return hash([fromText('upswell/topic/1'), Uint8Array.of(bits, shard >> 8, shard & 255)], network)
}

/** A fleet of `nodes` falls into 2 to this power shards; `now` stays while it will do. */
export function shardBitsFor(nodes: number, now: number): number {
  const isRoomy = now > 0 && nodes * 2 < perTopic * 2 ** now
  const isTight = nodes > perTopic * 2 ** now
  if (!isTight && !isRoomy) return now
  let bits = 0
  while (bits < bitsMax && nodes > perTopic * 2 ** bits) bits++
  // Half empty is no reason to move everybody; a quarter full is.
  return isRoomy && nodes * 4 >= perTopic * 2 ** now ? now : bits
}

/**
 * Where a node meets others: in its own shard, and by turns in one of the others or in the topic of
 * the whole network, so that no shard stands alone and those that count the fleet otherwise are
 * met too. The first shard also keeps the door open for newcomers, who know no size yet.
 */
export function meetingsFor(
  network: Bytes,
  key: Bytes,
  { bits, turn }: { readonly bits: number; readonly turn: number }
): readonly Meeting[] {
  const whole = { topic: topicOf(network), announces: true }
  if (bits === 0) return [whole]
  const shards = 2 ** bits
  const own = shardOf(network, key, bits)
  const other = (own + (turn % shards)) % shards
  const bridge = other === own ? topicOf(network) : topicOf(network, bits, other)
  return [
    { topic: topicOf(network, bits, own), announces: true },
    ...(own === 0 ? [whole] : []),
    ...(own === 0 && other === own ? [] : [{ topic: bridge, announces: false }])
  ]
}

/** By the key of connections, fresh per boot: a shard tells nothing of the reporting key. */
export function shardOf(network: Bytes, key: Bytes, bits: number): number {
  const [high = 0, low = 0] = hash([network, key])
  return ((high << 8) | low) >> (16 - bits)
}
