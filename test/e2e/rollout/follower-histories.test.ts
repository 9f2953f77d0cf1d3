import test from 'brittle'
import { playFollowerSpread } from '../../support/histories/follower-spread-history.ts'
import { longTimeout, seedFor } from '../../support/publisher/simulation.ts'

test('followers begin at a low rate, whatever happens meanwhile', longTimeout, (t) => {
  for (let i = 0; i < Number(process.env['TEST_HISTORIES'] ?? 7); i++) {
    const seed = seedFor(1) + i
    t.is(playFollowerSpread(seed), null, `seed ${seed}`)
  }
})
