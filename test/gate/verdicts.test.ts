// Nodes that were away follow the majority of drawn voters: how often liars are that majority.
import test from 'brittle'
import { alloc } from '../../lib/base/bytes.ts'
import { VerdictSet } from '../../lib/crowd/sets/verdicts.ts'
import type { Evidence } from '../../lib/records/evidence/evidence.ts'
import { SimDice } from '../../lib/sim/dice.ts'

/** 64 drawn voters; liars say that a halted release is completed. */
function reading(share: number, dice: SimDice): string {
  const set = new VerdictSet()
  for (let i = 0; i < 64; i++) {
    const signer = dice.fill(alloc(32))
    const word = dice.next() < share ? 'completed' : 'halted'
    const body = { tag: 'verdict', verdict: { word } }
    // what the count reads of a statement; signatures were checked before
    const evidence = { signer, stage: 1, wire: alloc(0), body } as unknown as Evidence
    set.add(evidence, dice.fill(alloc(32)), BigInt(i))
  }
  return set.read(2_000, () => true).tag
}

/** Readers of a thousand whom liars would send the wrong way. */
function fooled(share: number): number {
  const dice = new SimDice(11)
  let count = 0
  for (let run = 0; run < 1_000; run++) if (reading(share, dice) === 'completed') count++
  return count
}

test('a fifth of liars fools nobody, four tenths one reader in twenty-five', (t) => {
  t.is(fooled(0.2), 0)
  t.ok(fooled(0.3) <= 3, 'expected 0.25 of a thousand')
  const four = fooled(0.4)
  t.ok(four > 15 && four < 80, `${four} of a thousand, expected 40`)
})
