// Tests how a node detects a long absence from its stored state, despite clock jumps.
import test from 'brittle'
import { DAY, HOUR } from '../../../../lib/core/base/units.ts'
import type { DecideInput } from '../../../../lib/core/rollout/state/input.ts'
import type { RolloutMemory } from '../../../../lib/core/rollout/state/memory.ts'
import {
  absentFor,
  absenceStateAt,
  reportsFromMs
} from '../../../../lib/core/rollout/reporting/absence.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const fleet = new SimulatedFleet({ nodes: 1 })
const base = fleet.inputOf(fleet.nodes[0]!)
const start = Math.ceil(base.nowMs / HOUR) * HOUR

/** Records a census at each offset from `start` and returns the absence state after each. */
function censuses(times: readonly number[], clockSkewMs: number | null = null) {
  let memory: RolloutMemory = base.memory
  return times.map((afterMs) => {
    const nowMs = start + afterMs
    const self = { ...base.self, absentFor: absentFor(memory, nowMs) }
    const network = { ...base.network, clockSkewMs }
    const input: DecideInput = { ...base, nowMs, memory, self, network }
    const interval = nowMs / HOUR
    const census = { anchor: '', interval, dueMs: 0, isPublished: true, reportedAnchors: [] }
    memory = { ...memory, census: { ...census, ...absenceStateAt(input, interval) } }
    const fromMs = reportsFromMs({ ...input, memory })
    return { hours: self.absentFor, silent: fromMs !== null && fromMs > nowMs }
  })
}

const silent = (times: readonly number[], skewMs?: number | null) =>
  censuses(times, skewMs).map((state) => state.silent)

test('S45 a node offline for over a week withholds reports for two censuses', (t) => {
  t.alike(silent([0, 7 * DAY]), [false, false])
  const back = 7 * DAY + HOUR
  t.alike(silent([0, back, back + HOUR, back + 2 * HOUR]), [false, true, true, false])
})

test('S47 correcting a clock that started in the past is not an absence', (t) => {
  t.alike(silent([0, -90 * DAY, HOUR, 2 * HOUR]), [false, false, false, false])
  t.alike(silent([0, -90 * DAY, HOUR], 0), [false, false, true], 'peers confirmed the earlier time')
})

test('S47 a node reports again once a clock that was a year ahead is corrected', (t) => {
  t.alike(silent([0, 365 * DAY, 2 * HOUR, 3 * HOUR]), [false, true, false, false])
})
