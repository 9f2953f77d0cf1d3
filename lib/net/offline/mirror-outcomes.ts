/** Selects the verdicts with which a mirror tells its nodes how rollouts have ended. */
import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { decodeMembership } from '../../core/records/authority/membership.ts'
import { isPrivate } from '../../core/records/authority/privacy.ts'
import { channelReleases } from '../../core/rollout/state/release-facts.ts'
import { splitRecords } from '../../core/evidence/durable-records.ts'
import { recordsOf } from '../../core/evidence/reports/verdict-set.ts'
import { finalVerdictsOf } from '../../core/rollout/outcome/verdicts.ts'
import type { BundleStorage } from './bundle-storage.ts'

/** For each channel. Older outcomes are named by the releases that follow them. */
const releasesMax = 3

export interface MirrorVerdict {
  /** The release, in hex. */
  readonly release: string
  readonly wire: Bytes
  readonly signer: Bytes
  /** Mirrors are untrusted, so a verdict counts only with its signer's membership. */
  readonly membership: Bytes
}

/** The final verdicts on each channel's releases, back to the newest one that completed. */
export function selectVerdicts({
  authority: { trustState },
  pool,
  nowMs
}: Pick<BundleStorage, 'authority' | 'pool' | 'nowMs'>): readonly MirrorVerdict[] {
  const trust = trustState.trust?.body
  // Anyone may read a mirror, and the labels of a private network are only for its members.
  const hidesLabels = trust === undefined || isPrivate(trust)
  const memberships = new Map(
    splitRecords(pool.durable(), trustState.network)
      .memberships.map((wire) => ({ ...decodeMembership(wire), wire }))
      .filter(({ invite }) => !hidesLabels || invite.labels.length === 0)
      .map(({ wire, certificate }) => [toHex(certificate.node), wire])
  )
  const channels = new Set(trustState.releases.map(({ body }) => body.channel))
  const fleet = { trustState, pool, nowMs: nowMs() }
  return [...channels].flatMap((channel) => {
    const decided = channelReleases(trustState, channel)
      .map((facts) => ({ release: facts.hex, ...finalVerdictsOf(fleet, facts) }))
      .filter(({ completed, halted }) => completed.length + halted.length > 0)
    const inService = decided.findLastIndex(({ halted }) => halted.length === 0)
    return decided
      .filter(
        (_, index) =>
          index === inService || index > Math.max(inService, decided.length - releasesMax - 1)
      )
      .flatMap(({ release, completed, halted }) => {
        const verdicts = recordsOf({ completed, halted }).flatMap(({ hex, key, wire }) => {
          const membership = memberships.get(hex)
          return membership === undefined ? [] : [{ release, wire, signer: key, membership }]
        })
        // Leaving out a halt would make the release seem completed.
        const isHaltHidden = halted.some(
          ({ hex, key }) => !memberships.has(hex) && pool.memberOf(key) !== null
        )
        return isHaltHidden ? [] : verdicts
      })
  })
}
