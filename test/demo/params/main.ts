/**
 * Updates parameters on five running nodes, then publishes bad ones that the gate halts and rolls
 * back. `npm run suite -- demo-params [--nodes N] [--json] [--keep]`.
 */
import { Ceremony } from '../ceremony.ts'
import { Fleet } from '../fleet.ts'
import { DemoReporter } from '../reporter.ts'
import { runDemo } from '../run-demo.ts'
import { paramsRows, ParamsScenario } from './scenario.ts'
import { readFlags } from '../../support/flags.ts'

const { values } = readFlags({
  options: {
    nodes: { type: 'string', default: '5' },
    json: { type: 'boolean', default: false },
    keep: { type: 'boolean', default: false }
  }
})
const nodes = Number(values.nodes)
if (!Number.isInteger(nodes) || nodes < 2 || nodes > 20) {
  process.stderr.write(`demo-params: error: --nodes needs a whole number from 2 to 20\n`)
  process.exit(2)
}
const reporter = new DemoReporter(values.json)
const options = { name: 'demo-params', keep: values.keep }
process.exitCode = await runDemo(reporter, options, async ({ root, bootstrap }) => {
  reporter.step('creating a network with three signers, 2 of 3', { phase: 'ceremony' })
  const ceremony = await Ceremony.create(root, bootstrap)
  await ceremony.invite(nodes)
  const fleet = await Fleet.prepare({ root, nodes, inviteFile: ceremony.inviteFile, bootstrap })
  const testbed = { root, bootstrap, ceremony, fleet }
  const outcome = await new ParamsScenario(testbed, (text, facts) =>
    reporter.step(text, facts)
  ).run()
  return { outcome, rows: (seconds) => paramsRows(outcome, seconds) }
})
