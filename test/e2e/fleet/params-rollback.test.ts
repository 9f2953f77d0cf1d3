// The gate halts a bad parameter and running apps revert it. The long suite has the full scenario.
import test from 'brittle'
import { ParamsScenario } from '../../demo/params/scenario.ts'
import { createTestFleet } from '../../support/fleet/test-fleet.ts'

test(
  'a bad parameter is halted and rolled back without restarting any app',
  { timeout: 300_000 },
  async (t) => {
    const story = new ParamsScenario(await createTestFleet(t, 2), (text) => t.comment(text))
    await story.install()
    const { inForce, restarted, exposed, halted } = await story.bad()
    t.alike([inForce, restarted], [2, 0], 'the old values came back to the same processes')
    t.ok(halted && exposed > 0, `${exposed} exposed`)
  }
)
