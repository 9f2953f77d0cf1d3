/**
 * Determines which release of a channel is live (being rolled out) and which are queued behind it. A node
 * joins the rollout that other nodes have begun, and otherwise takes the newest release.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { compareOrder, compareToInstalled } from '../../trust/state/release-order.ts'
import { findStoredRelease } from '../../trust/state/derive-state.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { followersOf, type MembersInput } from '../state/members.ts'
import type { DecideInput } from '../state/input.ts'
import { rolloutStatus } from './outcome.ts'
import { networkRules } from '../../evidence/modes.ts'

/**
 * The release whose rollout is live in the channel, or null. Newer releases wait until that rollout
 * ends. The newest of them then starts, and the others are skipped permanently.
 */
export function findLiveRelease(
  input: DecideInput,
  releases: readonly ReleaseFacts[]
): ReleaseFacts | null {
  const lastStarted = releases.findLast(({ hex }) => input.memory.runs[hex] !== undefined)
  const status = lastStarted === undefined ? 'new' : rolloutStatus(input, lastStarted)
  const current = status === 'open' || status === 'resumed' ? lastStarted : undefined
  if (current !== undefined && !isIdle(input, current)) return current
  const after = lastStarted === undefined ? -1 : releases.indexOf(lastStarted)
  const newest = candidatesAfter(input, releases, after).at(-1)
  return fleetRelease(input, releases, after) ?? newest ?? current ?? null
}

/**
 * The release after index `after` that others follow. A node joins it, even if it is not the
 * newest. In an open network, one that has only reports gives way to one that nodes follow.
 */
export function fleetRelease(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  after: number
): ReleaseFacts | null {
  const begun = releases[newestBegun(input, releases)]
  const { nodeKey } = input.self
  const isFollowed = (facts: ReleaseFacts): boolean =>
    (facts === begun && networkRules(input.pool).trustsReports) ||
    followersOf(input, facts).some(({ key }) => !equal(key, nodeKey))
  const candidates = candidatesAfter(input, releases, after)
  return candidates.find(isFollowed) ?? candidates.find((facts) => facts === begun) ?? null
}

/** The releases after index `after` that may yet start. */
function candidatesAfter(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  after: number
): readonly ReleaseFacts[] {
  if (after === releases.length - 1) return []
  const from = Math.max(after + 1, newestBegun(input, releases))
  return releases.slice(from).filter((facts) => {
    const status = rolloutStatus(input, facts)
    const isUnstarted =
      status === 'new' || (status === 'open' && input.memory.runs[facts.hex]?.phase === 'waiting')
    return (
      facts.equals === 0 && isUnstarted && (after >= 0 || compareWithRunning(input, facts) >= 0)
    )
  })
}

/**
 * The index of the newest release whose rollout any node has begun, or -1. It ends all earlier
 * ones.
 */
export function newestBegun(input: DecideInput, releases: readonly ReleaseFacts[]): number {
  const { pool, self } = input
  const started = new Set<string>()
  for (const { state, subject } of pool.presence.values())
    if (state === 'started') started.add(subject)
  return releases.findLastIndex(({ hex, equals, rollout }, index) => {
    if (equals > 0) return false
    const { completed, halted } = pool.finalVerdicts(hex)
    const hasEvidence =
      pool.aggregate(hex).n + pool.verdicts(hex).voters + completed.length + halted.length > 0
    if (!hasEvidence && !started.has(rollout.subject)) return false
    return isStartCredible(input, releases, index, self.nodeKey)
  })
}

/**
 * Whether to believe the records which say that the rollout at `index` has begun. In an open network,
 * their signers must outnumber the other nodes that still follow an earlier rollout.
 */
export function isStartCredible(
  input: MembersInput,
  releases: readonly ReleaseFacts[],
  index: number,
  ownKey?: Bytes
): boolean {
  const { pool } = input
  const facts = releases[index]
  if (networkRules(pool).trustsReports || facts === undefined) return true
  const signers = [
    ...pool.reporters(facts.hex),
    ...pool.finalVerdicts(facts.hex).completed,
    ...followersOf(input, facts)
  ]
  const ahead = new Set(signers.map(({ hex }) => hex))
  // The slower of two nodes must join the other, but a node that is alone keeps its own count.
  const isIgnored = (key: Bytes, earlier: ReleaseFacts): boolean =>
    ownKey !== undefined &&
    equal(key, ownKey) &&
    [facts, earlier].some(({ rollout }) => rollout.stagePlan.nodes > 1)
  const behind = releases
    .slice(0, index)
    .flatMap((earlier) => followersOf(input, earlier).filter(({ key }) => !isIgnored(key, earlier)))
    .filter(({ hex }) => !ahead.has(hex))
  return ahead.size > behind.length
}

/**
 * A notify-only release, or one past its `end`, is not installed. It stays live only until a newer
 * release arrives.
 */
function isIdle({ nowMs }: DecideInput, { rollout }: ReleaseFacts): boolean {
  const { time, mode } = rollout.policy
  return mode.level === 'notify' || (time.endAtMs > 0 && nowMs >= time.endAtMs)
}

export function queuedBehind(
  input: DecideInput,
  releases: readonly ReleaseFacts[],
  live: ReleaseFacts | null
): readonly ReleaseFacts[] {
  if (live === null) return []
  return releases.filter(
    (facts) =>
      compareOrder(facts.known.body, live.known.body) > 0 && rolloutStatus(input, facts) === 'new'
  )
}

/** Whether a release is newer than the running one. Upgrades never go backwards. */
export function isNewer(input: DecideInput, facts: ReleaseFacts): boolean {
  return compareWithRunning(input, facts) > 0
}

/**
 * Whether the node already runs a newer release, applied manually before this rollout ended. Such a
 * node belongs to neither arm.
 */
export function runsNewerRelease(input: DecideInput, facts: ReleaseFacts): boolean {
  return compareWithRunning(input, facts) < 0
}

/**
 * Positive if the release is newer than the running one. If the running release's statement is
 * lost, that is certain only for the highest number the node has ever seen.
 */
function compareWithRunning({ node, trustState }: DecideInput, { known }: ReleaseFacts): number {
  const { running, highest = null } = node
  if (running === null) return 1
  const own = findStoredRelease(trustState, running)
  if (own !== null) return compareToInstalled(known.body, own.body)
  return highest === null || compareOrder(known.body, highest) >= 0 ? 1 : -1
}
