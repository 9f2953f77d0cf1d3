/**
 * Decides when a node may start a release if it has no peer, but only a mirror (a download server). It cannot
 * exchange reports, so it waits until the fleet has completed the rollout or, if no other node tries the
 * release first, for a random delay.
 */
import { jitterMs } from '../../evidence/draws.ts'
import { reportersOf } from '../../records/authority/release-extensions.ts'
import type { Policy } from '../../records/authority/policy.ts'
import { includesId, type DecideInput } from '../state/input.ts'
import type { Run } from '../state/memory.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { planRules } from '../../evidence/modes.ts'
import type { Wait } from '../state/wait.ts'

/** Whether the node has only a mirror, and has not begun this rollout. */
export function isAtMirror({ self, network }: DecideInput, run: Run | null): boolean {
  return self.hasMirror === true && network.peers === 0 && (run?.phase ?? 'waiting') === 'waiting'
}

/** If no node can report, installations are spread over this time, so that an abort can spare some. */
export function unreportedSpreadMs(policy: Policy): number {
  return planRules(policy).unreportedSpreadMs
}

/** Whether other nodes try the release first. */
export function followsOthers({ self }: DecideInput, { known, rollout }: ReleaseFacts): boolean {
  if (rollout.policy.plan.nodes > 1) return true
  const reporters = reportersOf(known.body) ?? []
  return reporters.length > 0 && !includesId(self.nodeKey, reporters)
}

/** How long such a node waits before it starts on its own. Infinity: until the fleet has completed it. */
export function mirrorDelayMs(input: DecideInput, facts: ReleaseFacts): number {
  const { draw, policy } = facts.rollout
  const { nodeKey } = input.self
  if (followsOthers(input, facts)) return Infinity
  const reporters = reportersOf(facts.known.body)
  if (reporters === null || includesId(nodeKey, reporters)) return 0
  return jitterMs({ draw, stage: 0, nodeKey }, unreportedSpreadMs(policy))
}

/** Whether the node stops waiting for this release, because it may start a newer one on its own. */
export function skipsAtMirror(
  input: DecideInput,
  facts: ReleaseFacts,
  run: Run,
  queued: readonly ReleaseFacts[]
): boolean {
  const newest = queued.at(-1)
  if (!isAtMirror(input, run) || newest === undefined || facts.rollout.policy.plan.nodes > 1)
    return false
  return mirrorDelayMs(input, facts) > 0 && !followsOthers(input, newest)
}

export function mirrorWait(input: DecideInput, facts: ReleaseFacts, run: Run): Wait | null {
  const delayMs = isAtMirror(input, run) ? mirrorDelayMs(input, facts) : 0
  if (delayMs === 0) return null
  const leftMs = delayMs === Infinity ? null : Math.max(0, run.seenMs + delayMs - input.nowMs)
  return { kind: 'mirror', leftMs }
}
