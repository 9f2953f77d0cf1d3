/** What a home knows of a channel's followers without asking peers. */
import { trustRules } from '../../core/evidence/modes.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import type { Trust } from '../../core/records/authority/trust.ts'
import type { PublisherContext } from '../context.ts'
import { readKnownNodes, retentionMs } from './known-nodes.ts'

export interface FollowerCount {
  readonly total: number
}

/** Only a public network has nodes without an invite. */
export function canHaveFollowers(trust: Trust): boolean {
  return !isPrivate(trust) && trustRules(trust).knowsMembers
}

/** From the nodes that this home has seen in the last week. */
export async function rememberedFollowers(
  publisher: PublisherContext,
  channel: string
): Promise<FollowerCount> {
  const nowMs = publisher.clock.wallMs()
  const { length } = (await readKnownNodes(publisher)).filter(
    (node) =>
      node.channel === channel && node.slots.length === 0 && nowMs - node.seenMs < retentionMs
  )
  return { total: length }
}
