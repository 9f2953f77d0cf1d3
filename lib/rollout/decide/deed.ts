import { equal, type Bytes } from '../../base/bytes.ts'
import { prefetchMs } from '../../crowd/draws.ts'
import type { Alarm, Scene } from '../stages/scene.ts'
import type { Turn } from '../stages/turn.ts'
import {
  answersOf,
  awaitsRetry,
  conditionsOf,
  isMet,
  type Answers,
  type Way
} from './conditions.ts'
import type { Act, Condition } from './decision.ts'
import type { Draft } from './draft.ts'
import { releasesOf, type ReleaseFacts } from './facts.ts'
import type { Run } from './memory.ts'
import { once } from './once.ts'
import { isOpenTo } from './operator.ts'
import { isNewer, statusOf } from './queue.ts'

/** What a choice is made from: the decision so far, and the channel. */
export interface Choice {
  readonly draft: Draft
  readonly releases: readonly ReleaseFacts[]
  readonly live: ReleaseFacts | null
  readonly alarm: Alarm
}

export interface Chosen {
  readonly act: Act
  readonly about: Bytes | null
  /** Made when first asked for: most decisions are "not yet", and nobody asks them why. */
  readonly conditions: () => readonly Condition[]
}

/** What a release lets this node do now, and what it is asked for, before that is put in order. */
export interface Deed extends Chosen {
  readonly answers: () => Answers
}

/** The deed that brings this release nearer: fetch, switch, or wait. */
export function deedFor(
  { draft, alarm }: Choice,
  facts: ReleaseFacts,
  it: {
    readonly way: Way
    readonly turn: Turn | null
    /** Its turn to try it in a shadow, before anybody cuts over. */
    readonly shadows?: boolean
  }
): Deed {
  const { way, turn, shadows = false } = it
  const { input } = draft
  const run = draft.runOf(facts.hex)
  const scene = { input, facts, alarm }
  const answers = once(() => answersOf(scene, { way, run, turn, behind: null }))
  const conditions = once(() => conditionsOf(answers()))
  const act: Act = { tag: 'wait', untilMs: null }
  const wait: Deed = { about: facts.id, answers, conditions, act }
  const { busy, staged } = input.node
  const isTurn = shadows || turn === null || (turn.place && turn.shadow && turn.jitter)
  if (busy !== null) return wait
  const isStaged = staged !== null && equal(staged, facts.id)
  if (!isStaged) {
    // who may take it at all fetches ahead of its turn, at a drawn moment
    const isNotify = input.self.level === 'notify' || facts.rollout.policy.how.level === 'notify'
    if (isNotify || !(isTurn || prefetches(scene, run))) return wait
    // a hold is about what runs; one that is skipped or not pinned is not wanted at all
    const fetches = isOpenTo(input, facts) && isMet(answers(), beforeTurn)
    return fetches ? { ...wait, act: { tag: 'fetch', release: facts.id } } : wait
  }
  if (shadows) {
    const isFree = isMet(answers(), beforeShadow) && !hasShadowed(scene)
    return isFree ? { ...wait, act: { tag: 'shadow', release: facts.id } } : wait
  }
  if (!isTurn || !isMet(answers(), [])) return wait
  const { treatment } = input.node
  const hasFailed =
    treatment !== null &&
    treatment.state === 'failed' &&
    treatment.resume === facts.rollout.resume &&
    equal(treatment.release, facts.id)
  // an own failure is final here, but for the one retry that a plan may grant
  if (hasFailed && way === 'live' && (run === null || !awaitsRetry(run))) return wait
  return { ...wait, act: { tag: 'upgrade', release: facts.id, first: way === 'first' } }
}

/** A shadow cuts nothing over: it needs no place in a stage, and no delay. */
const beforeShadow = ['weight', 'place', 'shadow', 'gate', 'jitter'] as const

function hasShadowed({ input, facts }: Scene): boolean {
  const { shadowed = null } = input.node
  if (shadowed === null || shadowed.resume !== facts.rollout.resume) return false
  return equal(shadowed.release, facts.id)
}

/** What need not be met yet for the bytes to be fetched. */
const beforeTurn = [
  'votes',
  'endorsement',
  'weight',
  'place',
  'shadow',
  'gate',
  'jitter',
  'ready',
  'consent',
  'level',
  'hold',
  'window'
] as const

function prefetches({ input, facts, alarm }: Scene, run: Run | null): boolean {
  // One tree lies ready at a time. While that is a completed release whose delay is not over, bytes
  // for later would take its place, and it theirs again, until the later one had its turn.
  const lies = releasesOf(input.believed, input.self.channel).find(
    ({ id }) => input.node.staged !== null && equal(id, input.node.staged)
  )
  const isLate = lies !== undefined && statusOf(input, lies) === 'completed'
  if (isLate && lies !== facts && isNewer(input, lies)) return false
  if (run === null) return true
  const { plan } = facts.rollout.policy
  return alarm.reached(run.seenMs + prefetchMs(facts.id, input.self.nodeKey, plan.prefetchMs))
}
