/** The plans of a rollback to files that were recently in service, and of a hotfix. */
import { PPM, SECOND } from '../../base/units.ts'
import {
  withHotfix,
  withImmediate,
  withReleaseCommand
} from '../../records/authority/pace-extension.ts'
import { withFollowerSpread } from '../../records/authority/follower-extension.ts'
import type { Policy } from '../../records/authority/policy.ts'

/** The times of an immediate rollout, whatever its signed plan says. */
export const immediateTimes = {
  /** A node has succeeded when its app is healthy this long after the handover. */
  provenMs: 5 * SECOND,
  /** The first node of a hotfix runs untried code, whose probes may fail for 10 s unnoticed. */
  firstProvenMs: 15 * SECOND,
  /** A node tries a hotfix again this long after it has failed. */
  retryMs: 20 * SECOND,
  /** A small plan skips a node that has not begun its turn by then. */
  turnMs: 20 * SECOND,
  /** A node that waits for a sync completes a round with its peers in this time. */
  roundMs: 12 * SECOND,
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
    ext: withImmediate(withFollowerSpread(ext, 0))
  }
}

/**
 * An immediate plan with one node first. Older nodes ignore the hotfix's extension, but let one node
 * go first for that of a release command. In a staged plan, finding that node takes `settle` periods.
 */
export function asHotfix(policy: Policy): Policy {
  const { gate, plan, ext, ...rest } = withoutStages(policy)
  const settleMs = plan.small ? gate.settleMs : Math.min(gate.settleMs, immediateTimes.spreadMs)
  return { ...rest, plan, gate: { ...gate, settleMs }, ext: withHotfix(withReleaseCommand(ext)) }
}

/** How many of a small plan's nodes upgrade at a time, so that the others keep serving. */
export function immediateWidth(nodes: number): number {
  return Math.max(1, Math.floor(nodes / 2))
}
