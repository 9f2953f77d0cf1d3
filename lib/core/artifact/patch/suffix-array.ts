import type { Bytes } from '../../base/bytes.ts'

/**
 * Builds the suffix array of `text`. With `step` 2 it indexes only even offsets, which halves time
 * and memory; a trailing odd byte is ignored.
 *
 * Uses SA-IS (Nong, Zhang, Chan: Linear Suffix Array Construction by Almost Pure Induced-Sorting,
 * 2009) with the sign marking of Mori's `sais`: linear time and about 8 bytes per suffix. There is
 * no sentinel; the end of the text sorts before every byte.
 *
 * A suffix is S-type if it is smaller than the next one, otherwise L-type. An LMS suffix is an
 * S-type suffix preceded by an L-type one. Random access to the text dominates the cost, so it
 * happens once per suffix: an entry's sign tells whether to induce its predecessor in this pass.
 */
export function suffixArray(text: Bytes, step: 1 | 2 = 1): Int32Array {
  const symbols = new Uint16Array(Math.floor(text.length / step))
  for (let i = 0; i < symbols.length; i += 1) {
    const [byte, next] = [text[i * step] as number, text[i * step + 1] as number]
    symbols[i] = step === 1 ? byte : (byte << 8) | next
  }
  const order = new Int32Array(symbols.length)
  sort(symbols, 256 ** step, order)
  if (step === 2) for (let i = 0; i < order.length; i += 1) order[i] = (order[i] as number) * 2
  return order
}

type Text = Uint16Array | Int32Array

/** Writes the suffix array of `text` to `array`, which has the same length. */
function sort(text: Text, symbols: number, array: Int32Array): void {
  const n = text.length
  array.fill(0)
  if (n < 2) return
  const counts = new Int32Array(symbols)
  for (let i = 0; i < n; i += 1) {
    const symbol = text[i] as number
    counts[symbol] = (counts[symbol] as number) + 1
  }
  const buckets = new Buckets(counts)
  const count = sortLmsSuffixes(text, buckets, array)
  if (count > 1) placeLmsSuffixes(text, buckets, array, count)
  induce(text, buckets, array)
}

/** Start or end offsets of each symbol's bucket. */
class Buckets {
  readonly offsets: Int32Array
  readonly #counts: Int32Array

  constructor(counts: Int32Array) {
    this.#counts = counts
    this.offsets = new Int32Array(counts.length)
  }

  begins(): Int32Array {
    let sum = 0
    for (let i = 0; i < this.offsets.length; i += 1) {
      this.offsets[i] = sum
      sum += this.#counts[i] as number
    }
    return this.offsets
  }

  ends(): Int32Array {
    let sum = 0
    for (let i = 0; i < this.offsets.length; i += 1) {
      sum += this.#counts[i] as number
      this.offsets[i] = sum
    }
    return this.offsets
  }
}

/** The LMS position before `from` (an LMS position or the end of the text), or -1. */
function previousLms(text: Text, from: number): number {
  let i = from - 1
  // Skip the L-type suffixes, then the S-type ones.
  while (i > 0 && (text[i - 1] as number) >= (text[i] as number)) i -= 1
  while (i > 0 && (text[i - 1] as number) <= (text[i] as number)) i -= 1
  return i > 0 ? i : -1
}

/** Sorts the LMS suffixes to the front of `array` and returns their count. The rest is scratch. */
function sortLmsSuffixes(text: Text, buckets: Buckets, array: Int32Array): number {
  const n = text.length
  const ends = buckets.ends()
  let count = 0
  let first = -1
  for (let start = previousLms(text, n); start >= 0; start = previousLms(text, start)) {
    // Each entry holds the suffix to induce next: the one before the LMS position.
    const slot = (ends[text[start] as number] as number) - 1
    ends[text[start] as number] = slot
    array[slot] = start - 1
    first = start
    count += 1
  }
  if (count < 2) {
    array.fill(0)
    // A single LMS suffix is already sorted. Put it at the end of its bucket.
    if (first > 0) array[(buckets.ends()[text[first] as number] as number) - 1] = first
    return count
  }
  sortLmsSubstrings(text, buckets, array)
  compactLms(array, count)
  const names = nameLmsSubstrings(text, array, count)
  if (names < count) recurse(text, array, count, names)
  return count
}

/**
 * Sorts the LMS substrings. On entry, the slot of each LMS suffix holds its predecessor. On exit,
 * `array` holds zeros and the complemented LMS positions in substring order.
 */
function sortLmsSubstrings(text: Text, buckets: Buckets, array: Int32Array): void {
  const n = text.length
  const begins = buckets.begins()
  insertLType(text, array, begins, n - 1)
  for (let i = 0; i < n; i += 1) {
    const pos = array[i] as number
    if (pos > 0) {
      insertLType(text, array, begins, pos)
      array[i] = 0
    } else if (pos < 0) array[i] = ~pos
  }
  const ends = buckets.ends()
  for (let i = n - 1; i >= 0; i -= 1) {
    const pos = array[i] as number
    if (pos <= 0) continue
    const symbol = text[pos] as number
    const slot = (ends[symbol] as number) - 1
    ends[symbol] = slot
    const before = pos - 1
    // Use the sign bit, because a branch here would be unpredictable.
    const isL = (symbol - (text[before] as number)) >> 31
    array[slot] = (before - isL) ^ isL
    array[i] = 0
  }
}

/** Inserts the L-type suffix `pos` (never 0), storing its predecessor. */
function insertLType(text: Text, array: Int32Array, begins: Int32Array, pos: number): void {
  const symbol = text[pos] as number
  const slot = begins[symbol] as number
  begins[symbol] = slot + 1
  const before = pos - 1
  array[slot] = before ^ (((text[before] as number) - symbol) >> 31)
}

/** Moves the complemented LMS positions to the front of `array`, in order, and zeros the rest. */
function compactLms(array: Int32Array, count: number): void {
  let found = 0
  for (let i = 0; found < count; i += 1) {
    const entry = array[i] as number
    if (entry >= 0) continue
    array[i] = 0
    array[found] = ~entry
    found += 1
  }
  array.fill(0, found)
}

/**
 * Ranks the LMS substrings from 1 and returns the number of distinct ones. LMS positions are never
 * adjacent, so `count + position / 2` is a unique slot.
 */
function nameLmsSubstrings(text: Text, array: Int32Array, count: number): number {
  const n = text.length
  let end = n
  for (let start = previousLms(text, n); start >= 0; start = previousLms(text, start)) {
    // The length includes the next LMS symbol, except for the last substring.
    array[count + (start >> 1)] = end === n ? n - start : end - start + 1
    end = start
  }
  let names = 0
  let [last, lastSize] = [n, 0]
  for (let i = 0; i < count; i += 1) {
    const start = array[i] as number
    const size = array[count + (start >> 1)] as number
    // The last substring is unique, because the end of the text sorts before every symbol.
    let isSame = size === lastSize && start + size < n && last + size < n
    for (let k = 0; isSame && k < size; k += 1) isSame = text[start + k] === text[last + k]
    if (!isSame) {
      names += 1
      last = start
      lastSize = size
    }
    array[count + (start >> 1)] = names
  }
  return names
}

/** Sorts the LMS suffixes by recursing on their names, a text of at most half the size. */
function recurse(text: Text, array: Int32Array, count: number, names: number): void {
  const n = text.length
  const reduced = array.subarray(n - count)
  for (let i = count + ((n - 1) >> 1), pos = count - 1; pos >= 0; i -= 1) {
    const name = array[i] as number
    if (name === 0) continue
    reduced[pos] = name - 1
    pos -= 1
  }
  const order = array.subarray(0, count)
  sort(reduced, names, order)
  let pos = count - 1
  for (let start = previousLms(text, n); start >= 0; start = previousLms(text, start)) {
    reduced[pos] = start
    pos -= 1
  }
  for (let i = 0; i < count; i += 1) order[i] = reduced[order[i] as number] as number
}

/** Moves the sorted LMS suffixes to the ends of their buckets. */
function placeLmsSuffixes(text: Text, buckets: Buckets, array: Int32Array, count: number): void {
  const ends = buckets.ends()
  array.fill(0, count)
  for (let i = count - 1; i >= 0; i -= 1) {
    const start = array[i] as number
    const symbol = text[start] as number
    const slot = (ends[symbol] as number) - 1
    ends[symbol] = slot
    array[i] = 0
    array[slot] = start
  }
}

/** Induces the full order from the sorted LMS suffixes: L-type first, then S-type. */
function induce(text: Text, buckets: Buckets, array: Int32Array): void {
  const n = text.length
  const begins = buckets.begins()
  induceLType(text, array, begins, n - 1)
  for (let i = 0; i < n; i += 1) {
    const pos = array[i] as number
    array[i] = ~pos
    if (pos > 0) induceLType(text, array, begins, pos - 1)
  }
  const ends = buckets.ends()
  for (let i = n - 1; i >= 0; i -= 1) {
    const pos = array[i] as number
    if (pos <= 0) {
      array[i] = ~pos
      continue
    }
    const before = pos - 1
    const symbol = text[before] as number
    const slot = (ends[symbol] as number) - 1
    ends[symbol] = slot
    array[slot] = before === 0 ? -1 : before ^ ((symbol - (text[before - 1] as number)) >> 31)
  }
}

/** Inserts an L-type suffix, complemented if its predecessor is S-type and must be skipped. */
function induceLType(text: Text, array: Int32Array, begins: Int32Array, pos: number): void {
  const symbol = text[pos] as number
  const slot = begins[symbol] as number
  begins[symbol] = slot + 1
  array[slot] = pos === 0 ? pos : pos ^ (((text[pos - 1] as number) - symbol) >> 31)
}
