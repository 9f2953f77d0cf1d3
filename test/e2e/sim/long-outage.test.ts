// Simulates a fleet that finds a new release after a month offline.
import test from 'brittle'
import { HOUR, PPM } from '../../../lib/core/base/units.ts'
import { simEpochMs } from '../../../lib/publisher/sim/network.ts'
import {
  longTimeout,
  replay,
  seedFor,
  createSimulation
} from '../../support/publisher/simulation.ts'

test('S45 a fleet that was offline for a month reports after two censuses', longTimeout, (t) => {
  const seed = seedFor(3)
  const enrolled: number[] = []
  const nodes = 300
  const result = createSimulation({
    seed,
    nodes,
    away: { sharePpm: PPM, backMs: 2 * HOUR },
    onSaid: ({ body, tsS }) => {
      if (body.tag === 'enrol') enrolled.push(tsS * 1_000 - simEpochMs)
    }
  }).run()
  t.is(result.ending, 'completed', replay(seed))
  const first = Math.min(...enrolled) / HOUR
  t.ok(first >= 3 && first < 6, `the first one after ${first} h; ${replay(seed)}`)
})
