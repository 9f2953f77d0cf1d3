/**
 * Keeps followers (nodes without an invite, which upgrade after the members) from restarting together. A
 * follower waits for its time in the plan's `followerSpread`, and then for a delay that grows with the number
 * of followers. That delay runs only while it could otherwise upgrade, so the end of a pause or of a stage
 * does not release all followers at once.
 */
import { toHex } from '../../base/bytes.ts'
import { median } from '../../base/collections.ts'
import { SECOND } from '../../base/units.ts'
import { followerDelayMs } from '../../evidence/draws.ts'
import { rulesOf } from '../../evidence/modes.ts'
import { followerSpreadOf } from '../../records/authority/policy-extensions.ts'
import { sentences } from '../../records/released-sentences.ts'
import { isHalted, type FleetKnowledge } from '../outcome/outcome.ts'
import { runsNewerRelease } from '../outcome/release-queue.ts'
import { finalVerdictsOf, isMember } from '../outcome/verdicts.ts'
import { countSpreadMs, isUrgent } from '../plan/follower-spread.ts'
import { findBrokenNodes } from '../progress/broken-nodes.ts'
import {
  findSuspension,
  isManual,
  type RolloutContext,
  type RolloutPosition
} from '../progress/context.ts'
import { mayHaveMembers, returnSyncMs } from '../progress/presence.ts'
import type { Place } from '../stages/upgrade-turn.ts'
import { result, type ConditionId } from '../state/decision.ts'
import { includesId } from '../state/input.ts'
import type { FollowerDelay, Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { evaluateConditions } from './conditions.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import type { DecisionState } from './release-action.ts'
import { evaluateTurn } from './turn.ts'

/** The median date of the members' verdicts, which a few false dates cannot move. Null without any. */
function completionDateMs(input: FleetKnowledge, facts: ReleaseFacts): number | null {
  const dates = finalVerdictsOf(input, facts)
    .completed.filter((voter) => isMember(input.pool, voter))
    .map(({ signedMs }) => signedMs)
  const dateMs = median(dates)
  return dateMs === undefined ? null : Math.max(dateMs, facts.known.body.head.issuedMs)
}

/** The conditions that hold back all followers alike, and so release them at the same moment. */
const sharedConditions: readonly ConditionId[] = [
  'trust',
  'signatures',
  'equal',
  'pause',
  'brake',
  'attestations',
  'votes',
  'endorsement',
  'gate'
]

interface TurnQuery {
  readonly mode: 'live' | 'catch-up'
  readonly place: Place
  readonly position?: RolloutPosition
}

/** Delays the turn of a follower. The place of any other node is returned as it is. */
export function spreadTurn(state: DecisionState, facts: ReleaseFacts, query: TurnQuery): Place {
  const { builder, wakeup } = state
  const { place } = query
  const context = { input: builder.input, facts, wakeup }
  if (!isSpread(context)) return place
  const run = builder.getRun(facts.hex)
  const plannedMs = plannedTurnMs(context, run)
  const isPlannedOver = plannedMs === null || wakeup.reached(plannedMs)
  const isFree = (): boolean => isPlannedOver && couldUpgrade(context, run, query)
  const delay = updateDelay(context, isFree)
  if (delay !== null) builder.setFollowerDelay(facts.hex, delay)
  if (!isPlannedOver) {
    const when = plannedMs === Infinity ? 'the members have completed' : utcMinute(plannedMs)
    return waiting(place, `the plan lets this one begin after ${when}`)
  }
  if (delay === null)
    return plannedMs === null || hasHeardPeers(context, plannedMs) ? place : asking(place)
  if (delay.stoppedMs !== null) return waiting(place, 'this one has yet to be given its time')
  const periodMs = countSpreadMs(delay.followers, facts.rollout.policy, facts)
  const atMs =
    delay.startMs + followerDelayMs('count', facts.id, context.input.self.nodeKey, periodMs)
  if (!wakeup.reached(atMs)) return waiting(place, `this one begins at ${utcMinute(atMs)}`)
  return hasHeardPeers(context, atMs) ? place : asking(place)
}

/** Whether this node is a follower whose time in the plan's `followerSpread` has yet to come. */
export function awaitsPlannedTurn(context: RolloutContext, run: Run | null): boolean {
  const plannedMs = isSpread(context) ? plannedTurnMs(context, run) : null
  return plannedMs !== null && !context.wakeup.reached(plannedMs)
}

/** Forgets the delays for releases that are stopped, so that a resume spreads the followers again. */
export function pruneFollowerDelays(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[]
): void {
  const { input } = builder
  for (const hex of Object.keys(input.memory.followerDelays ?? {})) {
    const facts = releases.find((one) => one.hex === hex)
    if (!facts || facts.aborted || isHalted(input, facts) || runsNewerRelease(input, facts))
      builder.setFollowerDelay(hex, null)
  }
}

/**
 * An operator who applies a release by hand has chosen its time, and so has a signer who widens it to
 * all. A follower whose app fails loses nothing by taking an urgent release at once.
 */
function isSpread({ input: { pool, self, node }, facts }: RolloutContext): boolean {
  const isHurried = facts.widenedMs > -Infinity || node.health?.isBad === true
  return (
    !self.member &&
    !(isHurried && (facts.isRollback || facts.rollout.rules.isImmediate)) &&
    pool.memberOf(self.nodeKey) === null &&
    !includesId(facts.id, self.applied) &&
    !includesId(facts.id, self.appliedNow)
  )
}

/**
 * The follower's time in the plan's period, which begins with the completion. Infinity until then,
 * and null if no such period applies.
 */
function plannedTurnMs(context: RolloutContext, run: Run | null): number | null {
  const { input, facts } = context
  const spreadMs = followerSpreadOf(facts.rollout.policy)
  const { running } = input.node
  if (spreadMs === 0 || isUrgent(facts.rollout.policy, facts)) return null
  const own = running && { hex: toHex(input.self.nodeKey), running: toHex(running) }
  if (own !== null && findBrokenNodes(input, facts)(own)) return null
  const isCompleted = run === null || run.phase === 'completed'
  if (!isCompleted && mayHaveMembers(context, run)) return Infinity
  // A follower that hears of the completion late does not begin the period again.
  const learnedMs = run === null ? facts.known.body.head.issuedMs : completionLearnedMs(run)
  const startMs = Math.min(learnedMs, completionDateMs(input, facts) ?? Infinity)
  if (isCompleted && facts.widenedMs >= startMs) return null
  return startMs + followerDelayMs('plan', facts.id, input.self.nodeKey, spreadMs)
}

/** A resume renews `seenMs`. Without members, a rollout may never complete. */
function completionLearnedMs({ learnedMs, seenMs }: Run): number {
  return Math.max(learnedMs ?? 0, seenMs)
}

/**
 * The state of the second delay, or null while the followers are few. Their number never falls, as
 * it would after a restart. A program that has just started has no restart to spread.
 */
function updateDelay(
  { input, facts }: RolloutContext,
  isFree: () => boolean
): FollowerDelay | null {
  const { nowMs, memory, network, self } = input
  if (self.shortLived === true) return null
  const stored = memory.followerDelays?.[facts.hex]
  const [known, counted] = [stored?.followers ?? 0, network.countFollowers?.(self.channel) ?? 0]
  const periodMs = (count: number): number => countSpreadMs(count, facts.rollout.policy, facts)
  const followers = periodMs(counted) > periodMs(known) ? counted : known
  if (periodMs(followers) === 0) return null
  const { startMs, stoppedMs } = stored ?? { startMs: nowMs, stoppedMs: nowMs }
  const next = isFree()
    ? { followers, startMs: startMs + nowMs - (stoppedMs ?? nowMs), stoppedMs: null }
    : { followers, startMs, stoppedMs: stoppedMs ?? nowMs }
  return stored?.followers === followers && stored.stoppedMs === next.stoppedMs ? stored : next
}

/** An operator's own hold or window frees only one follower, so the delay passes during those. */
function couldUpgrade(context: RolloutContext, run: Run | null, query: TurnQuery): boolean {
  const turn = evaluateTurn(context, query.place, query.position)
  if (turn.ground === null || isManual(findSuspension(context))) return false
  // The members' reports call for a halt, which has yet to be confirmed.
  if (rulesOf(context).haltsAfterCompletion && (run?.crossedMs ?? null) !== null) return false
  const results = evaluateConditions(context, { mode: query.mode, turn, run, behind: null })
  const hasWindows = context.facts.rollout.policy.time.windows.length > 0
  if (hasWindows && results.window?.ok !== true) return false
  return sharedConditions.every((id) => results[id]?.ok === true)
}

/** A follower that started or connected after its time may have missed a halt or an abort. */
function hasHeardPeers({ input, wakeup }: RolloutContext, turnMs: number): boolean {
  const { network, self, nowMs } = input
  const { changedMs = -Infinity } = network
  if (changedMs <= turnMs || self.shortLived === true) return true
  if (wakeup.reached(changedMs + returnSyncMs)) return true
  return wakeup.synced(network, changedMs, { anyPeer: true }) || wakeup.reached(nowMs + SECOND)
}

function asking(place: Place): Place {
  return waiting(place, 'this one first asks its peers whether the release was halted')
}

function waiting(place: Place, detail: string): Place {
  const delay = result(false, `${sentences.followerTurn}; ${detail}`, 'follower-turn')
  return { ...place, awaits: place.awaits ?? 'delay', delay }
}

/** A fixed time, since a countdown would make every follower send its status each minute. */
function utcMinute(atMs: number): string {
  // oxlint-disable-next-line no-restricted-globals -- It reads no clock.
  return `${new Date(atMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`
}
