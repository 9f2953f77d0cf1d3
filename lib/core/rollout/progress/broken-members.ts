/**
 * Tells whether broken members may upgrade first, and which members have yet to upgrade. A member is an
 * invited node. It is broken if a bad release has left it on a version that does not work.
 */
import { equal } from '../../base/bytes.ts'
import { censusMax, type CensusMember } from '../../evidence/census/census-set.ts'
import { channelMembers, isOffline } from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import { excludesOlderNodes, ordersBrokenNodes } from '../state/failures.ts'
import type { RunningNode } from './broken-nodes.ts'
import { tallyOf, type RolloutContext } from './context.ts'

/** A member and its release. A presence record is more recent than a census entry. */
export function runningNode(
  { input }: RolloutContext,
  { hex, running }: CensusMember
): RunningNode {
  return { hex, running: input.pool.presence.get(hex)?.running ?? running }
}

/**
 * Whether broken members go first even if the statement does not name their release. Older nodes
 * follow the drawn order, and nodes with two different orders would wait for each other.
 */
export function doBrokenMembersGoFirst(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (excludesOlderNodes(facts.known.body)) return true
  const isSample = input.pool.members(input.nowMs).length >= censusMax
  return channelMembers(input, facts.rollout).every((member) => {
    if (equal(member.key, input.self.nodeKey)) return true
    const version = input.network.versionOf?.(member.key) ?? null
    // A large fleet's versions are a different sample from its census.
    const agrees = version === null ? isSample : ordersBrokenNodes(version)
    return agrees || isOffline(context, run, member)
  })
}

/** Those of `members` that are online and free to upgrade, and have not begun to. */
export function pendingMembers(
  context: RolloutContext,
  run: Run,
  members: readonly CensusMember[]
): readonly CensusMember[] {
  const enrolled = new Set(tallyOf(context).canaries.map(({ hex }) => hex))
  return members.filter(
    (member) =>
      !member.heldBack &&
      !enrolled.has(member.hex) &&
      !context.facts.hex.startsWith(runningNode(context, member).running) &&
      !isOffline(context, run, member)
  )
}
