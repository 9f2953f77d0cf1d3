/** How many nodes of a small plan upgrade at a time. */
import type { Policy } from '../../records/authority/policy.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'

/** The nodes that have succeeded so far, and those of them that measured real traffic. */
export interface Successes {
  readonly good: number
  readonly measured: number
}

const growth = 4

/**
 * One until three succeed, two until five, then a quarter of the fleet. A paced plan allows four
 * for each measured success, up to half the fleet; if it is urgent, any success counts.
 */
export function smallWidth(policy: Policy, { good, measured }: Successes): number {
  const { members } = policy.plan
  const usual = good < 3 ? 1 : good < 5 ? 2 : Math.ceil(members / 4)
  if (!isPaced(policy)) return usual
  const trusted = policy.mode.urgent ? good : measured
  return Math.max(usual, Math.min(growth * trusted, Math.ceil(members / 2)))
}

/** The number of nodes in each step, if every node succeeds. */
export function smallSteps(
  policy: Policy,
  { isMeasured, nodes = policy.plan.members }: { isMeasured: boolean; nodes?: number }
): readonly number[] {
  const steps: number[] = []
  for (let good = 0; good < nodes;) {
    const width = smallWidth(policy, { good, measured: isMeasured ? good : 0 })
    steps.push(Math.min(width, nodes - good))
    good += width
  }
  return steps
}
