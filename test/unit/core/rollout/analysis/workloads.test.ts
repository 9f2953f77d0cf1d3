import test from 'brittle'
import { playAnalysis, workloadCount } from '../../../../support/histories/analysis-history.ts'
import { seedFor } from '../../../../support/publisher/simulation.ts'

test('most first nodes roll a bad release back, and keep a good one', (t) => {
  for (let index = 0; index < workloadCount; index++)
    t.is(playAnalysis(seedFor(1) + index).violation, null)
})
