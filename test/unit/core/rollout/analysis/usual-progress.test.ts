/** What a node concludes from the old version's readings when its record of rises is short. */
import test from 'brittle'
import { SECOND } from '../../../../../lib/core/base/units.ts'
import {
  noMovement,
  usualProgress
} from '../../../../../lib/core/rollout/analysis/checks/declared/usual-progress.ts'
import { emptySample } from '../../../../../lib/core/rollout/analysis/sample.ts'

const reading = { name: 'height', bad: 'down', source: 'gauge', intervalMs: SECOND } as const
const oneRise = { ...noMovement.asGauge, list: [{ atMs: 10 * SECOND, gapMs: 10 * SECOND }] }
const movement = { ...noMovement, seenMs: 10 * SECOND, value: 21_000_000, asGauge: oneRise }

function kindAfter(heightOf: (block: number) => number) {
  const blocks = Array.from({ length: 29 }, (_, block) => {
    const sum = 20_990_000 + heightOf(block)
    return {
      ...emptySample,
      metrics: new Map([['height', { count: 1, sum, sumOfSquares: sum ** 2 }]])
    }
  })
  return usualProgress(reading, movement, blocks)?.kind
}

test('a height that has risen in every stored block is progress, even after one recorded rise', (t) => {
  t.is(
    kindAfter((block) => 120 * block),
    'rising'
  )
  t.is(
    kindAfter((block) => Math.floor(block / 5)),
    'unproven'
  )
})
