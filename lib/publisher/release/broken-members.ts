/** Finds the members that a bad release has left broken, so that the next release starts on them. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { planRules } from '../../core/evidence/modes.ts'
import { dataFormatOf } from '../../core/records/authority/data-format.ts'
import { treesKey, type Release } from '../../core/records/authority/release.ts'
import { releaseInService } from '../../core/rollout/outcome/in-service.ts'
import type { FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import { withFixes } from '../../core/rollout/plan/presets.ts'
import { findBadReleases } from '../../core/rollout/progress/broken-nodes.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import { readsSchema } from '../../core/trust/queries/conversions.ts'
import { admittedReleases } from '../../core/trust/state/release-order.ts'
import { fromZ32 } from '../../core/trust/z32.ts'
import type { NodeRow } from '../fleet/types.ts'

/** The fields of a node's row that say where it stands. */
export type KnownNode = Pick<NodeRow, 'key' | 'name' | 'member' | 'release' | 'state'>

export interface BrokenMember {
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

/** Beyond this share of broken nodes, too few others are left to fill the stages after a fix's own. */
const stagedShareMax = 1 / 3

/**
 * Names in `fixes` the newest release that has left members broken, unless the signers have named a
 * release themselves. Nodes of every version then let those members go first.
 */
export async function asFix(
  release: Release,
  fleet: FleetKnowledge & {
    readonly broken: readonly BrokenMember[]
    /** Whether a node may be too old to skip a stage for broken nodes that has become empty. */
    readonly hasOlderNodes: () => Promise<boolean>
  }
): Promise<Release> {
  const { policy, channel, artifacts } = release
  const helped = fleet.broken.filter(({ release: { known } }) => {
    const format = dataFormatOf(known.body)
    return format?.isOneWay !== true || readsSchema(release, format.schema)
  })
  const earlier = admittedReleases(fleet.trustState, channel)
  const fixes: Bytes | undefined = earlier.find((known) =>
    helped.some((member) => member.release.known === known)
  )?.id
  // Nodes would take earlier files that fix a release for a rollback.
  const isReturn = earlier.some(({ body }) => treesKey(body.artifacts) === treesKey(artifacts))
  if (fixes === undefined || isReturn || (release.fixes ?? release.supersedes) !== null)
    return release
  if (!planRules(policy).hasFixStages) return { ...release, fixes }
  const isFew = helped.length <= stagedShareMax * policy.plan.nodes
  if (!isFew || (await fleet.hasOlderNodes())) return release
  return { ...release, fixes, policy: withFixes(policy) }
}
