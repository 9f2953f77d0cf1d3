// Since when a node counts as behind a completed release.
import test from 'brittle'
import { HOUR, MINUTE } from '../../../../lib/core/base/units.ts'
import { emptyState } from '../../../../lib/core/cutover/journal-replay.ts'
import type { CutoverState } from '../../../../lib/core/cutover/state.ts'
import { readPolicyFile } from '../../../../lib/core/rollout/plan/read-policy-file.ts'
import { toZ32 } from '../../../../lib/core/trust/z32.ts'
import { FaultMonitor } from '../../../../lib/daemon/node/views/fault-monitor.ts'
import { SimulatedFleet } from '../../../support/core/rollout/simulated-fleet.ts'

const { policy } = readPolicyFile({ plan: 'small' }, { nodes: 1 })

/** A node runs release 2 while `completed` completes. It goes back to 1 an hour later. */
function behindAfterRollback(completed: number): number | undefined {
  const fleet = new SimulatedFleet({ nodes: 0 })
  const names = [1, 2, 3].map((seq) => toZ32(fleet.release(seq, policy)))
  let [nowMs, running] = [0, names[1]]
  const monitor = new FaultMonitor({
    clock: { steadyMs: () => nowMs } as never,
    authority: fleet,
    channel: 'stable',
    state: () => ({ ...emptyState, pointer: { release: running, prev: null } }) as CutoverState
  })
  monitor.update()
  monitor.onEvent('completed', { release: names[completed - 1] })
  ;[nowMs, running] = [HOUR, names[0]]
  monitor.update()
  nowMs += MINUTE
  return monitor.read(nowMs).behind?.forMs
}

test('a node that has gone back lacks the release that it left only since then', (t) => {
  t.is(behindAfterRollback(2), MINUTE)
})

test('a switch does not shorten the time for which a node has lacked a later release', (t) => {
  t.is(behindAfterRollback(3), HOUR + MINUTE)
})
