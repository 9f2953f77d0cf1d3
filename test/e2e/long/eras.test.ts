// Runs the `npm run suite -- demo-eras` scenario on five real nodes.
import test from 'brittle'
import createTestnet from '@hyperswarm/testnet'
import { EraScenario } from '../../demo/eras/scenario.ts'
import { stopAll } from '../../demo/processes.ts'
import { DemoReporter } from '../../demo/reporter.ts'

test(
  'five nodes switch era at the same block after two of them upgrade',
  { timeout: 600_000 },
  async (t) => {
    const testnet = await createTestnet(6)
    t.teardown(async () => {
      await stopAll()
      await testnet.destroy()
    })
    const bootstrap = testnet.bootstrap.map(({ host, port }) => `${host}:${port}`).join(',')
    const outcome = await new EraScenario(await t.tmp(), bootstrap, new DemoReporter(true)).run()
    t.alike([outcome.warned, outcome.shareBefore, outcome.shareAfter], [2, 60, 100])
    t.alike([outcome.switched, outcome.heights], [5, [outcome.height]])
  }
)
