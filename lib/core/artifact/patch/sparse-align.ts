/**
 * Aligns a target to its source in whole blocks, with a sparse index. For a hotfix: it is about
 * eight times as fast as the hash matcher, and patches of large programs are up to half as large again.
 */
import type { Bytes } from '../../base/bytes.ts'
import { MIB } from '../../base/units.ts'
import type { PatchOp } from './align.ts'
import { countDifferent, viewOf } from './unchanged-runs.ts'

/** Also the distance between indexed positions of the source. */
const blockBytes = 32
/** A block with at most this many different bytes keeps the alignment without a search. */
const maxAlignedDifferent = 10
/** A block with more different bytes compresses better as literals. */
const maxCopiedDifferent = 18
/** A new alignment must have `minGain` fewer different bytes than the old one in `trialBytes`. */
const trialBytes = 128
const minGain = 24
/** Lookups for a block that follows an aligned one. Without recent success, a block gets only one. */
const eagerLookups = 16
/** Each failed search lengthens the pause of eager searches by this many aligned blocks. */
const blocksPerFailure = 4
/** The longest such pause, in blocks. */
const pauseMax = 512
/** The low bits of an index entry repeat part of the hash, which avoids most reads of the source. */
const checkBits = 8
const checkMask = 2 ** checkBits - 1

/** From target position `start` on, the source is `offset` bytes further on. */
interface Alignment {
  readonly start: number
  readonly offset: number
}

/** Returns operations that produce all of `target` from `source`, which has at most 128 MiB. */
export function alignSparsely(
  source: Bytes,
  target: Bytes,
  onProgress: (bytes: number) => void
): readonly PatchOp[] {
  if (target.length === 0) return []
  const matcher = new BlockMatcher(source, target)
  const alignments: Alignment[] = []
  // The first operation cannot seek, so the first block is always literal.
  let current: Alignment = { start: blockBytes, offset: 0 }
  let pause = 0
  for (let k = blockBytes; k + trialBytes <= target.length; k += blockBytes) {
    if (k % MIB === 0) onProgress(k)
    if (matcher.different(k, current.offset) <= maxAlignedDifferent) {
      if (pause > 0) pause -= 1
      continue
    }
    const tries = pause <= blocksPerFailure ? eagerLookups : 1
    const offset = matcher.search(k, current.offset, tries)
    pause = offset === current.offset ? Math.min(pause + blocksPerFailure, pauseMax) : 0
    if (offset === current.offset) continue
    let start = k
    for (; start > current.start; start -= blockBytes) {
      const before = start - blockBytes
      if (matcher.different(before, offset) >= matcher.different(before, current.offset)) break
    }
    alignments.push(current)
    current = { start, offset }
  }
  return toOps(matcher, [...alignments, current], target.length)
}

function toOps(matcher: BlockMatcher, alignments: readonly Alignment[], size: number): PatchOp[] {
  const ops: PatchOp[] = []
  let copy = { k: 0, at: 0, size: 0 }
  for (const [index, { start, offset }] of alignments.entries()) {
    const end = alignments[index + 1]?.start ?? size
    for (let k = start; k + blockBytes <= end; k += blockBytes) {
      if (matcher.different(k, offset) > maxCopiedDifferent) continue
      const [extra, seek] = [k - copy.k - copy.size, k + offset - copy.at - copy.size]
      if (extra !== 0 || seek !== 0) {
        ops.push({ copy: copy.size, extra, seek })
        copy = { k, at: k + offset, size: 0 }
      }
      copy.size += blockBytes
    }
  }
  return [...ops, { copy: copy.size, extra: size - copy.k - copy.size, seek: 0 }]
}

class BlockMatcher {
  readonly #views: { readonly source: DataView; readonly target: DataView }
  readonly #sourceSize: number
  /** For each hash, the number of a source block, followed by `checkBits`. */
  readonly #index: Int32Array
  readonly #shift: number
  #phase = 0

  constructor(source: Bytes, target: Bytes) {
    this.#views = { source: viewOf(source), target: viewOf(target) }
    this.#sourceSize = source.length
    const blocks = Math.floor(source.length / blockBytes)
    this.#shift = Math.clz32(blocks | 1)
    this.#index = new Int32Array(2 ** (32 - this.#shift))
    for (let block = 0; block < blocks; block += 1) {
      const hash = hashGram(this.#views.source, block * blockBytes)
      this.#index[hash >>> this.#shift] = (block << checkBits) | (hash & checkMask)
    }
  }

  /** Counts the target's bytes from `k` that differ from the source's; all, if it has none there. */
  different(k: number, offset: number, size = blockBytes): number {
    const at = k + offset
    return at < 0 || at + size > this.#sourceSize ? size : countDifferent(this.#views, at, k, size)
  }

  /** Returns a clearly better offset for the bytes from `k`, or else the `current` one. */
  search(k: number, current: number, tries: number): number {
    for (let left = tries; left > 0; left -= 1) {
      // One position in each block of a match is indexed, so searches take all positions in turn.
      this.#phase = (this.#phase + 1) % blockBytes
      const gram = k + this.#phase
      const hash = hashGram(this.#views.target, gram)
      const entry = this.#index[hash >>> this.#shift] as number
      const offset = (entry >>> checkBits) * blockBytes - gram
      if (((entry ^ hash) & checkMask) !== 0 || offset === current) continue
      const gain = this.different(k, current, trialBytes) - this.different(k, offset, trialBytes)
      if (gain >= minGain) return offset
    }
    return current
  }
}

/** Hashes twelve bytes. */
function hashGram(view: DataView, at: number): number {
  let hash = 0
  for (let i = 0; i < 12; i += 4) {
    hash = Math.imul(hash ^ view.getInt32(at + i, true), 0x9e3779b1)
    hash ^= hash >>> 15
  }
  return hash
}
