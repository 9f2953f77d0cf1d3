/** How many nodes of a small plan upgrade at a time. */
import type { Policy } from '../../records/authority/policy.ts'
import { immediateWidth } from './immediate-plan.ts'
import { planRules } from '../../evidence/modes.ts'

/** The nodes that have succeeded so far, and those of them that measured real traffic. */
export interface Successes {
  readonly good: number
  readonly measured: number
  /** False if anyone can join the network, and so forge a success. */
  readonly areTrusted?: boolean
}

/** The nodes that a success admits in a paced plan. */
const growth = { measured: 4, unmeasured: 2 }

/**
 * One until three succeed, two until five, then a quarter of the fleet. A paced plan allows four
 * for each measured success and two for any other, up to half the fleet; an urgent one always four.
 */
export function smallWidth(
  policy: Policy,
  { good, measured, areTrusted = true }: Successes
): number {
  const { members } = policy.plan
  const usual = good < 3 ? 1 : good < 5 ? 2 : Math.ceil(members / 4)
  if (!planRules(policy).isPaced || (!areTrusted && !policy.mode.urgent)) return usual
  const trusted = policy.mode.urgent ? good : measured
  const admitted = growth.measured * trusted + growth.unmeasured * (good - trusted)
  return Math.max(usual, Math.min(admitted, Math.ceil(members / 2)))
}

/** The number of nodes in each step, if every node succeeds. */
export function smallSteps(
  policy: Policy,
  {
    isMeasured,
    nodes = policy.plan.members,
    areTrusted = true
  }: { isMeasured: boolean; nodes?: number; areTrusted?: boolean }
): readonly number[] {
  const { isImmediate, needsFirstSuccess } = planRules(policy)
  const steps: number[] = []
  for (let good = 0; good < nodes;) {
    const width =
      isImmediate && (good > 0 || !needsFirstSuccess)
        ? immediateWidth(nodes)
        : smallWidth(policy, { good, measured: isMeasured ? good : 0, areTrusted })
    steps.push(Math.min(width, nodes - good))
    good += width
  }
  return steps
}
