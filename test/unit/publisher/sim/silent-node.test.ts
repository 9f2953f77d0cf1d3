// A live node that never reports an outcome must not block a small fleet indefinitely.
import test from 'brittle'
import { DAY } from '../../../../lib/core/base/units.ts'
import {
  longTimeout,
  replay,
  seedFor,
  createSimulation
} from '../../../support/publisher/simulation.ts'

test('a small fleet completes one day after the last report of a silent node', longTimeout, (t) => {
  const seed = seedFor(1)
  const lie = { sharePpm: 100_000, how: 'silent' } as const
  const { ending, endedMs } = createSimulation({ seed, nodes: 8, lie, basePpm: 0 }).run()
  t.is(ending, 'completed', replay(seed))
  t.ok(endedMs >= DAY && endedMs < 2 * DAY, `${endedMs} ms, ${replay(seed)}`)
})
