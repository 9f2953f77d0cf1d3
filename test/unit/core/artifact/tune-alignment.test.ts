/** Tests the sampling that selects a patch window's alignment parameters. */
import * as fc from 'fast-check'
import test from 'brittle'
import {
  findBestStreams,
  sampleNewBytes
} from '../../../../lib/core/artifact/patch/encode-window.ts'
import { MatchFinder } from '../../../../lib/core/artifact/patch/match-finder.ts'
import { suffixArray } from '../../../../lib/core/artifact/patch/suffix-array.ts'
import { concat, toHex, type Bytes } from '../../../../lib/core/base/bytes.ts'
import { KIB } from '../../../../lib/core/base/units.ts'
import { applyStreams } from './apply-streams.ts'
import { noise, prose } from '../../../support/core/artifact/trees.ts'

const maxBytes = 64 * KIB

/** Imitates a relinked binary: addresses at regular intervals are shifted by `shift`. */
function relinkedBinary(size: number, shift: number): Bytes {
  const code = noise(size, 7)
  for (let at = 9; at < size; at += 23) code[at] = (at + shift) & 255
  return code
}

const old = concat([prose(90 * KIB), relinkedBinary(150 * KIB, 0), noise(20 * KIB, 5)])

test('the sample is drawn from across the changed data', (t) => {
  const now = concat([old.subarray(0, 90 * KIB), relinkedBinary(150 * KIB, 3), noise(80 * KIB, 6)])
  for (const step of [1, 2] as const) {
    const matches = new MatchFinder(old, now, suffixArray(old, step))
    const sample = sampleNewBytes(matches, 2 * maxBytes)
    t.is(sample?.byteLength, maxBytes)
    const text = toHex(now)
    const at = [0, maxBytes - 4 * KIB].map((from) =>
      text.indexOf(toHex(sample?.subarray(from, from + 4 * KIB) ?? now))
    )
    t.ok((at[0] ?? 0) >= 2 * 88 * KIB, 'unchanged data is excluded')
    t.ok((at[1] ?? 0) >= 2 * 240 * KIB, 'it reaches to the end')
    t.is(sampleNewBytes(matches, 512 * KIB), null, 'no sampling when the data fits the limit')
    const same = matches.withTarget(concat([noise(1), old.subarray(1)]), false)
    t.is(sampleNewBytes(same, 4 * KIB), null, 'only the first block of a copy is new')
  }
})

test('a window of text, binary and random data round-trips deterministically', async (t) => {
  const part = fc.record({
    kind: fc.constantFrom('text', 'program', 'noise', 'old'),
    size: fc.integer({ min: 1, max: 90 * KIB }),
    seed: fc.integer({ min: 1, max: 99 })
  })
  const make = { text: prose, program: relinkedBinary, noise }
  await fc.assert(
    fc.property(fc.array(part, { minLength: 1, maxLength: 5 }), async (parts) => {
      const target = concat(
        parts.map(({ kind, size, seed }) =>
          kind === 'old' ? old.subarray(seed, seed + size) : make[kind](size, seed)
        )
      )
      const streams = await findBestStreams(old, target, maxBytes)
      const result = await applyStreams(old, target.byteLength, streams)
      const again = await findBestStreams(old, target, maxBytes)
      return Buffer.compare(result, target) === 0 && toHex(again.control) === toHex(streams.control)
    }),
    { numRuns: 6 }
  )
  t.pass('6 windows')
})
