/** Seeded rollouts in which a declared reading falls after the first pass. Each returns its violation. */
import { MINUTE, SECOND } from '../../../lib/core/base/units.ts'
import { SeededRandom } from '../../../lib/publisher/sim/random.ts'
import { metric, PeerFleet, withProgress, type Member, type World } from '../daemon/peer-fleet.ts'

/**
 * - `release`: the reading falls once the new version has run for a while.
 * - `lull`: it falls on all nodes, while most run the old version.
 * - `unclear`: it falls for good on all nodes, once all of them run the new version.
 * - `hotfix`: the same with a hotfix.
 */
const causes = ['release', 'lull', 'unclear', 'hotfix'] as const

/** While the rollout is open, and afterwards, when windows are longer. */
const listedWithinMs = { open: MINUTE, completed: 2 * MINUTE }

interface Play {
  readonly fleet: PeerFleet
  /** Lets the reading fall, on all nodes or only with the release. */
  readonly fall: () => void
  readonly delayMs: number
}

export async function playWorseReading(seed: number): Promise<string | null> {
  const random = new SeededRandom(seed)
  const cause = causes[seed % causes.length] ?? 'release'
  const members = 3 + Math.floor(6 * random.next())
  const delayMs = 10 * SECOND * Math.floor(240 * random.next())
  let fallenAgeMs = Infinity
  const isLow = (node: Member): boolean =>
    cause === 'release' ? node.isNew && node.uptimeMs > fallenAgeMs : fallenAgeMs < Infinity
  const world: World = {
    keys: withProgress(metric(), false),
    members,
    isHotfix: cause === 'hotfix',
    hasDaemonWindows: true,
    reading: (node) => (isLow(node) ? 10 : 100) * (0.95 + random.next() / 10)
  }
  const fleet = new PeerFleet(world, seed)
  const fall = (): void => void (fallenAgeMs = fleet.canary.uptimeMs)
  const violation = await plays[cause]({ fleet, fall, delayMs })
  return violation && `${cause}, ${members} members, ${delayMs / SECOND} s: ${violation}`
}

const hasFailed = ({ members }: PeerFleet): boolean =>
  members.some(({ analysis }) => analysis?.state === 'failed')

async function fallAfter({ fleet, fall, delayMs }: Play, steps: number): Promise<void> {
  await fleet.rollOut(steps)
  await fleet.run(delayMs)
  fall()
}

const plays: Record<(typeof causes)[number], (play: Play) => Promise<string | null>> = {
  async release(play) {
    const { fleet } = play
    await fallAfter(play, 1)
    await fleet.run(listedWithinMs.open)
    if (fleet.canary.hasSucceeded) return 'the pass is not suspended'
    await fleet.run(play.delayMs + 30 * MINUTE)
    return hasFailed(fleet) ? null : `the release has not failed: ${fleet.canary.text}`
  },

  async lull(play) {
    const { fleet } = play
    await fallAfter(play, 1)
    await fleet.run(3 * MINUTE)
    for (let minute = 0; minute < 30; minute++, await fleet.run(MINUTE))
      if (!fleet.canary.hasSucceeded)
        return `a general change suspends the pass: ${fleet.canary.text}`
    return null
  },

  async unclear(play) {
    const { fleet } = play
    await fallAfter(play, Infinity)
    await fleet.run(listedWithinMs.completed)
    if (!fleet.members.every(({ isWorse }) => isWorse)) return 'a member does not list the reading'
    await fleet.run(90 * MINUTE)
    if (fleet.rollbacks !== 1) return `${fleet.rollbacks} tests of the old version`
    if (hasFailed(fleet)) return 'the release is blamed without proof'
    if (fleet.members.some((one) => one.hasSucceeded)) return 'a pass returned without an answer'
    fleet.widen()
    await fleet.run(20 * MINUTE)
    const left = fleet.members.find(({ isNew, hasSucceeded }) => !isNew || !hasSucceeded)
    return left === undefined ? null : `widen has not accepted the reading: ${left.text}`
  },

  async hotfix(play) {
    const { fleet } = play
    await fallAfter(play, Infinity)
    for (let minute = 0; minute < 30; minute++, await fleet.run(MINUTE))
      if (!fleet.members.every((one) => one.hasSucceeded)) return 'a hotfix is suspended'
    return null
  }
}

/** The reading is low from the start on the second node: for good, or in even seeds while it warms up. */
export async function playLaterCanary(seed: number): Promise<string | null> {
  const random = new SeededRandom(seed)
  const lowMs = seed % 2 === 0 ? (2.5 + random.next()) * MINUTE : Infinity
  const isLow = ({ index, isNew, uptimeMs }: Member): boolean =>
    index === 1 && isNew && uptimeMs < lowMs
  const world: World = {
    keys: withProgress(metric(), false),
    members: 4 + Math.floor(4 * random.next()),
    hasDaemonWindows: true,
    reading: (node) => (isLow(node) ? 10 : 100) * (0.95 + random.next() / 10)
  }
  const fleet = new PeerFleet(world, seed)
  const second = fleet.members[1]!
  const blocks = (): boolean => second.statusFor(fleet.canary).step === 'worse'
  while (!second.isNew) await fleet.rollOutInQueue(Math.max(0, fleet.ms) + 10 * SECOND)
  await fleet.run(2 * MINUTE)
  if (!blocks()) return `the worse reading does not block the rollout: ${second.text}`
  if (second.isWorse) return 'a problem is listed during the warm-up'
  await fleet.run(40 * MINUTE)
  if (lowMs === Infinity)
    return hasFailed(fleet) ? null : `the release has not failed: ${second.text}`
  return second.hasSucceeded && !blocks() && fleet.rollbacks === 0
    ? null
    : `no pass: ${second.text}`
}
