/**
 * End-to-end demo on one machine: three signers publish a real program to nodes under load. A good
 * release completes; a bad one is halted and rolled back.
 */
import { join } from 'node:path'
import { Ceremony } from './ceremony.ts'
import { Fleet } from './fleet.ts'
import { Load } from './load.ts'
import { readOptions, type Options } from './options.ts'
import { summaryRows, evaluateDemo, type Outcome } from './outcome.ts'
import { writeDemoReleases, type Shipped } from './releases.ts'
import { DemoRollout } from './rollout.ts'
import { DemoReporter } from './reporter.ts'
import { runDemo } from './run-demo.ts'

/** Resources to clean up at the end. */
interface Resources {
  readonly root: string
  fleet: Fleet | null
  load: Load | null
}

async function run(
  options: Options,
  reporter: DemoReporter,
  resources: Resources,
  bootstrap: string
): Promise<Outcome> {
  const shipped = await writeDemoReleases(join(resources.root, 'releases'))
  reporter.step('creating keys for three signers and a 2-of-3 network', {
    phase: 'ceremony'
  })
  const ceremony = await Ceremony.create(resources.root, bootstrap)
  await ceremony.invite(options.nodes)
  const rollout = new DemoRollout(reporter, ceremony)
  await rollout.publishFirst(shipped.first, bootstrap)
  resources.fleet = await Fleet.launch({
    root: resources.root,
    nodes: options.nodes,
    inviteFile: ceremony.inviteFile,
    bootstrap
  })
  await rollout.installed(resources.fleet, shipped.first)
  resources.load = new Load(
    resources.fleet.members.map((member) => member.port),
    250
  )
  resources.load.start()
  const good = await shipGood(rollout, resources.fleet, resources.load, shipped.good)
  const bad = await rollout.bad(resources.fleet, resources.load, {
    good: shipped.good,
    bad: shipped.bad
  })
  await resources.load.stop()
  return evaluateDemo(options, resources.fleet, resources.load, { good, bad })
}

async function shipGood(
  rollout: DemoRollout,
  fleet: Fleet,
  load: Load,
  good: Shipped
): Promise<Outcome['good']> {
  const lostBefore = load.lost
  const result = await rollout.good(fleet, load, good)
  return { ...result, lost: load.lost - lostBefore }
}

const options = readOptions(process.argv.slice(2))
const reporter = new DemoReporter(options.json)
const demoOptions = { name: 'demo', keep: options.keep }
process.exitCode = await runDemo(reporter, demoOptions, async ({ root, bootstrap }) => {
  const resources: Resources = { root, fleet: null, load: null }
  try {
    const outcome = await run(options, reporter, resources, bootstrap)
    return { outcome, rows: (seconds) => summaryRows(outcome, seconds) }
  } finally {
    await resources.load?.stop()
    await resources.fleet?.stop()
  }
})
