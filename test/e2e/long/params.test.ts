// A parameter reaches running apps; a bad one is stopped by the gate and rolled back, without a
// restart.
import test from 'brittle'
import { ParamsScenario } from '../../demo/params/scenario.ts'
import { createTestFleet } from '../../support/fleet/test-fleet.ts'

test(
  'new parameters reach a running fleet; bad ones are halted and rolled back',
  { timeout: 900_000 },
  async (t) => {
    const testbed = await createTestFleet(t, 5)
    const outcome = await new ParamsScenario(testbed, (text) => t.comment(text)).run()
    t.comment(JSON.stringify(outcome))
    t.alike(
      [outcome.good.inForce, outcome.good.restarted],
      [5, 0],
      'new values, the same processes'
    )
    t.alike(
      [outcome.bad.inForce, outcome.bad.restarted],
      [5, 0],
      'the old values are restored without a restart'
    )
    t.ok(outcome.bad.halted)
    t.is(outcome.lost, 0)
  }
)
