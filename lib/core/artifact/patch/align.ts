/** Computes the copy and literal operations of a patch, in the style of bsdiff. */
import type { Bytes } from '../../base/bytes.ts'
import { commonLength } from './unchanged-runs.ts'

/** Finds where the target's bytes occur in the source. */
export interface Matches {
  readonly source: Bytes
  readonly target: Bytes
  /** Size of the best match at `k`. The current alignment continues at source offset `wanted`. */
  size(k: number, wanted: number): number
  /** Source offset of the match that `size` has just found. */
  at(k: number): number
  /** Like `at`, but an equally long match closer to `wanted` if there is one. */
  nearest(k: number, wanted: number): number
}

/**
 * A new alignment must beat the current one by more than `threshold` bytes, plus `perBit` per bit
 * of seek distance, since long seeks cost more to encode.
 */
export interface AlignmentParams {
  readonly threshold: number
  readonly perBit: number
  /** Bytes between searches, at first and after many misses. Both are odd. */
  readonly minStride: number
  readonly maxStride: number
}

/** One patch step: copy with differences, append literals, then seek in the source. */
export interface PatchOp {
  readonly copy: number
  readonly extra: number
  readonly seek: number
}

/** Consecutive steps without progress before giving up on a repetitive region (zero pages). */
const stuckAfter = 100
const stuckStep = 8
/** No search is made where the current alignment matches at least this many bytes exactly. */
const minExactRun = 8
/** After this many failed searches the stride grows by two bytes. */
const missesPerStride = 128

/**
 * Aligns the target to the source with approximate extension (Percival: Naive differences of
 * executable code, 2003). The operations cover the whole target, and each produces at least one
 * byte. `paramsAt` gives the parameters for a target offset.
 */
export function alignTarget(
  matches: Matches,
  paramsAt: (k: number) => AlignmentParams
): readonly PatchOp[] {
  const { source, target } = matches
  const [n, end] = [source.length, target.length]
  const alignment = new Alignment(matches)
  let scan = 0
  let size = 0
  let matchAt = 0
  while (scan < end) {
    // The target range for which the current alignment has source bytes.
    const { offset } = alignment
    const min = offset < 0 ? -offset : 0
    const max = n - offset
    let score = 0
    let stalledSteps = 0
    let tries = 0
    scan += size
    for (let k = scan; scan < end;) {
      const run = alignment.run(scan)
      if (run >= minExactRun) {
        size = run
        score = run
        break
      }
      const { threshold, perBit, minStride, maxStride } = paramsAt(scan)
      const lastSize = size
      const lastAt = matchAt
      const lastScore = score
      size = matches.size(scan, scan + offset)
      matchAt = matches.at(scan)
      const stop = scan + size < max ? scan + size : max
      if (k < min) k = min < stop ? min : stop
      for (; k < stop; k += 1) {
        // Branch-free: adds 1 if the bytes are equal.
        score += (((source[k + offset] as number) ^ (target[k] as number)) - 1) >>> 31
      }
      if (k < scan + size) k = scan + size
      if (size === score && size > 0) break
      if (size > score + threshold) {
        const near = matches.nearest(scan, scan + offset)
        if (size > score + threshold + perBit * distanceBits(near - scan - offset)) {
          matchAt = near
          break
        }
      }
      // Avoids quadratic time on a run of zeros with a few changed bytes.
      const isStalled =
        isSmall(lastSize - size) &&
        isSmall(lastScore - score) &&
        isSmall(matchAt - lastAt) &&
        score <= size
      stalledSteps = isStalled ? stalledSteps + 1 : 0
      if (stalledSteps > stuckAfter) break
      // The stride is odd because only even source offsets may be indexed. Skipped bytes are
      // recovered when the next match is extended backwards.
      const stride = Math.min(minStride + 2 * Math.floor(tries / missesPerStride), maxStride)
      tries += 1
      for (const next = Math.min(end, scan + stride); scan < next; scan += 1) {
        const isCounted = scan < k && scan >= min && scan < max
        if (isCounted && source[scan + offset] === target[scan]) score -= 1
      }
      if (k < scan) k = scan
    }
    if (size !== score || scan === end) alignment.close(scan, matchAt)
  }
  return alignment.ops
}

/** Integer log2 of the absolute distance. */
function distanceBits(distance: number): number {
  return 31 - Math.clz32(Math.abs(distance) | 1)
}

function isSmall(change: number): boolean {
  return change >= 0 && change <= stuckStep
}

/** The current alignment and the operations emitted so far. */
class Alignment {
  readonly ops: PatchOp[] = []
  readonly #matches: Matches
  #lastScan = 0
  #lastSourcePos = 0
  #offset = 0

  constructor(matches: Matches) {
    this.#matches = matches
  }

  /** Source position minus target position. */
  get offset(): number {
    return this.#offset
  }

  /** Number of bytes from `scan` that match exactly under the current alignment. */
  run(scan: number): number {
    const { source, target } = this.#matches
    const sourcePos = scan + this.#offset
    const max = sourcePos < 0 ? 0 : Math.min(target.length - scan, source.length - sourcePos)
    return commonLength(this.#matches, sourcePos, scan, max)
  }

  /** Ends the current alignment and starts one that maps target `scan` to source `matchAt`. */
  close(scan: number, matchAt: number): void {
    const { target } = this.#matches
    const isEnd = scan === target.length
    let forward = this.#forward(scan)
    let backward = isEnd ? 0 : this.#backward(scan, matchAt)
    const overlap = this.#lastScan + forward - (scan - backward)
    if (overlap > 0) {
      const split = this.#split(scan, matchAt, forward, backward)
      forward -= overlap - split
      backward -= split
    }
    const extra = scan - backward - (this.#lastScan + forward)
    const seek = isEnd ? 0 : matchAt - backward - (this.#lastSourcePos + forward)
    this.#push({ copy: forward, extra, seek })
    if (isEnd) {
      this.#end()
      return
    }
    this.#lastScan = Math.max(this.#lastScan, scan - backward)
    this.#lastSourcePos = matchAt - (scan - this.#lastScan)
    this.#offset = matchAt - scan
  }

  /** Every operation must produce output, so an empty one is merged into the previous seek. */
  #push(op: PatchOp): void {
    if (op.copy + op.extra > 0) {
      this.ops.push(op)
      return
    }
    const last = this.ops.pop()
    if (last !== undefined) this.ops.push({ ...last, seek: last.seek + op.seek })
    else if (op.seek !== 0) {
      // There is no previous operation to carry the seek, so emit the first byte as a literal.
      this.ops.push({ copy: 0, extra: 1, seek: op.seek + 1 })
      this.#lastScan = 1
    }
  }

  /** Clears the seek of the last operation. */
  #end(): void {
    const last = this.ops.pop()
    if (last !== undefined) this.ops.push({ ...last, seek: 0 })
  }

  /** Best length to extend the old alignment forwards. */
  #forward(scan: number): number {
    const { source } = this.#matches
    const [from, sourcePos] = [this.#lastScan, this.#lastSourcePos]
    const max = Math.min(scan - from, source.length - sourcePos)
    let best = 0
    let length = 0
    // Each turn takes a run of equal bytes, and the different byte that ends it.
    for (let i = 0, value = 0; i < max; i += 1, value -= 1) {
      const same = commonLength(this.#matches, sourcePos + i, from + i, max - i)
      value += same
      i += same
      if (value <= best) continue
      best = value
      length = i
    }
    return length
  }

  /** Best length to extend the new alignment backwards. */
  #backward(scan: number, matchAt: number): number {
    const { source, target } = this.#matches
    const max = Math.min(scan - this.#lastScan, matchAt)
    let best = 0
    let length = 0
    for (let i = 1, value = 0; i <= max; i += 1) {
      value += source[matchAt - i] === target[scan - i] ? 1 : -1
      if (value <= best) continue
      best = value
      length = i
    }
    return length
  }

  /** How much of an overlap stays with the old alignment. */
  #split(scan: number, matchAt: number, forward: number, backward: number): number {
    const { source, target } = this.#matches
    const overlap = this.#lastScan + forward - (scan - backward)
    const from = this.#lastScan + forward - overlap
    const oldPos = this.#lastSourcePos + forward - overlap
    const newPos = matchAt - backward
    let best = 0
    let length = 0
    for (let i = 0, value = 0; i < overlap;) {
      if (target[from + i] === source[oldPos + i]) value += 1
      if (target[scan - backward + i] === source[newPos + i]) value -= 1
      i += 1
      if (value <= best) continue
      best = value
      length = i
    }
    return length
  }
}
