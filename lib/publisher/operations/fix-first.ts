/** Lets a release start on the members that need it. */
import { equal } from '../../core/base/bytes.ts'
import { listFirst } from '../../core/base/format-text.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { oneWaySince } from '../../core/records/authority/data-format.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { excludesOlderNodes } from '../../core/rollout/progress/broken-nodes.ts'
import type { Operation } from '../context.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import { countOlderNodes } from '../fleet/node-versions.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { asFix, findBrokenMembers } from '../release/broken-members.ts'
import { releaseName } from '../release/select.ts'
import { knowledgeOf } from './settle-clash.ts'

const namedMax = 10

export async function startOnBrokenMembers(
  operation: Operation,
  session: PeerSession,
  release: Release
): Promise<Release> {
  const { publisher, authority, peer } = session
  const { nodes } = new NodePoller(publisher.clock, authority, peer).read()
  const fleet = knowledgeOf(session)
  const broken = findBrokenMembers(fleet, release.channel, nodes)
  const hasOlderNodes = async (): Promise<boolean> =>
    !excludesOlderNodes(release) &&
    (await countOlderNodes(operation, session, release.channel, oneWaySince)) !== 0
  const fix = await asFix(release, { ...fleet, broken, hasOlderNodes })
  const named = broken.filter((member) => fix.fixes !== null && equal(member.release.id, fix.fixes))
  if (fix !== release && named[0] !== undefined) {
    const names = showHidden(
      listFirst(
        named.map(({ name }) => name),
        namedMax
      )
    )
    const bad = releaseName(named[0].release.known)
    operation.out.note(
      `this release goes first to the members that ${bad} has left broken: ${names}`
    )
  }
  return fix
}
