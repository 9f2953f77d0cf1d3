/**
 * A real program with state of its own on a real node: Verdaccio of the npm registry goes through
 * two versions, the second of which keeps its secret in another form, and meets a third that cannot
 * start on this Node: its rehearsal beside the second one shows it, and nobody waits for a moment.
 * Released again without a rehearsal it takes over, and is taken back. What people published has to
 * be there all along. It installs from the registry, so it is a command of its own.
 */
import { join } from 'node:path'
import { Ceremony } from '../../demo/ceremony.ts'
import { Fleet, type Member } from '../../demo/fleet.ts'
import { stop, stopAll } from '../../demo/proc.ts'
import type { Shipped } from '../../demo/releases.ts'
import { findJail } from '../../../lib/host/jail/jail.ts'
import { isSettled, plan, seed, until } from '../../e2e/world.ts'
import { layUnseen, layVersion, versions, whyNoRegistry } from './packages.ts'
import { Registry } from './registry.ts'
import { Visitor } from './visitor.ts'

const patienceMs = 300_000

interface Ground {
  readonly root: string
  readonly bootstrap: string
  fleet: Fleet | null
}

/** Release one version, in place of another if told, and wait for what has to come of it. */
type Ship = (
  shipped: Shipped,
  reached: (member: Member, release: string) => boolean,
  after?: string
) => Promise<string>

function say(text: string): void {
  process.stdout.write(`${text}\n`)
}

function must(holds: boolean, what: string): void {
  if (!holds) throw new Error(`it does not hold that ${what}`)
  say(`  ok  ${what}`)
}

async function accept(ground: Ground): Promise<void> {
  const shipped: Shipped[] = []
  for (const version of versions) {
    shipped.push(await layVersion(join(ground.root, 'releases'), version))
    say(`verdaccio ${version.version} is installed from the registry`)
  }
  const [first, second, third] = shipped
  if (first === undefined || second === undefined || third === undefined) return
  const ceremony = await Ceremony.found(ground.root, ground.bootstrap)
  await ceremony.invite(1)
  const { root, bootstrap } = ground
  const fleet = await Fleet.lay({ root, nodes: 1, inviteFile: ceremony.inviteFile, bootstrap })
  ground.fleet = fleet
  const [member] = fleet.members
  if (member === undefined) return
  const ship: Ship = async (version, reached, after) => {
    say(`packing, signing and publishing ${version.label}`)
    const how = after === undefined ? plan : { ...plan, supersedes: after }
    const release = await ceremony.release(version, { plan: how, seeds: 0, patches: false })
    const seeder = seed({ ...ground, ceremony, fleet })
    await until(fleet, version.label, () => reached(member, release), patienceMs)
    await stop(seeder, 8_000)
    return release
  }
  fleet.start(member)
  await live(new Registry(member.port), { ship, member }, [first, second, third])
}

/** It failed here, by its own fault. */
function isRefused({ status }: Member, release: string): boolean {
  return status?.quarantine.some((one) => one.release === release && one.why === 'own') === true
}

/** What people do while versions come and go. */
async function live(
  registry: Registry,
  node: { readonly ship: Ship; readonly member: Member },
  [first, second, third]: readonly [Shipped, Shipped, Shipped]
): Promise<void> {
  const { ship, member } = node
  await ship(first, isSettled(first))
  say(`${first.label} runs`)
  await registry.publish('alpha', await registry.login('alice', 'new'))
  must(await registry.holds('alpha'), 'alice has an account and has published alpha')
  const visitor = new Visitor(registry)
  visitor.start()
  await ship(second, isSettled(second))
  say(`${second.label} runs`)
  must(await registry.holds('alpha'), 'alpha is there, as it was published')
  await registry.publish('beta', await registry.login('alice', 'known'))
  must(await registry.holds('beta'), 'alice logs in with her password and has published beta')
  const { asked: asksBefore, lost: lostBefore, putOff: before } = visitor.met
  must(lostBefore === 0, `none of ${asksBefore} requests was lost, ${before} were put off`)
  const isOver = (seen: Member, release: string): boolean =>
    isSettled(second)(seen) && isRefused(seen, release)
  const pid = member.status?.app?.pid
  const bad = await ship(third, isOver)
  must(isRefused(member, bad), `${third.label} failed, and ${second.label} serves`)
  const jail = await findJail()
  if (jail.tag === 'none') say(`no rehearsal without a jail (${jail.why}): it was taken back`)
  else must(member.status?.app?.pid === pid, `${second.label} was never interrupted`)
  const unseen = await layUnseen(third)
  const worse = await ship(unseen, isOver, bad)
  must(isRefused(member, worse), `${unseen.label} took over unseen, and was taken back`)
  must(member.status?.app?.pid !== pid, `${second.label} was started again for it`)
  must((await registry.holds('alpha')) && (await registry.holds('beta')), 'both packages are there')
  await registry.publish('gamma', await registry.login('alice', 'known'))
  must(await registry.holds('gamma'), 'and alice has published gamma')
  // Who waits for longer than a minute is told to come again.
  const { asked, lost, putOff, longestMs } = await visitor.stop()
  say(`${asked} requests all along, ${putOff} were put off, the longest waited ${longestMs} ms`)
  must(lost === 0, 'none of them was refused or cut')
}

/** Runs the scenario in the empty folder `root`, from the checkout and as the current user. */
export async function runVerdaccio(root: string, bootstrap: string): Promise<void> {
  const reason = await whyNoRegistry()
  if (reason !== null) throw new Error(`the npm registry is unavailable: ${reason}`)
  const ground: Ground = { root, bootstrap, fleet: null }
  try {
    await accept(ground)
  } finally {
    await ground.fleet?.stop()
    await stopAll()
  }
}
