/**
 * The members (invited nodes) of a rollout's channel: who they are, their names, and whether they are online.
 * The census is the hourly list in which they announce themselves, and presence records are heartbeats during
 * a rollout. A node follows a rollout while its latest record says that the rollout is open.
 */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { HOUR, SECOND } from '../../base/units.ts'
import { noRelease, type CensusMember } from '../../evidence/census/census-set.ts'
import type { NodePresence } from '../../evidence/presence-store.ts'
import type { Voter } from '../../evidence/reports/verdict-set.ts'
import type { Rollout } from '../../evidence/rollouts.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toShortZ32, toZ32 } from '../../trust/z32.ts'
import type { DecideInput, NextWakeup } from './input.ts'
import type { Run } from './memory.ts'

interface Selection {
  readonly trustState: TrustState
  readonly channel: string
  readonly members: readonly CensusMember[]
}

export type MembersInput = Pick<DecideInput, 'trustState' | 'pool' | 'nowMs'>

const cache = new WeakMap<readonly CensusMember[], Selection>()

/**
 * A member's channel is that of the rollout it reports on, or else of the release it runs. One with
 * neither may belong here. The list is reused while the census is unchanged.
 */
export function channelMembers(input: MembersInput, { known }: Rollout): readonly CensusMember[] {
  const { trustState } = input
  const { channel } = known.body
  const all = input.pool.members(input.nowMs)
  const cached = cache.get(all)
  if (cached?.trustState === trustState && cached.channel === channel) return cached.members
  const channels = new Map(
    trustState.releases.map(({ id, body }) => [toHex(id).slice(0, 16), body.channel])
  )
  const members = all.filter(
    ({ about, running }) => (channels.get(about) ?? channels.get(running) ?? channel) === channel
  )
  cache.set(all, { trustState, channel, members })
  return members
}

/** Without any, a follower that waited for a member would never upgrade. */
export function hasMembers(input: MembersInput, rollout: Rollout): boolean {
  return input.pool.aggregate(rollout.hex).n > 0 || channelMembers(input, rollout).length > 0
}

/** A node repeats its presence this often during a rollout, and is gone after three are missing. */
export const presenceIntervalMs = 45 * SECOND
export const missedPresenceMax = 3
/** Every node receives every presence record, so larger fleets send none and rely on their quotas. */
const presenceNodesMax = 250
/** A daemon that only restarts is back within this time. */
const restartMs = 20 * SECOND
/** A running node joins the census of a new rollout within one settle period. */
const censusSettles = 5
const recheckMs = 5 * SECOND

interface Context {
  readonly input: DecideInput
  readonly facts: { readonly rollout: Rollout }
  readonly wakeup: NextWakeup
}

/**
 * `left`: it stopped in order, or has moved on from this rollout. `vanished`: it fell silent during
 * it. `unknown`: it sends no presence records, as older nodes and the library do not.
 */
export type Liveness = 'online' | 'left' | 'vanished' | 'unknown'

export function repeatsPresence({ stagePlan }: Rollout): boolean {
  return stagePlan.nodes <= presenceNodesMax
}

export function livenessOf(
  { input, facts: { rollout }, wakeup }: Context,
  { seenMs }: Pick<Run, 'seenMs'>,
  node: { readonly hex: string; readonly key: Bytes }
): Liveness {
  const record = input.pool.presence.get(node.hex)
  if (record === undefined) return 'unknown'
  if (equal(node.key, input.self.nodeKey)) return 'online'
  if (record.state === 'left') return wakeup.reached(record.heardMs + restartMs) ? 'left' : 'online'
  if (!repeatsPresence(rollout)) return 'unknown'
  const isFollowing = record.subject === rollout.subject
  // A node that stopped during the rollout is back only once it follows it. It may be on another channel.
  const { leftMs = -Infinity } = record
  if (!isFollowing && leftMs >= seenMs && wakeup.reached(leftMs + restartMs)) return 'left'
  const everyMs = isFollowing ? Math.max(presenceIntervalMs, record.everyMs) : presenceIntervalMs
  const sinceMs = isFollowing ? record.heardMs : expectedSinceMs(input, record, seenMs)
  // A clock that is ahead takes fresh records for old ones, and one that is behind ignores them.
  const errorMs = Math.abs(input.network.clockErrorMs ?? 0)
  if (!wakeup.reached(sinceMs + missedPresenceMax * everyMs + errorMs)) return 'online'
  // Silence means nothing to a node that has not heard from any peer itself.
  if (wakeup.synced(input.network, sinceMs + (missedPresenceMax - 1) * everyMs, { anyPeer: true }))
    return isFollowing ? 'vanished' : 'left'
  wakeup.reached(input.nowMs + recheckMs)
  return 'online'
}

/** Since when a node that does not follow this rollout should have been heard from. */
function expectedSinceMs({ memory }: DecideInput, record: NodePresence, seenMs: number): number {
  // One that is busy with another rollout keeps sending, and may never join this one.
  if (record.everyMs > 0)
    return record.everyMs > presenceIntervalMs ? seenMs : Math.min(seenMs, record.heardMs)
  const missed = Object.values(memory.runs).filter(
    (run) => run.stage > 0 && run.seenMs > record.heardMs
  )
  return Math.min(Math.max(seenMs, record.heardMs), ...missed.map((run) => run.seenMs))
}

export function isGone(liveness: Liveness): boolean {
  return liveness === 'left' || liveness === 'vanished'
}

/** A census entry outlives its node by hours, so one that predates the rollout is not awaited. */
export function isOffline(context: Context, run: Run, member: CensusMember): boolean {
  const { input, facts } = context
  const liveness = livenessOf(context, run, member)
  if (liveness !== 'unknown') return isGone(liveness)
  // Entries are dated in whole seconds.
  const isCurrent =
    facts.rollout.hex.startsWith(member.about) || member.signedMs + SECOND > run.seenMs
  if (isCurrent || equal(member.key, input.self.nodeKey)) return false
  return isCensusOver(context, run)
}

/** Whether every running node has had the time to join the rollout's census. */
export function isCensusOver({ facts, wakeup }: Context, { startMs }: Run): boolean {
  const { rollout } = facts
  const waitMs = censusSettles * rollout.policy.gate.settleMs
  const longestMs = repeatsPresence(rollout) ? missedPresenceMax * presenceIntervalMs : Infinity
  return wakeup.reached(startMs + Math.min(waitMs, longestMs))
}

/** Whether the rollout's other members are all gone: in order, or as far as this node can tell. */
export function aloneness(context: Context, run: Run): 'certain' | 'apparent' | null {
  const { input, facts } = context
  if (!input.pool.presence.size) return null
  const { nodeKey } = input.self
  const members = channelMembers(input, facts.rollout)
  const others = members.filter(({ key }) => !equal(key, nodeKey))
  if (!others.every((member) => isOffline(context, run, member))) return null
  // A new node sends its presence before its census entry.
  const followers = [...input.pool.presence.values()].filter(
    ({ key, subject }) => subject === facts.rollout.subject && !equal(key, nodeKey)
  )
  if (!followers.every((node) => isGone(livenessOf(context, run, node)))) return null
  const haveLeft = others.every(({ hex }) => input.pool.presence.get(hex)?.state === 'left')
  return others.length > 0 && haveLeft ? 'certain' : 'apparent'
}

/**
 * Whether every node that could claim a turn is known, and knows of the rollout. All of them then
 * derive the same order, so there is nobody left to wait for.
 */
export function haveAllJoined({ input, facts: { rollout } }: Context): boolean {
  const { presence } = input.pool
  const members = channelMembers(input, rollout)
  const known = new Set(members.map(({ hex }) => hex))
  const hasJoined = ({ hex, key }: CensusMember): boolean => {
    const record = presence.get(hex)
    return (
      equal(key, input.self.nodeKey) ||
      record?.state === 'left' ||
      record?.subject === rollout.subject
    )
  }
  return (
    members.length >= rollout.stagePlan.nodes &&
    members.every(hasJoined) &&
    // One that runs the release has taken the turn, and its report may have been lost.
    ![...presence.values()].some(({ running }) => rollout.hex.startsWith(running)) &&
    // A new node sends its presence before its census entry.
    [...presence].every(([hex, { subject }]) => subject !== rollout.subject || known.has(hex))
  )
}

/**
 * Whether the presence records show more than half of the plan's nodes, not counting those that left in
 * order. A minority may be the side that is cut off, and waits an hour before it relies on itself.
 */
export function hasMajority(context: Context, run: Run): boolean {
  const { input, facts, wakeup } = context
  const { rollout } = facts
  if (input.pool.presence.size === 0 || !repeatsPresence(rollout)) return false
  const members = channelMembers(input, rollout)
  const hasLeft = ({ hex }: CensusMember): boolean => input.pool.presence.get(hex)?.state === 'left'
  // The first members to confirm a halt stop following the rollout, and the others must still confirm it.
  const halted = new Set(input.pool.finalVerdicts(rollout.hex).halted.map(({ hex }) => hex))
  const online = members.filter(
    (member) =>
      livenessOf(context, run, member) === 'online' || (halted.has(member.hex) && !hasLeft(member))
  ).length
  const left = members.filter(hasLeft).length
  if (online === 0 || !isCensusOver(context, { ...run, startMs: run.seenMs })) return false
  return 2 * online > rollout.stagePlan.nodes - left || wakeup.reached(run.seenMs + HOUR)
}

/** The members whose latest record says that the release's rollout is still open. */
export function followersOf(input: MembersInput, { rollout }: Context['facts']): readonly Voter[] {
  const { pool, nowMs } = input
  const present = [...pool.presence.values()].filter(
    ({ subject, heardMs, everyMs }) =>
      subject === rollout.subject &&
      nowMs < heardMs + missedPresenceMax * Math.max(presenceIntervalMs, everyMs)
  )
  const counted = channelMembers(input, rollout).filter(
    ({ hex, about }) =>
      rollout.hex.startsWith(about) && !(repeatsPresence(rollout) && pool.presence.has(hex))
  )
  return [...present, ...counted]
}

/**
 * Whether more members still follow the rollout without the release than run it. New members that
 * have replaced most of a fleet go through stages that the others have finished.
 */
export function awaitsMostMembers(input: MembersInput, facts: Context['facts']): boolean {
  const { presence } = input.pool
  const runsIt = (node: NodePresence): boolean => facts.rollout.hex.startsWith(node.running)
  const following = followersOf(input, facts).flatMap(({ hex }) => presence.get(hex) ?? [])
  const finished = [...presence.values()].filter(({ state }) => state === 'idle')
  const users = [...following, ...finished].filter(runsIt)
  return following.filter((node) => !runsIt(node)).length > users.length
}

/** Whether a node with an app follows the rollout. A channel's first release then replaces another. */
export function isFollowedWithApp(input: MembersInput, facts: Context['facts']): boolean {
  return followersOf(input, facts).some(
    ({ hex }) => (input.pool.presence.get(hex)?.running ?? noRelease) !== noRelease
  )
}

const listedMax = 12

/** The first of some nodes by name and short id, and the number of all. */
export interface NamedNodes {
  readonly names: readonly string[]
  /** Their whole keys, in the same order. */
  readonly keys: readonly string[]
  readonly count: number
}

type Nodes = readonly { readonly key: Bytes }[]

/** Names alone need not be unique. */
export function namedNodes({ self, network }: DecideInput, nodes: Nodes): NamedNodes {
  const listed = nodes.slice(0, listedMax)
  const names = listed.map(({ key }) => {
    if (equal(key, self.nodeKey)) return 'this node'
    const name = network.nameOf?.(key)
    return name ? `${name} (${toShortZ32(key)})` : toShortZ32(key)
  })
  return { names, keys: listed.map(({ key }) => toZ32(key)), count: nodes.length }
}

export function listNodes({ names, count }: NamedNodes, max = listedMax): string {
  const listed = names.slice(0, max)
  return `${listed.join(', ')}${count > listed.length ? ` and ${count - listed.length} more` : ''}`
}
