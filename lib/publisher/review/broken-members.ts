/** Tells the signers which members a bad release has left broken, and whether a release starts there. */
import { toHex } from '../../core/base/bytes.ts'
import { escapeText, listFirst } from '../../core/base/format-text.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { treesKey, type Release } from '../../core/records/authority/release.ts'
import { runsReleaseCommand } from '../../core/records/authority/pace-extension.ts'
import { releaseInService } from '../../core/rollout/outcome/in-service.ts'
import type { FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import { findBadReleases, helpsNodesOf } from '../../core/rollout/progress/broken-nodes.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { compareOrder } from '../../core/trust/state/release-order.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeRow } from '../fleet/types.ts'

const namedMax = 10

/** The fields of a node's row that say where it stands. */
type KnownNode = Pick<NodeRow, 'key' | 'name' | 'member' | 'release' | 'state'>

interface BrokenMember {
  readonly name: string
  /** The release that has left it broken. */
  readonly release: ReleaseFacts
}

/** Leaves out members that are off, or that can catch up with a completed release by themselves. */
export function findBrokenMembers(
  fleet: FleetKnowledge,
  channel: string,
  nodes: readonly KnownNode[]
): readonly BrokenMember[] {
  const releases = channelReleases(fleet.trustState, channel)
  const badReleaseOf = findBadReleases(fleet, releases)
  const inService = releaseInService(fleet, channel)
  const later = releases.slice(inService === null ? 0 : releases.indexOf(inService) + 1)
  return nodes.flatMap(({ key, name, member, release: reported, state }) => {
    const hex = toHex(fromZ32(key))
    const running = fleet.pool.presence.get(hex)?.running ?? (reported && toHex(fromZ32(reported)))
    if (!member || running === null || state === 'offline' || state === 'rolling-back') return []
    const release = badReleaseOf({ hex, running })
    return release !== null && later.includes(release) ? [{ name, release }] : []
  })
}

interface AskedFleet extends FleetKnowledge {
  readonly nodes: readonly KnownNode[]
}

/** The lines for the review of a release. Safe for a terminal. */
export function brokenMemberLines(fleet: AskedFleet, release: Release): readonly string[] {
  const { channel, policy, fixes, supersedes, artifacts } = release
  const { turnBy } = planRules(policy)
  const helped = findBrokenMembers(fleet, channel, fleet.nodes).filter(
    ({ release: { known } }) =>
      compareOrder(known.body, release) < 0 && helpsNodesOf(release, known.body)
  )
  const newest = helped.toSorted((a, b) => compareOrder(b.release.known.body, a.release.known.body))
  const bad = newest[0]?.release
  if (bad === undefined || turnBy === 'half') return []
  const isReturn = channelReleases(fleet.trustState, channel).some(
    ({ known: { body } }) =>
      compareOrder(body, release) < 0 && treesKey(body.artifacts) === treesKey(artifacts)
  )
  // The review of a rollback, or of a release that `fixes` another, has a line of its own.
  if (fixes !== null || (isReturn && supersedes !== null)) return []
  const names = listFirst(helped.map(({ name }) => escapeText(name)).toSorted(), namedMax)
  const members = `members that a stopped release has left broken (${names})`
  return turnBy === 'stage' && runsReleaseCommand(policy)
    ? [`  after the node that runs the release command, it goes first to the ${members}`]
    : [`  it goes first to the ${members}`]
}
