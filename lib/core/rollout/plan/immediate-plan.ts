/** The plans of a rollback to files that were recently in service, and of a hotfix. */
import { PPM, SECOND } from '../../base/units.ts'
import {
  isImmediate,
  isIntermittent,
  withCheckedRollback,
  withHotfix,
  withImmediate,
  withReleaseCommand
} from '../../records/authority/pace-extension.ts'
import { withFollowerSpread } from '../../records/authority/policy-extensions.ts'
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
 * go first for that of a release command.
 */
export function asHotfix(policy: Policy): Policy {
  const { ext, ...rest } = withQuickFirstNode(withoutStages(policy))
  return { ...rest, ext: withHotfix(withReleaseCommand(ext)) }
}

/** A rollback, with or without stages, that one node tries first. Older nodes ignore the extension. */
export function asCheckedRollback(policy: Policy): Policy {
  if (isIntermittent(policy)) return policy
  const { ext, ...rest } = isImmediate(policy) ? withQuickFirstNode(policy) : policy
  return { ...rest, ext: withCheckedRollback(ext) }
}

/** In a staged plan, finding the first node takes `settle` periods. */
function withQuickFirstNode({ gate, ...rest }: Policy): Policy {
  const limitMs = rest.plan.small ? Infinity : immediateTimes.spreadMs
  return { ...rest, gate: { ...gate, settleMs: Math.min(gate.settleMs, limitMs) } }
}

/** How many of a small plan's nodes upgrade at a time, so that the others keep serving. */
export function immediateWidth(nodes: number): number {
  return Math.max(1, Math.floor(nodes / 2))
}
