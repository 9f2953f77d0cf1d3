/**
 * End-to-end demo on one machine: three signers publish a real program to nodes under load. A good
 * release completes; one that returns errors is halted and rolled back.
 */
import { join } from 'node:path'
import { Ceremony } from './ceremony.ts'
import { Fleet } from './fleet.ts'
import { Load } from './load.ts'
import { readOptions } from './options.ts'
import { summaryRows, evaluateDemo } from './outcome.ts'
import { nodeName } from './progress.ts'
import { startDashboard } from './publisher.ts'
import { writeDemoReleases } from './releases.ts'
import { DemoRollout } from './rollout.ts'
import { DemoReporter } from './reporter.ts'
import { runDemo } from './run-demo.ts'

const options = readOptions(process.argv.slice(2))
const { nodes, keep } = options
const reporter = new DemoReporter(options.json)
/** About 100 requests a second in all, and enough on each node to compare two versions. */
const requestEveryMs = Math.min(150, Math.max(50, 10 * nodes))
const more = (index: number) => ({ top: `name = "${nodeName(index)}"`, app: '' })

process.exitCode = await runDemo(reporter, { name: 'demo', keep }, async ({ root, bootstrap }) => {
  reporter.step('creating keys for three signers and a 2-of-3 network', { phase: 'ceremony' })
  const shipped = await writeDemoReleases(join(root, 'releases'))
  const ceremony = await Ceremony.create(root, bootstrap)
  const [dashboard] = await Promise.all([startDashboard(ceremony, root), ceremony.invite(nodes)])
  reporter.step(`dashboard at ${dashboard}`, { phase: 'dashboard', url: dashboard })
  const { inviteFile } = ceremony
  const fleet = await Fleet.prepare({ root, nodes, inviteFile, bootstrap, more })
  const ports = fleet.members.map(({ port }) => port)
  const load = new Load(ports, requestEveryMs)
  try {
    const rollout = new DemoRollout({ reporter, ceremony, fleet, load, dashboard })
    await rollout.first(shipped.first)
    load.start()
    const [result, signed] = await rollout.good(shipped.good, shipped.bad)
    const good = { ...result, lost: load.lost }
    const bad = await rollout.bad(shipped.good, signed)
    await load.stop()
    const outcome = await evaluateDemo(options, fleet, load, { good, bad })
    return { outcome, rows: (seconds) => summaryRows(outcome, seconds) }
  } finally {
    await load.stop()
  }
})
