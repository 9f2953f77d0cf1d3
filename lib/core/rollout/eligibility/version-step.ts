/**
 * The step from the running release to another: how their versions compare, and whether the new
 * release's policy allows an upgrade from this version and data format.
 */
import { equal, type Bytes } from '../../base/bytes.ts'
import {
  areVersions,
  isLowerVersion,
  isOlderRelease,
  isSameMajorVersion
} from '../../base/version-order.ts'
import { readsSchema, schemaReaderOf } from '../../records/authority/data-format.ts'
import type { Policy, Waypoint } from '../../records/authority/policy.ts'
import type { Release } from '../../records/authority/release.ts'
import { findStoredRelease } from '../../trust/state/derive-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  compareToInstalled
} from '../../trust/state/release-order.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import { toShortZ32 } from '../../trust/z32.ts'
import { isRollbackRelease } from '../plan/rollback-release.ts'
import { result, type CheckOutcome } from '../state/decision.ts'
import { includesId, type DecideInput } from '../state/input.ts'
import { hasFilesOf, type ReleaseFacts } from '../state/release-facts.ts'

// Compares a release with the running one by their versions. Within a channel, numbers order releases.
// Each channel counts for itself, so a node that has moved can go only by labels and dates.

/** Why a release waits for `apply`, although the level is `auto`. */
export interface ApprovalNeed {
  /** `downgrade`: the node has moved to a channel whose release is older than its own. */
  readonly kind: 'major' | 'downgrade'
  /** The label of the running release; empty if it has none, or its statement is lost. */
  readonly from: string
}

export interface InstalledVersions {
  readonly trustState: TrustState
  readonly running: Bytes | null
  readonly previous: Bytes | null
  /** `policy.approve` is `major`. */
  readonly approvesMajor: boolean
}

/** Null if the step from the running release needs no approval. A first install never does. */
export function approvalNeed(
  { trustState, running, previous, approvesMajor }: InstalledVersions,
  next: KnownRelease
): ApprovalNeed | null {
  if (running === null || equal(running, next.id)) return null
  const own = findStoredRelease(trustState, running)
  if (own === null) return approvesMajor ? { kind: 'major', from: '' } : null
  const from = own.body.label
  if (own.body.channel !== next.body.channel && isOlderVersion(trustState, next, own))
    return { kind: 'downgrade', from }
  if (!approvesMajor || isSameMajorVersion(next.body.label, from) || hasFilesOf(next, own))
    return null
  // The operator has had the version to which a stopped or rejected release gives way.
  const before = previous && findStoredRelease(trustState, previous)
  const isReturn =
    compareToInstalled(next.body, own.body) < 0 ||
    (before !== null &&
      hasFilesOf(next, before) &&
      isRollbackRelease(trustState, next) &&
      !isLowerVersion(from, next.body.label))
  return isReturn ? null : { kind: 'major', from }
}

/** The same for a decision, and null once the operator has given the release to `apply`. */
export function missingApproval(
  { trustState, node, self }: DecideInput,
  { id, known }: ReleaseFacts
): ApprovalNeed | null {
  const { running, previous } = node
  const approvesMajor = self.operatorPolicy?.approvesMajor === true
  const need = approvalNeed({ trustState, running, previous, approvesMajor }, known)
  if (need?.kind === 'downgrade' && self.allowsDowngrade === true) return null
  return need === null || includesId(id, self.applied) || includesId(id, self.appliedNow)
    ? null
    : need
}

/** Follows the label of the release that waits. */
export function describeApprovalNeed({ kind, from }: ApprovalNeed): string {
  const running = from === '' ? 'the running version' : from
  return kind === 'downgrade'
    ? `is older than ${running}, which this node keeps from its previous channel`
    : `counts as another major version than ${running}`
}

/**
 * The release of `channel` that stands for `running` in the channel's upgrade paths: the same files, or
 * else the newest that is not a later version. Null if all are later.
 */
function counterpartIn(
  trustState: TrustState,
  running: KnownRelease,
  channel: string
): KnownRelease | null {
  if (running.body.channel === channel) return running
  const all = admittedReleases(trustState, channel)
  const copy = all.find((other) => hasFilesOf(other, running))
  return copy ?? all.find((other) => !isOlderVersion(trustState, running, other)) ?? null
}

function isOlderVersion(trustState: TrustState, a: KnownRelease, b: KnownRelease): boolean {
  if (hasFilesOf(a, b)) return false
  if (areVersions(a.body.label, b.body.label)) return isOlderRelease(a.body, b.body.label)
  return firstIssuedMs(trustState, a) < firstIssuedMs(trustState, b)
}

/** A promotion or a rollback gives old files a new date. */
function firstIssuedMs({ releases }: TrustState, release: KnownRelease): number {
  const copies = [release, ...releases.filter((other) => hasFilesOf(release, other))]
  return Math.min(...copies.map(({ body }) => body.head.issuedMs))
}

export interface UpgradeOrigin {
  readonly trustState: TrustState
  readonly running: Bytes | null
  /** The channel of the policy's release. */
  readonly channel: string
}

/** What runs, as a release of the channel. `older`: it is from another channel, and precedes them all. */
function positionOf({
  trustState,
  running,
  channel
}: UpgradeOrigin): KnownRelease | 'older' | null {
  const own = running && findStoredRelease(trustState, running)
  return own && (counterpartIn(trustState, own, channel) ?? 'older')
}

/** The barrier release that must be installed first, or null. */
export function missedBarrier(origin: UpgradeOrigin, { targeting }: Policy): Waypoint | null {
  const current = targeting.barriers.length === 0 ? null : positionOf(origin)
  if (current === null) return null
  const missed = targeting.barriers.find(({ release }) => {
    const barrier = findStoredRelease(origin.trustState, release)
    return barrier === null || current === 'older' || compareOrder(current.body, barrier.body) < 0
  })
  return missed ?? null
}

/** Where the statement does not tell, the node downloads the release and asks its `ota.json`. */
export function canMigrateSchema(release: Release, current: number | null = null): boolean {
  return current === null || readsSchema(schemaReaderOf(release), current) !== false
}

/** Whether the plan's `from` range admits a node on this release, or on none. */
export function isInRange({ targeting: { from } }: Policy, current: Release | null): boolean {
  if (from === null) return true
  return (
    current !== null && compareOrder(current, from.min) >= 0 && compareOrder(current, from.max) <= 0
  )
}

/** Checks barriers, dead ends and the `from` range against the running release. */
export function checkUpgradePath(
  origin: UpgradeOrigin,
  policy: Policy
): Record<'barrier' | 'dead-end', CheckOutcome> {
  const { deadends } = policy.targeting
  const { running } = origin
  const current = policy.targeting.from === null ? null : positionOf(origin)
  const deadEnd = deadends.find(({ release }) => running !== null && equal(release, running))
  const missed = missedBarrier(origin, policy)
  const isAllowed = current !== 'older' && isInRange(policy, current?.body ?? null)
  const text =
    missed !== null
      ? `${toShortZ32(missed.release)} must be installed first${reasonSuffix(missed.reason)}`
      : isAllowed
        ? 'no barrier'
        : 'the running release is outside the allowed `from` range'
  return {
    barrier: result(missed === null && isAllowed, text, missed === null ? 'range' : undefined),
    'dead-end': {
      ok: deadEnd === undefined,
      text:
        deadEnd === undefined
          ? 'no dead end'
          : `the running release is a dead end${reasonSuffix(deadEnd.reason)}`
    }
  }
}

function reasonSuffix(reason: string): string {
  return reason === '' ? '' : `: ${reason}`
}
