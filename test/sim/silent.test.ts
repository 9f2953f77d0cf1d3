// A member of a small fleet that lives and never says how it fares must not keep the next release
// waiting for ever.
import test from 'brittle'
import { DAY } from '../../lib/base/units.ts'
import { patient, replay, seedFor, worldOf } from './fleets.ts'

test('a small fleet completes a day after the last word of a silent member', patient, (t) => {
  const seed = seedFor(1)
  const lie = { sharePpm: 100_000, how: 'silent' } as const
  const { ending, endedMs } = worldOf({ seed, nodes: 8, lie, basePpm: 0 }).run()
  t.is(ending, 'completed', replay(seed))
  t.ok(endedMs >= DAY && endedMs < 2 * DAY, `${endedMs} ms, ${replay(seed)}`)
})
