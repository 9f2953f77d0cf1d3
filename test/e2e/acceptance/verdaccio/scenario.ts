/**
 * Upgrades Verdaccio on a real node. The second version needs a state migration. The third cannot
 * start on this Node version: the shadow run rejects it without downtime, and without a shadow run
 * it is rolled back. Published packages must survive throughout. Needs the npm registry, so it runs
 * separately from the test suite.
 */
import { join } from 'node:path'
import { Ceremony } from '../../../demo/ceremony.ts'
import { Fleet, type Member } from '../../../demo/fleet.ts'
import { stop, stopAll } from '../../../demo/processes.ts'
import type { Shipped } from '../../../demo/releases.ts'
import { findJail } from '../../../../lib/host/sandbox/jail/jail.ts'
import { isSettled, plan, seed, until } from '../../../support/fleet/test-fleet.ts'
import { copyWithoutShadow, installVersion, versions, checkRegistry } from './packages.ts'
import { RegistryClient } from './registry-client.ts'
import { PingPoller } from './ping-poller.ts'

const timeoutMs = 300_000

interface ScenarioContext {
  readonly root: string
  readonly bootstrap: string
  fleet: Fleet | null
}

/** Publishes a version, optionally superseding another, and waits until `reached` is true. */
type Ship = (
  shipped: Shipped,
  reached: (member: Member, release: string) => boolean,
  after?: string
) => Promise<string>

function log(text: string): void {
  process.stdout.write(`${text}\n`)
}

function check(condition: boolean, description: string): void {
  if (!condition) throw new Error(`check failed: ${description}`)
  log(`  ok  ${description}`)
}

async function runScenario(context: ScenarioContext): Promise<void> {
  const shipped: Shipped[] = []
  for (const version of versions) {
    shipped.push(await installVersion(join(context.root, 'releases'), version))
    log(`verdaccio ${version.version} is installed from the registry`)
  }
  const [first, second, third] = shipped
  if (first === undefined || second === undefined || third === undefined) return
  const ceremony = await Ceremony.create(context.root, context.bootstrap)
  await ceremony.invite(1)
  const { root, bootstrap } = context
  const fleet = await Fleet.prepare({ root, nodes: 1, inviteFile: ceremony.inviteFile, bootstrap })
  context.fleet = fleet
  const [member] = fleet.members
  if (member === undefined) return
  const ship: Ship = async (version, reached, after) => {
    log(`packing, signing and publishing ${version.label}`)
    const releasePlan = after === undefined ? plan : { ...plan, supersedes: after }
    const release = await ceremony.release(version, { plan: releasePlan, seeds: 0, patches: false })
    const seeder = seed({ ...context, ceremony, fleet })
    await until(fleet, version.label, () => reached(member, release), timeoutMs)
    await stop(seeder, 8_000)
    return release
  }
  fleet.start(member)
  await runUpgrades(new RegistryClient(member.port), { ship, member }, [first, second, third])
}

/** Whether the release is quarantined for a failure of its own. */
function isQuarantined({ status }: Member, release: string): boolean {
  return (
    status?.quarantine.some((entry) => entry.release === release && entry.why === 'own') === true
  )
}

/** Uses the registry across the upgrades. */
async function runUpgrades(
  registry: RegistryClient,
  node: { readonly ship: Ship; readonly member: Member },
  [first, second, third]: readonly [Shipped, Shipped, Shipped]
): Promise<void> {
  const { ship, member } = node
  await ship(first, isSettled(first))
  log(`${first.label} runs`)
  await registry.publish('alpha', await registry.login('alice', 'new'))
  check(await registry.hasPackage('alpha'), 'alice has an account and has published alpha')
  const poller = new PingPoller(registry)
  poller.start()
  await ship(second, isSettled(second))
  log(`${second.label} runs`)
  check(await registry.hasPackage('alpha'), 'alpha is there, as it was published')
  await registry.publish('beta', await registry.login('alice', 'known'))
  check(await registry.hasPackage('beta'), 'alice logs in with her password and has published beta')
  const { sent: asksBefore, lost: lostBefore, unavailable: before } = poller.stats
  check(lostBefore === 0, `none of ${asksBefore} requests was lost, ${before} got a 503`)
  const isOver = (seen: Member, release: string): boolean =>
    isSettled(second)(seen) && isQuarantined(seen, release)
  const pid = member.status?.app?.pid
  const bad = await ship(third, isOver)
  check(isQuarantined(member, bad), `${third.label} failed, and ${second.label} serves`)
  const jail = await findJail()
  if (jail.tag === 'none') log(`no shadow run without a sandbox (${jail.why}): rolled back`)
  else check(member.status?.app?.pid === pid, `${second.label} was never interrupted`)
  const unshadowed = await copyWithoutShadow(third)
  const worse = await ship(unshadowed, isOver, bad)
  check(isQuarantined(member, worse), `${unshadowed.label} took over and was rolled back`)
  check(member.status?.app?.pid !== pid, `${second.label} was restarted`)
  check(
    (await registry.hasPackage('alpha')) && (await registry.hasPackage('beta')),
    'both packages are there'
  )
  await registry.publish('gamma', await registry.login('alice', 'known'))
  check(await registry.hasPackage('gamma'), 'and alice has published gamma')
  // Requests held for more than a minute get a 503.
  const { sent, lost, unavailable, longestMs } = await poller.stop()
  log(`${sent} requests, ${unavailable} got a 503, longest wait ${longestMs} ms`)
  check(lost === 0, 'no request was refused or reset')
}

/** Runs the scenario in the empty folder `root`, from the checkout and as the current user. */
export async function runVerdaccio(root: string, bootstrap: string): Promise<void> {
  const reason = await checkRegistry()
  if (reason !== null) throw new Error(`the npm registry is unavailable: ${reason}`)
  const context: ScenarioContext = { root, bootstrap, fleet: null }
  try {
    await runScenario(context)
  } finally {
    await context.fleet?.stop()
    await stopAll()
  }
}
