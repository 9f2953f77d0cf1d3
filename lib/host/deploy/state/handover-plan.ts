import { OtaError } from '../../../core/base/errors.ts'
import {
  stateIncompatibilities,
  type StateBefore
} from '../../../core/records/ota-json/state-compatibility.ts'
import type { StateRules } from '../../../core/records/ota-json/types.ts'
import type { HandoverPlan, CheckRequirement } from '../../../core/cutover/state.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

/** `before` is null for a first install. */
export interface HandoverPlanInput {
  readonly spec: RunSpec
  readonly rules: StateRules
  readonly before: StateBefore | null
  /** The generation that is in use, or a fresh one. */
  readonly gen: string
}

/**
 * Decides how to hand over to a release and how far it can be rolled back. Throws `NOT_ELIGIBLE`,
 * with all reasons, if it is incompatible with the current state.
 */
export function planHandover({ spec, rules, before, gen }: HandoverPlanInput): HandoverPlan {
  const problems = before === null ? [] : stateIncompatibilities(before, rules)
  if (problems.length > 0) {
    throw new OtaError('NOT_ELIGIBLE', `the release cannot follow: ${problems.join('; ')}`, {
      hint: 'install an intermediate release, or have the signers declare which data is retired'
    })
  }
  const schemaChanges = before !== null && before.schema !== rules.schema
  const shares = rules.class === 'none' || (rules.class === 'external' && rules.oneWay !== true)
  const { warmMs, observeMs, level, split, shadow, egress } = spec
  const handover = schemaChanges && !shares ? 'exclusive' : spec.handover
  const effective = (policy: CheckRequirement): CheckRequirement =>
    before === null && policy !== 'require' ? 'off' : policy
  return {
    gen,
    // Two schemas are never in use at once.
    handover,
    warmMs,
    observeMs,
    level,
    split,
    back: schemaChanges && rules.class === 'snapshot' ? rollbackKind(before.schema, rules) : 'code',
    transition: schemaChanges && rules.class === 'snapshot',
    maxPauseMs: before !== null && handover === 'exclusive' ? spec.maxPauseMs : null,
    restarts: true,
    shadow: effective(shadow.policy),
    egress: effective(egress)
  }
}

function rollbackKind(schema: number, { downTo, lossOk }: StateRules): HandoverPlan['back'] {
  return downTo.includes(schema) || lossOk ? 'snapshot' : 'none'
}
