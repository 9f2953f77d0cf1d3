/**
 * Demonstrates an era on five real nodes. Scheduling is refused while two lack support; after they
 * upgrade, all switch at the same block. `npm run suite -- demo-eras [--json] [--keep]`.
 */
import { DemoReporter } from '../reporter.ts'
import { runDemo } from '../run-demo.ts'
import { eraRows, EraScenario } from './scenario.ts'
import { readFlags } from '../../support/flags.ts'

const { values } = readFlags({
  options: { json: { type: 'boolean', default: false }, keep: { type: 'boolean', default: false } }
})
const reporter = new DemoReporter(values.json)
const options = { name: 'demo-eras', keep: values.keep }
process.exitCode = await runDemo(reporter, options, async ({ root, bootstrap }) => {
  const outcome = await new EraScenario(root, bootstrap, reporter).run()
  return { outcome, rows: (seconds) => eraRows(outcome, seconds) }
})
