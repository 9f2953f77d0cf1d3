/** Chooses the target of a `widen`, and tells when it would have no effect. */
import { equal } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { markOf } from '../../core/evidence/reports/analysis-mark.ts'
import { isRetrying } from '../../core/evidence/reports/reporter.ts'
import { outcomeOf, type FleetKnowledge } from '../../core/rollout/decide/outcome.ts'
import { channelReleases } from '../../core/rollout/decide/release-facts.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32 } from '../../core/trust/z32.ts'

/** A stage as `watch` counts them, 0 if none is given, or every node now. */
export type WidenTarget = number | 'all'

/** A widen targets stage 2 up to the last, or the only stage of a small plan. Returns the stage. */
export function widenStage({ id, body }: KnownRelease, stage: WidenTarget): number {
  const { plan } = body.policy
  const last = plan.stages.length
  if (stage === 'all') return last
  if (plan.small ? stage <= 1 : stage >= 2 && stage <= last) return Math.max(1, stage)
  const what = `release ${toShortZ32(id)}`
  const finish = 'to finish the rollout now, pass --all'
  if (plan.small || last < 2) {
    const reason = plan.small ? 'rolls out node by node' : 'has one stage'
    throw new OtaError(
      'CONTROL_OUT_OF_BOUNDS',
      `${what} ${reason}: there is no stage to widen to`,
      { hint: plan.small ? `to let a held rollout go on, leave out --to; ${finish}` : finish }
    )
  }
  if (stage === 0) {
    throw new OtaError('USAGE', `--to is required: ${what} has stages 2 to ${last} to widen to`, {
      hint: finish
    })
  }
  throw new OtaError(
    'CONTROL_OUT_OF_BOUNDS',
    `${what} can be widened to stage 2 to ${last} of its signed plan, not ${stage}`,
    { facts: { stage, stages: last } }
  )
}

/** Why a widen would move no node, with the command that does. Null if it may move some. */
export function whyWidenMovesNothing(
  fleet: FleetKnowledge,
  { id, body }: KnownRelease,
  target: WidenTarget
): string | null {
  const facts = channelReleases(fleet.trustState, body.channel).find((one) => equal(one.id, id))
  if (facts === undefined) return 'the release has no quorum'
  const run = (command: string, flag = ''): string =>
    `run: ota-publish ${command} ${toShortZ32(id)}${flag}`
  if (facts.aborted) return 'the release was aborted'
  if (facts.superseded) return 'a newer release has replaced it'
  const outcome = facts.first ? 'completed' : outcomeOf('known', fleet, facts)
  if (outcome === 'completed') return 'the rollout has completed'
  if (outcome === 'halted') return `the rollout is halted; to try it again, ${run('resume')}`
  if (facts.paused) return `the rollout is paused; to continue it, ${run('resume')}`
  if (fleet.pool.brakes(facts.hex, fleet.nowMs).live.length > 0)
    return `a brake holds the rollout; to lift it, ${run('resume')}`
  if (facts.rollout.isImmediate) return 'every node may already upgrade'
  const canaries = fleet.pool.reporters(facts.hex).filter(({ arm }) => arm === 'canary')
  if (target === 'all') {
    const awaitsRetry = body.policy.plan.small && canaries.some(isRetrying)
    return awaitsRetry ? 'a node has failed, and the others wait for its second attempt' : null
  }
  const finish = `to finish it now, ${run('widen', ' --all')}`
  const stage = Math.max(1, target)
  if (facts.widenTo >= stage) return `the rollout is already widened that far; ${finish}`
  if (canaries.some(({ live }) => live.tries > 0 || markOf(live) === 'held')) return null
  if (body.policy.plan.small)
    return `the rollout goes node by node, and nothing is known to hold it; ${finish}`
  const isReached = canaries.some((node) => node.stage >= stage)
  return isReached ? `the rollout has already reached stage ${stage}; ${finish}` : null
}
