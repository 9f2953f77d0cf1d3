/** Lets a release start on the members that need it, and says which of them it cannot help. */
import { listFirst } from '../../core/base/format-text.ts'
import { showHidden } from '../../core/base/user-text.ts'
import { dataFormatOf, oneWaySince } from '../../core/records/authority/data-format.ts'
import type { Release } from '../../core/records/authority/release.ts'
import { canMigrateSchema } from '../../core/rollout/eligibility/upgrade-path.ts'
import { excludesOlderNodes } from '../../core/rollout/progress/broken-nodes.ts'
import type { Operation } from '../context.ts'
import { NodePoller } from '../fleet/node-poller.ts'
import { countOlderNodes } from '../fleet/node-versions.ts'
import type { PeerSession } from '../network/peer-session.ts'
import { asFix, findBrokenMembers, type BrokenMember } from '../release/broken-members.ts'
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
  for (const { known } of new Set(broken.map((member) => member.release))) {
    const members = broken.filter((member) => member.release.known === known)
    const format = dataFormatOf(known.body)
    const subject = `${releaseName(known)} has left ${namesOf(members)} in need of a fix`
    if (format?.isOneWay === true && !canMigrateSchema(release, format.schema))
      operation.out.warn(`${subject}, but this release cannot read data of schema ${format.schema}`)
    else if (fix !== release) operation.out.note(`${subject}, so this release starts there`)
  }
  return fix
}

function namesOf(members: readonly BrokenMember[]): string {
  return showHidden(
    listFirst(
      members.map(({ name }) => name),
      namedMax
    )
  )
}
