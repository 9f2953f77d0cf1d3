/** Machines that go down during a rollout, on simulated fleets with the default timers. */
import test from 'brittle'
import { MINUTE } from '../../../lib/core/base/units.ts'
import { drawMachineHistory, playMachine } from '../../support/histories/machine-history.ts'

const seeds = {
  'a release that hangs its canary': 1,
  'a release that hangs it after the trial': 7,
  'a completed release that hangs a follower': 27,
  'a bad power supply': 12,
  'a switch at the wall': 6,
  'frequent shutdowns': 5,
  'a service that is late after each boot': 18
}

test('only a release that takes its machine down fails', { timeout: 5 * MINUTE }, async (t) => {
  for (const [name, seed] of Object.entries(seeds))
    t.is((await playMachine(drawMachineHistory(seed))).violation, null, name)
})
