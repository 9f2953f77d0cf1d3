/** Tests the delta benchmark's helpers and nearest-match selection. */
import * as fc from 'fast-check'
import test from 'brittle'
import { MatchFinder } from '../../lib/core/artifact/patch/match-finder.ts'
import { alignTarget } from '../../lib/core/artifact/patch/align.ts'
import { suffixArray } from '../../lib/core/artifact/patch/suffix-array.ts'
import { concat, type Bytes } from '../../lib/core/base/bytes.ts'
import { isOtaError } from '../../lib/core/base/errors.ts'
import { noise } from '../support/core/artifact/trees.ts'
import { knownPairs, pairsFor } from './delta/release-pairs.ts'
import { speedTable, table } from './delta/report.ts'
import type { Row } from './delta/measure-pair.ts'
import { bestOther, geometricMean, checkTargets } from './delta/targets.ts'

test('pairs are named by their id, or as two versions from a registry', (t) => {
  t.alike(
    pairsFor(['P5', '@a/b@1.0.0..1.1.0', 'deb:libssl3@3.0.1-1~u2..3.0.2-1'], false).map(
      ({ from, name, old, now }) => [from, name, old, now]
    ),
    [
      ['npm', '@rollup/rollup-linux-x64-gnu', '4.68.6', '4.68.7'],
      ['npm', '@a/b', '1.0.0', '1.1.0'],
      ['debian', 'libssl3', '3.0.1-1~u2', '3.0.2-1']
    ]
  )
  t.is(pairsFor([], false).length, 4, 'defaults to the quick set')
  t.is(pairsFor([], true), knownPairs)
  for (const arg of ['P99', 'a@1', 'a@1..', '1..2']) {
    try {
      pairsFor([arg], false)
      t.fail(`${arg} was taken`)
    } catch (error) {
      t.ok(isOtaError(error, 'USAGE'), `${arg} is refused`)
    }
  }
})

/** A result row with the given patch size. */
function row(id: string, patchBytes: number): Row {
  const pair = knownPairs.find((entry) => entry.id === id)
  if (pair === undefined) throw new Error(id)
  const baselines = { tar: 2e6, zstd: 8e5, zstdLevel: 19, dedupe: 8e5, xdelta: null }
  const others = { patchFrom: 331_974, bsdiff: 336_501 }
  const makeStats = { changedBytes: 1e7, changedFiles: 2, sourceBytes: 1e7, files: 3 }
  const costs = { windowBytes: 1e7, cpuS: 8, rssBytes: 2e8 }
  const chunks = { ours: 24, yardstick: 25 }
  const speeds = { scan: 150, chunks, stream: { ours: 0.5, yardstick: 0.6 } }
  const applying = { madeBytes: 2e7, applyS: 0.1, wholeS: 1, wholeCpuS: 1, rssBytes: 3e7 }
  return {
    pair,
    yard: { ...baselines, ...others },
    making: { ...makeStats, ...costs, speeds, patchBytes },
    applying: { ...applying, writtenBytes: 2e7 },
    published: null,
    identities: [
      { digest: 'd', key: 'k', node: 'v20' },
      { digest: 'd', key: 'k', node: 'v24' }
    ]
  }
}

const verdict = (rows: readonly Row[], id: string): boolean | null | undefined =>
  checkTargets(rows).find((entry) => entry.id === id)?.isMet

test('a target is met, not met, or not measured', (t) => {
  t.is(bestOther(row('P5', 1))?.name, 'HDiffPatch')
  t.is(verdict([row('P5', 270_000)], 'T1'), true)
  t.is(verdict([row('P5', 290_000)], 'T1'), false)
  t.is(verdict([row('P5', 270_000)], 'T2'), null, 'one pair is too few to report the mean')
  const seven = ['P1', 'P3', 'P4', 'P5', 'P11', 'D1', 'D2']
  t.is(
    verdict(
      seven.map((id) => row(id, 200_000)),
      'T2'
    ),
    true
  )
  t.is(
    verdict(
      seven.map((id) => row(id, 230_000)),
      'T2'
    ),
    false
  )
  t.is(verdict([row('P5', 270_000)], 'T3'), true)
  t.is(verdict([row('P5', 320_000)], 'T3'), false, 'more than 1.10 of the best')
  t.is(verdict([row('P5', 270_000)], 'T4'), null, 'listed pairs do not count')
  t.is(verdict([row('P5', 270_000)], 'T6'), null, 'nothing was fetched')
  const [entry] = [row('P5', 270_000)]
  t.is(verdict([entry], 'T13'), true)
  const other = { digest: 'd', key: 'other', node: 'v24' }
  t.is(verdict([{ ...entry, identities: [...entry.identities, other] }], 'T13'), false)
  t.is(checkTargets([]).length, 7)
  t.ok(
    checkTargets([]).every(({ isMet }) => isMet === null),
    'no verdicts without results'
  )
})

test('speeds are reported as measured, and as a ratio to brotli', (t) => {
  const cells = speedTable([row('P5', 1)])
    .split('\n')
    .at(-1)
    ?.split(/ +/)
  t.alike(cells, ['P5', '150', '24.00', '0.96', '0.50', '0.83'])
})

test('a table keeps its columns', (t) => {
  const lines = table(
    ['pair', 'bytes'],
    [
      ['P5', 271_875],
      ['P10', null]
    ]
  ).split('\n')
  t.alike(lines, ['pair    bytes', '----  -------', 'P5    271,875', 'P10         -'])
  t.is(geometricMean([2, 8]).toFixed(6), '4.000000')
})

test('the nearest of equally long matches is chosen', (t) => {
  const [phrase, gap] = [noise(40, 3), noise(5_000, 4)]
  const source = concat([phrase, gap, phrase, gap, phrase])
  const matches = new MatchFinder(source, phrase, suffixArray(source))
  for (const [wanted, at] of [
    [-7, 0],
    [4_000, 5_040],
    [9_999, 10_080]
  ] as const) {
    t.is(matches.nearest(0, wanted), at)
  }
})

test('the nearest match is maximal, and ops cover the target at any distance cost', async (t) => {
  const text = fc.uint8Array({ minLength: 1, maxLength: 200, max: 3 })
  await fc.assert(
    fc.property(text, text, fc.nat(220), (source, target, wanted) => {
      const matches = new MatchFinder(source, target, suffixArray(source))
      for (const k of target.keys()) {
        const size = matches.size(k)
        const near = matches.nearest(k, wanted)
        const isFarther = Math.abs(near - wanted) > Math.abs(matches.at(k) - wanted)
        if (isFarther || !isEqual(source, near, target.subarray(k, k + size))) return false
      }
      return [0, 0.5, 2].every((perBit) => {
        const ops = alignTarget(matches, () => ({
          threshold: 2,
          perBit,
          minStride: 1,
          maxStride: 7
        }))
        const made = ops.reduce((sum, { copy, extra }) => sum + copy + extra, 0)
        return made === target.length && ops.every(({ copy, extra }) => copy + extra > 0)
      })
    }),
    { numRuns: 300 }
  )
  t.pass('300 pairs of texts')
})

function isEqual(source: Bytes, at: number, part: Bytes): boolean {
  return part.every((byte, i) => source[at + i] === byte)
}
