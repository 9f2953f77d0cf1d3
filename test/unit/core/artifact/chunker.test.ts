/** Tests content-defined chunking. */
import test from 'brittle'
import * as fc from 'fast-check'
import {
  buildContentSequence,
  chunkTree,
  closesGroup,
  gearTable,
  nextChunkSize,
  readSequence
} from '../../../../lib/core/artifact/content-sequence.ts'
import { scanTree } from '../../../../lib/core/artifact/scan.ts'
import { concat, copy, equal, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { chunkBytesMax } from '../../../../lib/core/base/limits.ts'
import { KIB, MIB } from '../../../../lib/core/base/units.ts'
import { disk, noise, prose, writeTree } from '../../../support/core/artifact/trees.ts'

function cutAll(bytes: Bytes): number[] {
  const sizes: number[] = []
  for (let at = 0; at < bytes.byteLength; at += sizes.at(-1)!) sizes.push(nextChunkSize(bytes, at))
  return sizes
}

/** Converts chunk sizes to end offsets. */
function ends(sizes: readonly number[]): Set<number> {
  let at = 0
  return new Set(sizes.map((size) => (at += size)))
}

test('the gear table matches the test vector', (t) => {
  const table = gearTable()
  const hex = (i: number): string => table[i]!.toString(16).padStart(8, '0')
  t.alike([0, 1, 2, 3].map(hex), ['3cd6e3f3', '1b147dcc', '4c081dbf', '487981ab'])
  t.is(hex(255), 'a63799a4')
})

test('chunk sizes for 1 MiB of xorshift output match the test vector', (t) => {
  t.alike(
    cutAll(noise(MIB)),
    [
      70843, 100213, 67179, 81099, 71151, 18983, 82948, 88347, 27970, 84090, 57342, 82501, 65623,
      84214, 66073
    ]
  )
})

test('chunks cover the input and respect the size limits', async (t) => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 700_000 }), fc.integer({ min: 1 }), (size, seed) => {
      const sizes = cutAll(noise(size, seed))
      const sum = sizes.reduce((a, b) => a + b, 0)
      const inner = sizes.slice(0, -1)
      return sum === size && inner.every((length) => length > 16 * KIB && length <= chunkBytesMax)
    }),
    { numRuns: 60 }
  )
  t.alike(
    cutAll(new Uint8Array(600_000)),
    [262_144, 262_144, 75_712],
    'all-zero input yields maximum-size chunks'
  )
})

test('boundaries match a byte-by-byte reference implementation', (t) => {
  const gear = gearTable()
  const referenceCut = (bytes: Bytes, from: number): number => {
    let h = 0
    for (let at = 16 * KIB; from + at < bytes.byteLength && at < 256 * KIB; at += 1) {
      h = ((h << 1) + gear[bytes[from + at]!]!) >>> 0
      if (h >>> (at < 64 * KIB ? 14 : 18) === 0) return at + 1
    }
    return Math.min(bytes.byteLength - from, 256 * KIB)
  }
  for (const [size, seed] of [
    [MIB, 3],
    [900_001, 4],
    [700_002, 5],
    [400_003, 6]
  ] as const) {
    // Use a view into a larger buffer, as file reads do.
    const bytes = (seed === 5 ? prose : noise)(size + seed, seed).subarray(seed)
    for (let at = 0; at < size; at += nextChunkSize(bytes, at)) {
      const expected = referenceCut(bytes, at)
      if (nextChunkSize(bytes, at) !== expected)
        t.is(nextChunkSize(bytes, at), expected, `${seed}: from ${at}`)
    }
  }
  t.pass()
})

test('prepending a byte moves few boundaries', (t) => {
  const bytes = noise(2 * MIB)
  const before = ends(cutAll(bytes))
  const after = [...ends(cutAll(concat([Uint8Array.of(1), bytes])))].map((end) => end - 1)
  t.ok(after.filter((end) => before.has(end)).length > 20)
})

test('a group closes on size or on the hash of its last content', (t) => {
  const low = new Uint8Array(32)
  const high = new Uint8Array(32).fill(255)
  t.ok(closesGroup(128 * KIB, 1, high))
  t.absent(closesGroup(16 * KIB - 1, 1_000, low))
  t.ok(closesGroup(16 * KIB, 1_000, low))
  t.absent(closesGroup(100 * KIB, 1_000, high))
})

test('concatenated chunks equal the content sequence', async (t) => {
  const folder = await writeTree(`${await t.tmp()}/tree`, {
    'a/large': noise(3 * MIB, 5),
    'b/one': prose(9_000, 3),
    'b/two': prose(40_000, 4),
    'b/copy-of-one': prose(9_000, 3),
    'c/middle': prose(64 * KIB, 9),
    'd/three': prose(63 * KIB, 11),
    empty: ''
  })
  const sequence = buildContentSequence(await scanTree(disk, folder))
  t.is(sequence.contents.length, 5, 'duplicate contents count once and empty content is excluded')
  const pieces: Bytes[] = []
  let at = 0
  for await (const { start, raw } of chunkTree(disk, folder, sequence)) {
    t.is(start, at)
    at += raw.byteLength
    pieces.push(copy(raw))
  }
  const all = concat(pieces)
  t.is(all.byteLength, sequence.size)
  const range = { start: 1_000, size: sequence.size - 2_000 }
  t.ok(equal(await readSequence(disk, folder, sequence, range), all.subarray(1_000, -1_000)))
})
