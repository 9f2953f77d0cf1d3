/**
 * Decides whether this node may stop its app now, so that too many members (nodes) of a cluster are never
 * down at once. It counts the others' recent answers (the inquiry) against `maxUnavailable` or a default
 * limit, and fits in the operator's hook. See spec/clusters.md.
 */
import { MINUTE, SECOND } from '../../base/units.ts'
import type { WorkState } from '../../records/frames/group.ts'
import type { AppState } from './app-state.ts'
import { defaultLimit, hasDefaultLimit, hasRoom } from './group-count.ts'
import { isGroupDown, viewGroup } from './group-view.ts'
import type { Answer, Inquiry } from './inquiry.ts'
import type { StopRule } from './outage.ts'
import { doesNoWork, isAnyWorking } from './progress.ts'

export const guardTimes = {
  /** A member can fail just after it has answered, so an answer permits a stop only this long. */
  answerMs: 5 * SECOND,
  /** Members that this node has never heard of get this long to answer. */
  gatherMs: SECOND,
  /** A member that has not answered for this long is called silent. */
  silentMs: 6 * SECOND,
  /** Without `maxUnavailable`, a node that hears only a minority waits this long for the others. */
  minorityMs: 30 * SECOND,
  /** Without `maxUnavailable`, a manual restart waits only this long for silent members. */
  manualMs: 3 * SECOND,
  /** Without `maxUnavailable`, a member's last answer stands this long after it falls silent. */
  rememberMs: MINUTE
} as const

export interface StopFacts {
  /** On the steady clock. */
  readonly nowMs: number
  readonly app: AppState
  readonly work?: WorkState | null
  /** This member's readings have long stopped, and it has seen no other member's rise. */
  readonly isStandstill?: boolean
  /** Half or more of the members have failed for longer than a failover takes. */
  readonly isOutage?: boolean
  /** Null for the default, which limits only Upswell's own stops. */
  readonly maxUnavailable: number | null
  /** The keys of the group's other members, in hex. Null if the node cannot know them. */
  readonly others: readonly string[] | null
  readonly inquiry: Inquiry
  /** By default, a failing app needs no turn, and any other keeps the limit. */
  readonly rule?: StopRule | undefined
  /** Somebody has asked for the stop, and waits for it. */
  readonly isManual?: boolean
  /** The network has independent operators, which lowers the default. */
  readonly isIndependent?: boolean
  readonly isOutdated?: (key: string) => boolean
}

export interface AwaitedMember {
  readonly key: string
  /** `stalled`: it is healthy, but does no work. `outdated`: it is silent because its Upswell is too old to answer. */
  readonly state: 'down' | 'stalled' | 'silent' | 'outdated' | 'restarting' | 'next'
}

export interface StopWait {
  /**
   * `asking`: answers are on their way. `turn`: other members go first. `unavailable`: the wait
   * lasts until a member is repaired or removed. `unknown-group`: the members cannot be known.
   */
  readonly cause: 'asking' | 'turn' | 'unavailable' | 'unknown-group'
  readonly members: readonly AwaitedMember[]
}

/** What the operator's hooks say about a stop. `due`: they have to be asked. */
export type HookState = 'agreed' | 'due' | 'running' | 'busy'

interface HookFacts {
  readonly app: AppState
  readonly hook: HookState
  /** The hook decides about this stop even if the app is failing. */
  readonly isBinding?: boolean
}

/**
 * The guard's next step for a stop. `decideStop` gives the group's verdict. The hook is asked only
 * once the group would agree, since it may drain the app. A node does not ask the group while it
 * waits for its hook, so that it holds up no other member. The group has the last word, because its
 * answers expire within seconds.
 */
export function nextGuardStep(
  { app, hook, isBinding = false }: HookFacts,
  groupAgrees: () => boolean
): 'stop' | 'wait-for-group' | 'ask-hook' | 'wait-for-hook' {
  const said = app === 'failing' && !isBinding ? 'agreed' : hook
  if (said === 'running' || said === 'busy') return 'wait-for-hook'
  if (!groupAgrees()) return 'wait-for-group'
  return said === 'due' ? 'ask-hook' : 'stop'
}

/** Null if the app may be stopped now, and otherwise what the node waits for. */
export function decideStop(facts: StopFacts): StopWait | null {
  const { app, maxUnavailable, others, inquiry, nowMs } = facts
  const { rule = app === 'failing' ? 'free' : 'limit' } = facts
  if (rule === 'free') return null
  if (maxUnavailable === null) return waitByDefault(facts, others ?? [])
  if (others === null) return { cause: 'unknown-group', members: [] }
  if (rule === 'one-at-a-time') return waitForEveryMember(facts, others)
  const view = viewGroup(others, inquiry, nowMs - guardTimes.answerMs)
  const hasGathered = nowMs >= inquiry.sinceMs + guardTimes.gatherMs
  if (rule === 'limit-unless-down' && hasGathered && isGroupDown(view, false)) return null
  return waitForLimit(facts, others, maxUnavailable)
}

/** A failing member's answer cancels its own request too, so no two of them stop together. */
function waitForEveryMember(facts: StopFacts, others: readonly string[]): StopWait | null {
  const missing = others.filter((key) => {
    const answer = facts.inquiry.answers.get(key)
    return answer === undefined || answer.state === 'restarting' || !isCurrent(facts, answer)
  })
  if (missing.length === 0) return null
  const members = missing
    .flatMap((key) => describeMember(facts, key) ?? [])
    .filter(({ state }) => state !== 'down')
  return { cause: members.length > 0 ? 'turn' : 'asking', members }
}

/** Every member counts as unavailable unless it has just said that it is available, and does its work. */
function waitForLimit(facts: StopFacts, others: readonly string[], limit: number): StopWait | null {
  const { inquiry, nowMs, work } = facts
  // The last answer of a member that has fallen silent says nothing about the present.
  const workOf = (key: string): WorkState | null => {
    const answer = inquiry.answers.get(key)
    const isHealthy = answer?.state === 'available' || answer?.state === 'next'
    return isHealthy && !isSilent(facts, key) ? (answer.work ?? null) : null
  }
  const states = [work, ...others.map(workOf)]
  const hasStopped = facts.isStandstill === true && !isAnyWorking(states)
  const idle = hasStopped ? [] : others.filter((key) => doesNoWork(workOf(key), work, states))
  // Failing members do not keep an idle node from stopping, since they may need its fix. A late reading alone
  // is not enough for that, because the cluster may have nothing to do.
  const isUseless = work === 'stalled' ? hasStopped : work === 'late' && facts.isOutage === true
  const missing = others.filter((key) => {
    const answer = inquiry.answers.get(key)
    const agrees = answer?.state === 'available' || (answer?.state === 'down' && isUseless)
    return answer === undefined || !agrees || !isCurrent(facts, answer) || idle.includes(key)
  })
  if (hasRoom(missing.length, limit))
    return nowMs < inquiry.sinceMs + guardTimes.gatherMs ? { cause: 'asking', members: [] } : null
  const members = missing.flatMap((key): AwaitedMember | [] =>
    idle.includes(key) ? { key, state: 'stalled' } : (describeMember(facts, key) ?? [])
  )
  const lost = members.filter(({ state }) => state !== 'restarting' && state !== 'next')
  if (!hasRoom(lost.length, limit)) return { cause: 'unavailable', members: lost }
  return { cause: hasRoom(members.length, limit) ? 'asking' : 'turn', members }
}

/**
 * Servers come and go, so by default those that stay silent are left out after a while. The limit
 * then applies to the members that have answered.
 */
function waitByDefault(facts: StopFacts, others: readonly string[]): StopWait | null {
  const { inquiry, nowMs } = facts
  const size = others.length + 1
  if (!hasDefaultLimit(size)) return null
  const heard = others.filter(
    (key) => nowMs < (inquiry.answers.get(key)?.to.atMs ?? -Infinity) + guardTimes.rememberMs
  )
  const usualMs = 2 * (heard.length + 1) > size ? guardTimes.silentMs : guardTimes.minorityMs
  const patienceMs = facts.isManual === true ? guardTimes.manualMs : usualMs
  const counted = nowMs < inquiry.sinceMs + patienceMs ? others : heard
  const missing = counted.filter((key) => {
    const answer = inquiry.answers.get(key)
    return (answer?.state !== 'available' && answer?.state !== 'down') || !isCurrent(facts, answer)
  })
  if (hasRoom(missing.length, defaultLimit(counted.length + 1, facts.isIndependent))) return null
  const members = missing.flatMap((key) => describeMember(facts, key) ?? [])
  return { cause: members.length > 0 ? 'turn' : 'asking', members }
}

function isCurrent({ inquiry, nowMs }: StopFacts, { to }: Answer): boolean {
  return to.number > inquiry.cancelled && nowMs < to.atMs + guardTimes.answerMs
}

/** A member that has answered before gets twice the time, so that one lost answer does not make it silent. */
function isSilent({ inquiry, nowMs }: StopFacts, key: string): boolean {
  const answer = inquiry.answers.get(key)
  return answer
    ? nowMs >= answer.to.atMs + 2 * guardTimes.silentMs
    : nowMs >= inquiry.sinceMs + guardTimes.silentMs
}

/** Null for a member that only has to answer again. */
function describeMember(facts: StopFacts, key: string): AwaitedMember | null {
  if (isSilent(facts, key))
    return { key, state: facts.isOutdated?.(key) === true ? 'outdated' : 'silent' }
  const state = facts.inquiry.answers.get(key)?.state ?? 'available'
  return state === 'available' || state === 'elsewhere' ? null : { key, state }
}
