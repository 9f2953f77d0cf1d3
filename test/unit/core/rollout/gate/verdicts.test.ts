// Returning nodes follow the majority of sampled voters. Measures how often liars win that vote.
import test from 'brittle'
import { alloc } from '../../../../../lib/core/base/bytes.ts'
import { VerdictSet } from '../../../../../lib/core/evidence/reports/verdict-set.ts'
import type { Evidence } from '../../../../../lib/core/records/evidence/types.ts'
import { SeededRandom } from '../../../../../lib/publisher/sim/random.ts'

/** 64 drawn voters; dishonest ones report a halted release as completed. */
function sampleVerdict(share: number, random: SeededRandom): string {
  const set = new VerdictSet()
  for (let i = 0; i < 64; i++) {
    const signer = random.fill(alloc(32))
    const word = random.next() < share ? 'completed' : 'halted'
    const body = { tag: 'verdict', verdict: { word } }
    // Cast: counting reads only these fields; signatures are checked earlier.
    const evidence = { signer, stage: 1, wire: alloc(0), body } as unknown as Evidence
    set.add(evidence, random.fill(alloc(32)), BigInt(i))
  }
  return set.read({ nodes: 2_000, haltReplacesCompletion: false }, () => true).tag
}

/** Counts wrong verdicts in 1,000 samples. */
function countWrong(share: number): number {
  const random = new SeededRandom(11)
  let count = 0
  for (let run = 0; run < 1_000; run++) if (sampleVerdict(share, random) === 'completed') count++
  return count
}

test('20 % liars never win the vote, and 40 % win about 4 % of samples', (t) => {
  t.is(countWrong(0.2), 0)
  t.ok(countWrong(0.3) <= 3, 'expected 0.25 of a thousand')
  const wrong = countWrong(0.4)
  t.ok(wrong > 15 && wrong < 80, `${wrong} of a thousand, expected 40`)
})
