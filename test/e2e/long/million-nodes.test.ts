// Simulates a million nodes to check that a bad release stays in the first cohort.
import test from 'brittle'
import { crash, replay, seedFor, createSimulation } from '../../support/publisher/simulation.ts'

const longTimeout = { timeout: 3_600_000 }

test('S68 with a million nodes, a crash reaches only the first stage', longTimeout, (t) => {
  const seed = seedFor(1)
  const nodes = 1_000_000
  const result = createSimulation({ seed, nodes, effect: crash(100) }).run()
  t.is(result.ending, 'halted', replay(seed))
  t.is(result.stage, 1, replay(seed))
  // The size of the 5% stage is random.
  t.ok(result.exposed <= 50_000 + 3.5 * Math.sqrt(50_000), `${result.exposed}; ${replay(seed)}`)
  t.is(result.upgraded, 0, `all nodes rolled back; ${replay(seed)}`)
})
