import { alloc } from '../../../base/bytes.ts'
import { endorserOf, withAssent } from '../../../records/authority/assent.ts'
import type { Policy } from '../../../records/authority/policy.ts'
import type { FindRelease } from '../../../rollout/plan/file-who.ts'
import { compilePlan } from '../../../rollout/plan/presets.ts'

/** A plan as a fleet that exists only here can play it. */
export interface Playable {
  readonly policy: Policy
  /** What is taken as given, a few words each. */
  readonly given: readonly string[]
}

/** A plan may name releases of a network nobody here follows: no node of the play needs them. */
export const anyRelease: FindRelease = () => ({ id: alloc(32), order: { epoch: 0, seq: 0 } })

/**
 * People agree at once here, it is always time, and every node is one that the release is for: who
 * waited for an auditor in a rehearsal would wait for ever.
 */
export function playable(policy: Policy): Playable {
  const { plan, who, others, time, how, ext } = policy
  const anybody = compilePlan('short', { nodes: plan.nodes }).who
  const stages = plan.stages.filter((stage) => stage.who === 0)
  const asks = how.level !== 'auto' || how.consent === 'ask'
  const all: readonly (readonly [string, boolean])[] = [
    ['approvals', asks || plan.stages.some(({ approve }) => approve !== 0)],
    ['votes', others.votesNeedPpm > 0],
    ['attestations', others.attest > 0],
    ['endorsement', endorserOf(ext) !== 'none'],
    ['for whom it is', JSON.stringify({ ...who, selector: '' }) !== JSON.stringify(anybody)],
    ['start and end', time.startAtMs > 0 || time.endAtMs > 0],
    ['nodes of the broken release', stages.length < plan.stages.length]
  ]
  return {
    given: all.filter(([, isGiven]) => isGiven).map(([words]) => words),
    policy: {
      ...policy,
      how: { ...how, level: 'auto', consent: 'none' },
      plan: { ...plan, stages: stages.map((stage) => ({ ...stage, approve: 0 })) },
      others: { ...others, votesNeedPpm: 0, attest: 0 },
      time: { ...time, startAtMs: 0, endAtMs: 0 },
      who: anybody,
      ext: withAssent(ext, { ballot: null, endorser: null })
    }
  }
}
