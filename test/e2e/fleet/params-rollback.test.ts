// The gate halts a bad parameter and running apps revert it. The long suite has the full scenario.
import test from 'brittle'
import { ParamsScenario } from '../../demo/params/scenario.ts'
import { createTestFleet } from '../../support/fleet/test-fleet.ts'

test(
  'a bad parameter is halted and rolled back without restarting any app',
  { timeout: 300_000 },
  async (t) => {
    const scenario = new ParamsScenario(await createTestFleet(t, 2), (text) => t.comment(text))
    await scenario.install()
    const { inForce, restarted, exposed, halted } = await scenario.bad()
    t.alike([inForce, restarted], [2, 0], 'the old values are restored in the same processes')
    t.ok(halted && exposed > 0, `${exposed} exposed`)
  }
)
