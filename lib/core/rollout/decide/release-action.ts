/**
 * Determines the next action towards installing one release: download (stage) it, run a shadow (a test start
 * without traffic), upgrade, or wait. An upgrade needs all conditions met, and a ground, which names the rule
 * that permits the switch of versions.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import { once } from '../../base/memoize.ts'
import { prefetchMs } from '../../evidence/draws.ts'
import type { Ground } from '../../grounds/switch-rule.ts'
import { isCandidateRelease, isTooNew } from '../eligibility/operator-conditions.ts'
import { missingApproval } from '../eligibility/version-step.ts'
import { smallWidth } from '../plan/small-steps.ts'
import type { RolloutContext } from '../progress/context.ts'
import { smallPlanProgress } from '../progress/small-plan-progress.ts'
import { smallPlanWaits } from '../stages/small-plan.ts'
import type { Condition, ConditionResults, RolloutAction } from '../state/decision.ts'
import { unacceptedAttempts } from '../state/failures.ts'
import { includesId, type NextWakeup } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import {
  areConditionsMet,
  awaitsRetry,
  evaluateConditions,
  listConditions,
  type InstallMode
} from './conditions.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import type { Turn } from './turn.ts'

/** The decision so far and the channel's releases. */
export interface DecisionState {
  readonly builder: DecisionBuilder
  readonly releases: readonly ReleaseFacts[]
  readonly live: ReleaseFacts | null
  readonly wakeup: NextWakeup
  /** False while an empty node has yet to hear from its peers which release is in service. */
  readonly isInformed: boolean
}

export interface ChosenAction {
  readonly act: RolloutAction
  readonly about: Bytes | null
  /** The ground on which the node may switch to that release. */
  readonly ground?: Ground | null
  /** The other releases that the node may install, if it chose between several. */
  readonly alternatives?: readonly ChosenAction[]
  /** Lazy, because most decisions are to wait and are never displayed. */
  readonly conditions: () => readonly Condition[]
  /** Why the release should be staged, whether or not it is yet; null if it should not. */
  readonly staging?: () => 'turn' | 'prefetch' | null
}

/** An action together with the condition results it is based on. */
export interface ReleaseAction extends ChosenAction {
  readonly results: () => ConditionResults
}

/** Returns the next action for a release: fetch, shadow, upgrade or wait. */
export function actionForRelease(
  { builder, wakeup }: DecisionState,
  facts: ReleaseFacts,
  options: {
    readonly mode: InstallMode
    readonly turn: Turn
    /** It is this node's turn to run a shadow, before any node cuts over. */
    readonly shadows?: boolean
  }
): ReleaseAction {
  const { mode, turn, shadows = false } = options
  const { input } = builder
  const run = builder.getRun(facts.hex)
  const context = { input, facts, wakeup }
  const results = once(() => evaluateConditions(context, { mode, run, turn, behind: null }))
  const conditions = once(() => listConditions(results()))
  const act: RolloutAction = { tag: 'wait', untilMs: null }
  const { busy, staged } = input.node
  const { ground } = turn
  const isTurn = shadows || ground !== null || turn.awaits === 'rollout' || turn.awaits === 'claim'
  const staging = once(() => {
    // Eligible nodes prefetch ahead of their turn, after a per-node delay.
    const isNotify = input.self.level === 'notify' || facts.rollout.policy.mode.level === 'notify'
    if (isNotify || !(isTurn || shouldPrefetch(context, run))) return null
    // A hold still allows the download; a skip or a pin to another release does not.
    const mayFetch =
      isCandidateRelease(input, facts) && areConditionsMet(results(), ignoredForFetch)
    if (!mayFetch) return null
    // A release that is too new, or an unapproved major version, must not evict one that can start.
    const isDue = isTurn && !isTooNew(context) && missingApproval(input, facts)?.kind !== 'major'
    return isDue ? 'turn' : 'prefetch'
  })
  const wait: ReleaseAction = { about: facts.id, ground, results, conditions, staging, act }
  if (busy !== null) return wait
  if (staged === null || !equal(staged, facts.id))
    return staging() === null ? wait : { ...wait, act: { tag: 'fetch', release: facts.id } }
  if (shadows) {
    const mayShadow = areConditionsMet(results(), ignoredForShadow) && !hasShadowed(context)
    return mayShadow ? { ...wait, act: { tag: 'shadow', release: facts.id } } : wait
  }
  if (ground === null || !areConditionsMet(results(), [])) return wait
  const { upgrade } = input.node
  const hasFailed =
    upgrade?.state === 'failed' &&
    upgrade.resume === facts.rollout.resume &&
    equal(upgrade.release, facts.id)
  // A local failure is final, unless the plan grants a retry or the operator asks for one.
  const asked = [...(input.self.appliedNow ?? []), ...(input.node.retriesRequested ?? [])]
  const mayRetry = (run !== null && awaitsRetry(run)) || includesId(facts.id, asked)
  if (hasFailed && mode === 'live' && !mayRetry) return wait
  const isShadowed = facts.rollout.rules.shadowsEarly && hasShadowed(context)
  const first = ground === 'first-install'
  const upgradeAction = { tag: 'upgrade', release: facts.id, ground, first } as const
  return { ...wait, act: isShadowed ? { ...upgradeAction, isShadowed } : upgradeAction }
}

/** Conditions that do not apply to a shadow, since it involves no cutover. */
const ignoredForShadow = ['weight', 'place', 'shadow', 'gate', 'jitter', 'group'] as const

function hasShadowed({ input, facts }: RolloutContext): boolean {
  const { shadowed = null } = input.node
  if (shadowed === null || shadowed.resume !== facts.rollout.resume) return false
  return equal(shadowed.release, facts.id)
}

/** Conditions that do not apply to a download. */
const ignoredForFetch = [
  'votes',
  'endorsement',
  'weight',
  'place',
  'shadow',
  'gate',
  'jitter',
  'ready',
  'group',
  'consent',
  'level',
  'hold',
  'age',
  'window'
] as const

function shouldPrefetch({ input, facts, wakeup }: RolloutContext, run: Run | null): boolean {
  if (run === null) return true
  const { plan } = facts.rollout.policy
  return wakeup.reached(run.seenMs + prefetchMs(facts.id, input.self.nodeKey, plan.prefetchMs))
}

/**
 * Whether a queued node does its shadow run ahead of its turn. Only those that are next do, once another node
 * has passed its own, so a release that harms a machine even in the jail still reaches one node first.
 */
export function isEarlyShadowDue(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { policy, rules } = facts.rollout
  if (!rules.shadowsEarly || input.node.needsShadow !== true || run.phase !== 'filling')
    return false
  const { waiting, free, good, inFlight } = smallPlanProgress(context, run)
  const index = waiting.findIndex(({ key }) => equal(key, input.self.nodeKey))
  if (index < 0 || unacceptedAttempts(input, facts) > 0) return false
  if (smallPlanWaits(context, run).length > 0) return false
  const { presence } = input.pool
  // A node that sends no presence records is not waited for.
  const serving = inFlight.filter(({ hex }) =>
    facts.hex.startsWith(presence.get(hex)?.running ?? '')
  )
  const expected = good.length + serving.length
  const nextWidth = expected === 0 ? 0 : smallWidth(policy, { good: expected, measured: expected })
  return index < Math.max(free, nextWidth)
}
