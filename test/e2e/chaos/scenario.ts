import { runAccident } from './accidents.ts'
import type { ChaosNode } from './chaos-node.ts'
import type { Fleet } from './fleet.ts'
import { Violation } from './invariants.ts'
import { describeRound, nodeCount, type Accident, type Release, type Round } from './schedule.ts'

const upgradeStates = new Set(['snapshot', 'migrated', 'shadow', 'checked', 'cutover', 'trial'])
/** Backups are taken after every third release, so a restored one is up to three releases old. */
const backupInterval = 3

/** Runs a schedule, and checks the invariants after each release. */
export async function runScenario(
  fleet: Fleet,
  schedule: readonly Round[],
  firstNodeFlags: readonly string[]
): Promise<void> {
  let good: Release | null = null
  for (const round of schedule) {
    const { release } = round
    fleet.log(describeRound(round))
    if (good === null) await install(fleet, release, firstNodeFlags)
    else await rollOut(fleet, round, good)
    if (good === null || release.fault === null) good = release
    await verify(fleet, good)
    if (release.number % backupInterval === 1) await backUp(fleet, release)
  }
}

/** The first node installs from a bundle, and the others download from it. */
async function install(
  fleet: Fleet,
  release: Release,
  firstFlags: readonly string[]
): Promise<void> {
  const { publisher } = fleet
  await publisher.init()
  const bundle = await publisher.releaseOffline(release)
  for (let index = 0; index < nodeCount; index++) {
    const { node, slot } = await fleet.createNode(index === 0 ? firstFlags : [])
    await node.command('join', publisher.invite, '--slot', slot)
    if (index === 0) await node.command('import', bundle)
    await node.start()
    fleet.nodes.push(node)
  }
  await untilSettled(fleet, release)
  for (const node of fleet.nodes) node.startWrites()
}

async function rollOut(
  fleet: Fleet,
  { release, before, during }: Round,
  good: Release
): Promise<void> {
  for (const accident of before) await runAccident(fleet, accident, fleet.nodes[accident.node]!)
  const { label, fault } = release
  let result: string | null = null
  const publish = async (): Promise<void> => {
    result = await fleet.publisher.release(release)
    fleet.log(`  the publisher reports: ${result}`)
    if (fault === null && result === 'stopped')
      throw new Violation('convergence', `${label} was halted`)
    if (fault !== null && fault !== 'aborted' && result === 'completed')
      throw new Violation('containment', `${label} completed`)
  }
  const upgraded = new Set<ChaosNode>()
  const strike = async (accident: Accident): Promise<void> => {
    const { upgrade } = accident
    await fleet.until('convergence', 'a node to upgrade', () => {
      for (const node of fleet.nodes.filter(isUpgrading)) upgraded.add(node)
      return upgrade === null || upgraded.size > upgrade || result !== null
    })
    const node = [...upgraded][upgrade ?? nodeCount] ?? fleet.nodes[accident.node]!
    await fleet.sleep(accident.delayMs)
    // Only `release` is safe to repeat without looking at its output.
    if (accident.kind === 'kill-publisher') await publisherIdle
    await runAccident(fleet, accident, node)
  }
  const exposed = (): number =>
    fleet.nodes.filter(({ load }) => load?.versionsSeen.has(label)).length
  const abort = async (): Promise<void> => {
    await fleet.until('convergence', `two nodes to serve ${label}`, () => exposed() >= 2)
    fleet.log(`  aborting ${label}`)
    await fleet.publisher.abort(label)
  }
  const publisherIdle = fault === 'aborted' ? abort() : Promise.resolve()
  const disturb = async (): Promise<void> => {
    const findId = (): string | undefined =>
      fleet.all.find(({ status }) => status?.rollout?.label === label)?.status?.rollout?.release
    await fleet.until('convergence', `a node to learn of ${label}`, () => findId() !== undefined)
    const id = findId()
    await Promise.all(during.map(strike))
    if (fault !== null) {
      await fleet.until('containment', `all nodes to reject ${label}`, () =>
        fleet.all.every(({ status }) =>
          status?.quarantine.some((entry) => entry.release === id && entry.why === 'fleet')
        )
      )
    }
    await untilSettled(fleet, fault === null ? release : good)
    await fleet.until('verdict', 'release --wait to exit', () => result !== null)
  }
  await Promise.all([publish(), publisherIdle, disturb()])
  if (fault !== null && fault !== 'aborted' && exposed() === nodeCount)
    throw new Violation('containment', `every node served ${label}`)
}

function isUpgrading({ status }: ChaosNode): boolean {
  return upgradeStates.has(status?.state ?? '')
}

async function untilSettled(fleet: Fleet, { label }: Release): Promise<void> {
  await fleet.until('convergence', `${label} on all nodes`, () =>
    fleet.all.every((node) => node.isSettledOn(label))
  )
}

async function verify(fleet: Fleet, { label, number }: Release): Promise<void> {
  for (const node of fleet.all) {
    const { writes } = node
    await fleet.until(
      'convergence',
      `${label} to accept a write on ${node.name}`,
      () => node.writes > writes && node.load?.version === label
    )
    await node.verifyWrites()
    node.floor = number
  }
  for (const clone of fleet.clones.splice(0)) {
    await clone.load?.stop()
    await clone.stop()
  }
  const writes = fleet.nodes.reduce((sum, node) => sum + node.writes, 0)
  fleet.log(`  all nodes run ${label}; ${writes} writes acknowledged, none lost`)
}

async function backUp(fleet: Fleet, { label }: Release): Promise<void> {
  fleet.publisher.backUp()
  for (const node of fleet.nodes) node.backup = await node.archive(`backup-${label}`)
}
