/** Byte-level and structural mutators. */
import { alloc, concat, copy, fromHex, type Bytes } from '../../../lib/core/base/bytes.ts'
import type { FuzzRandom } from './random.ts'

/** Boundary values and non-canonical encodings. */
const boundaries: readonly Bytes[] = [
  '00', '01', '7f', '80', 'fc', 'fd0000', 'fdfc00', 'fdfd00', 'fdffff', 'fe00000100', 'feffffffff',
  'fe00000000', 'ff0000000001000000', 'ffffffffffffff1f00', 'ff0000000000002000',
  'ffffffffffffffffff', '00000000', 'ffffffff', 'c3a9', '65cc81', 'e280ae', '0d0a', '1b5b324a'
].map((hex) => fromHex(hex)) // prettier-ignore

type Op = (bytes: Bytes, random: FuzzRandom) => Bytes

const ops: readonly Op[] = [
  flip,
  flip,
  flip,
  (bytes, random) => bytes.slice(0, random.below(bytes.byteLength + 1)),
  (bytes, random) => cut(bytes, random, random.below(bytes.byteLength + 1), 1 + random.below(40)),
  (bytes, random) =>
    put(bytes, random.below(bytes.byteLength + 1), random.bytes(1 + random.below(12)), 0),
  (bytes, random) =>
    put(bytes, random.below(bytes.byteLength + 1), random.pick(boundaries), random.below(5)),
  (bytes, random) => put(bytes, random.below(bytes.byteLength + 1), random.pick(boundaries), 1),
  duplicate,
  swap,
  (bytes, random) => concat([bytes, random.bytes(1 + random.below(4))])
]

/** Applies one to three random byte mutations. */
export function mutateBytes(bytes: Bytes, random: FuzzRandom): Bytes {
  let mutated = bytes
  for (let times = 1 + random.below(3); times > 0; times--)
    mutated = random.pick(ops)(mutated, random)
  return mutated
}

/** Joins a prefix of `a` to a suffix of `b`. */
export function splice(a: Bytes, b: Bytes, random: FuzzRandom): Bytes {
  const from = random.below(a.byteLength + 1)
  const to = random.chance(1, 2) ? Math.min(from, b.byteLength) : random.below(b.byteLength + 1)
  return concat([a.subarray(0, from), b.subarray(to)])
}

function flip(bytes: Bytes, random: FuzzRandom): Bytes {
  if (bytes.byteLength === 0) return random.bytes(1)
  const flipped = copy(bytes)
  for (let bits = 1 + random.below(3); bits > 0; bits--) {
    flipped[random.below(flipped.byteLength)]! ^= 1 << random.below(8)
  }
  return flipped
}

function put(bytes: Bytes, at: number, insert: Bytes, remove: number): Bytes {
  return concat([bytes.subarray(0, at), insert, bytes.subarray(at + remove)])
}

function cut(bytes: Bytes, random: FuzzRandom, at: number, size: number): Bytes {
  return put(bytes, at, alloc(random.below(2)), size)
}

/** Duplicates a random range. */
function duplicate(bytes: Bytes, random: FuzzRandom): Bytes {
  const from = random.below(bytes.byteLength + 1)
  const piece = bytes.subarray(from, from + 1 + random.below(100))
  return put(bytes, random.below(bytes.byteLength + 1), piece, 0)
}

/** Swaps two ranges of equal size. */
function swap(bytes: Bytes, random: FuzzRandom): Bytes {
  const size = 1 + random.below(40)
  if (bytes.byteLength < 2 * size) return flip(bytes, random)
  const swapped = copy(bytes)
  const first = random.below(bytes.byteLength - 2 * size + 1)
  const second = first + size + random.below(bytes.byteLength - first - 2 * size + 1)
  swapped.set(bytes.subarray(second, second + size), first)
  swapped.set(bytes.subarray(first, first + size), second)
  return swapped
}

const numbers = [
  0, 1, 2, 3, 16, 64, 255, 256, 1_000_000, 1_000_001, 2 ** 31, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1,
  2 ** 53, -1, 0.5, Number.NaN, Number.POSITIVE_INFINITY
] // prettier-ignore
const texts = [
  '', 'a', 'A', '../x', 'e\u0301', '\u202e', '\u0007', 'a\nb', ' ', 'x'.repeat(33), 'x'.repeat(65),
  'y'.repeat(1_100), 'stable', 'auto', 'linux-x64', '__proto__', '\ud800'
] // prettier-ignore

interface Spot {
  readonly path: readonly (string | number)[]
  readonly value: unknown
}

/** Mutates one or two nested values. With `loose`, their types may change too. */
export function mutateValue<T>(value: T, random: FuzzRandom, loose = false): T {
  let mutated: unknown = value
  for (let times = 1 + random.below(2); times > 0; times--) {
    const spots: Spot[] = []
    walk(mutated, [], spots)
    const spot = random.pick(spots)
    mutated = replaceAt(mutated, spot.path, (old) => mutateField(old, random, loose))
  }
  // The shape is preserved unless `loose` is set, where callers treat the result as unknown.
  return mutated as T
}

function walk(value: unknown, path: Spot['path'], spots: Spot[]): void {
  spots.push({ path, value })
  if (value instanceof Uint8Array || typeof value !== 'object' || value === null) return
  const entries = Array.isArray(value) ? [...value.entries()] : Object.entries(value)
  for (const [key, item] of entries) {
    // Keep the discriminant, which determines the other fields.
    if (key !== 'tag') walk(item, [...path, key], spots)
  }
}

function replaceAt(value: unknown, path: Spot['path'], change: (old: unknown) => unknown): unknown {
  const [key, ...rest] = path
  if (key === undefined) return change(value)
  if (Array.isArray(value)) {
    return value.map((item: unknown, i) => (i === key ? replaceAt(item, rest, change) : item))
  }
  // Cast: a path leads through arrays and objects only.
  const fields = value as Readonly<Record<string, unknown>>
  return { ...fields, [key]: replaceAt(fields[key], rest, change) }
}

const kinds: readonly unknown[] = [null, true, false, 7, -1, 'x', [], {}, [[]], { a: 1 }]

function mutateField(old: unknown, random: FuzzRandom, loose: boolean): unknown {
  if (loose && random.chance(1, 3)) return random.pick(kinds)
  if (typeof old === 'number') return random.chance(1, 4) ? old + 1 : random.pick(numbers)
  if (typeof old === 'boolean') return !old
  if (typeof old === 'string') return random.chance(1, 4) ? `${old}x` : random.pick(texts)
  if (old instanceof Uint8Array) return mutateByteField(old, random)
  if (Array.isArray(old)) return mutateList(old, random)
  if (loose && typeof old === 'object' && old !== null) return mutateKeys(old, random)
  return old
}

function mutateByteField(old: Bytes, random: FuzzRandom): Bytes {
  switch (random.below(4)) {
    case 0:
      return alloc(old.byteLength)
    case 1:
      return random.bytes(old.byteLength)
    case 2:
      return old.map((byte, i) => (i === 0 ? byte ^ 1 : byte))
    default:
      return alloc(old.byteLength).fill(255)
  }
}

/** Entries dropped, doubled, out of order, or far too many. */
function mutateList(old: readonly unknown[], random: FuzzRandom): readonly unknown[] {
  const item = random.pick(old)
  switch (random.below(5)) {
    case 0:
      return old.slice(1)
    case 1:
      return old.toReversed()
    case 2:
      return old.length === 0 ? old : [...old, item]
    case 3:
      return old.length === 0 ? old : Array.from({ length: 70 }, () => item)
    default:
      return []
  }
}

function mutateKeys(old: object, random: FuzzRandom): object {
  const entries = Object.entries(old)
  const at = random.below(entries.length)
  switch (random.below(3)) {
    case 0:
      return Object.fromEntries(entries.filter((_, i) => i !== at))
    case 1:
      return { ...old, [random.pick(texts)]: random.pick(kinds) }
    default:
      return Object.fromEntries(
        entries.map(([key, value], i) => [i === at ? `${key}s` : key, value])
      )
  }
}
