/** A core has fewer than 2^32 blocks. */
const maxLevels = 32

/**
 * Estimates the redundancy between the Merkle proofs of concurrent requests. A proof holds the
 * sibling hashes up to the first locally known node, so two requests that share an unknown path
 * both carry its hashes, at 40 bytes per level. With twenty sequential requests in flight each
 * block carries six to eight hashes; with scattered ones, one or two.
 */
export class ProofOverlap {
  /** Ancestors of stored blocks. Their children are verified. */
  readonly #known = new Set<number>()

  /** Records a stored block. */
  add(block: number): void {
    for (let level = 1; level < maxLevels; level += 1) {
      const node = ancestorId(block, level)
      if (this.#known.has(node)) return
      this.#known.add(node)
    }
  }

  /** Number of hashes in the proof of `block` that an in-flight block will also bring. */
  repeated(block: number, inflight: readonly number[]): number {
    let shared = maxLevels
    for (const other of inflight) shared = Math.min(shared, maxLevels - Math.clz32(block ^ other))
    let level = shared
    while (level < maxLevels && !this.#known.has(ancestorId(block, level))) level += 1
    return level - shared
  }
}

/** A unique id for the ancestor of a block at the given level. */
function ancestorId(block: number, level: number): number {
  return (block >>> level) * maxLevels + level
}
