/** The plan of a rollback to files that were recently in service. */
import { PPM, SECOND } from '../../base/units.ts'
import { withImmediate } from '../../records/authority/pace-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'

/** The times of an immediate rollout, whatever its signed plan says. */
export const immediateTimes = {
  /** A node has succeeded when its app is healthy this long after the handover. */
  provenMs: 5 * SECOND,
  /** A small plan skips a node that has not begun its turn by then. */
  turnMs: 20 * SECOND,
  /** Each half of a staged plan spreads its turns over this time. */
  spreadMs: 10 * SECOND
} as const

/**
 * Removes stages and shadows. Older nodes ignore the extension, and could not fill a stage whose
 * baseline nodes have upgraded, so the plan has a single one without them.
 */
export function withoutStages(policy: Policy): Policy {
  const { plan, approvals, ext } = policy
  const stages = plan.stages
    .slice(0, 1)
    .map((first) => ({ ...first, sharePpm: PPM, minCanaries: 1, minBaseline: 0 }))
  return {
    ...policy,
    plan: plan.small ? plan : { ...plan, stages, holdBackPpm: 0, prefetchMs: 0 },
    approvals: { ...approvals, shadow: 'off' },
    ext: withImmediate(ext)
  }
}

/** How many of a small plan's nodes upgrade at a time, so that the others keep serving. */
export function immediateWidth(nodes: number): number {
  return Math.max(1, Math.floor(nodes / 2))
}
