/**
 * Derives the facts about each release that follow from the trust state alone, which is the set of verified
 * signed statements. A release is admitted if it has enough valid signatures. Controls are the signers'
 * orders about it, such as pause, abort and widen.
 */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { isOtaError, attempt } from '../../base/errors.ts'
import { PPM } from '../../base/units.ts'
import { planRules } from '../../evidence/modes.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import { rolloutsOf, type Rollout } from '../../evidence/rollouts.ts'
import type { TrustState } from '../../trust/state/trust-state.ts'
import type { KnownRelease } from '../../trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  conflictingReleases
} from '../../trust/state/release-order.ts'
import {
  permission,
  refusals,
  resumeNumber,
  widenedTo,
  widensOf,
  type Permission
} from '../../trust/queries/release-permission.ts'
import { checkPolicy } from '../plan/validate-policy.ts'
import { cached } from '../../base/memoize.ts'

/** A release's signatures and controls, whether or not it has a quorum. */
export interface ReleaseAuthorization {
  readonly hex: string
  readonly id: Bytes
  readonly known: KnownRelease
  readonly permission: Permission
  readonly admitted: boolean
  readonly aborted: boolean
  readonly paused: boolean
  /** The release whose floor (the oldest release that may still be installed) bars this one, or null. */
  readonly floor: Bytes | null
  readonly equals: number
}

/** Facts about an admitted release. They are the same on every node of the channel. */
export interface ReleaseFacts extends ReleaseAuthorization {
  readonly rollout: Rollout
  /** The stage that a quorum widened to, or 0. */
  readonly widenTo: number
  /** The date of the last widen, or -Infinity. */
  readonly widenedMs: number
  /** A newer admitted release supersedes or fixes this one, or is a hotfix, which ends its rollout. */
  readonly superseded: boolean
  /** The release that this one fixes or rolls back, in hex. Its nodes go first. */
  readonly repairs: string | null
  /** It ends a release and returns to the files of an earlier one. */
  readonly isRollback: boolean
  /** The channel has no earlier release to compare with. */
  readonly first: boolean
  /** Why the policy is invalid, or null. An invalid policy holds the release. */
  readonly invalid: string | null
}

/** The channel's admitted releases, oldest first. Cached per trust state. */
export function channelReleases(trustState: TrustState, channel: string): readonly ReleaseFacts[] {
  const byChannel = cached(cache, trustState, () => new Map())
  return cached(byChannel, channel, () => {
    const newest = admittedReleases(trustState, channel)
    const enders = newest.filter(
      ({ body }) => (body.supersedes ?? body.fixes) !== null || planRules(body.policy).isHotfix
    )
    return newest
      .map((known) => buildFacts(trustState, known, { all: newest, enders }))
      .toSorted((a, b) => compareOrder(a.known.body, b.known.body) || (a.hex < b.hex ? -1 : 1))
  })
}

const cache = new WeakMap<TrustState, Map<string, readonly ReleaseFacts[]>>()

/** `all` is newest first. `enders` are those of them that can end the rollout of another. */
function buildFacts(
  trustState: TrustState,
  known: KnownRelease,
  { all, enders }: Readonly<Record<'all' | 'enders', readonly KnownRelease[]>>
): ReleaseFacts {
  const authorization = buildAuthorization(trustState, known, true)
  const { hex } = authorization
  const rollout = rolloutsOf(trustState).get(hex)
  if (rollout === undefined) throw new Error(`release ${hex} is admitted and has no rollout`)
  const widened = widenedTo(trustState, known.id) ?? 0
  const { fixes, supersedes } = known.body
  const isReturn = (): boolean =>
    all.some((other) => compareOrder(other.body, known.body) < 0 && hasFilesOf(known, other))
  const repaired = fixes ?? (supersedes !== null && isReturn() ? supersedes : null)
  return {
    ...authorization,
    rollout,
    // Ignore a widen beyond the signed stages.
    widenTo: widened <= rollout.stagePlan.list.length ? widened : 0,
    widenedMs: Math.max(...widensOf(trustState, known.id).map(({ body }) => body.head.issuedMs)),
    superseded: enders.some((later) => endsRolloutOf(trustState, later, known)),
    repairs: repaired && toHex(repaired),
    isRollback: repaired !== null && isReturn(),
    first: compareOrder((all.at(-1) ?? known).body, known.body) >= 0,
    invalid: findPolicyError(rollout)
  }
}

/**
 * Whether `later` ends the rollout of a release of its channel. A hotfix ends all whose outcome its
 * author did not know, since another of them may have started while the hotfix was being signed.
 */
export function endsRolloutOf(
  trustState: TrustState,
  { body: later }: Pick<KnownRelease, 'body'>,
  known: KnownRelease
): boolean {
  if (compareOrder(later, known.body) <= 0) return false
  const isThis = (id: Bytes | null): boolean => id !== null && equal(id, known.id)
  if (isThis(later.supersedes) || isThis(later.fixes)) return true
  if (!planRules(later.policy).isHotfix) return false
  const { completed, halted } = inServiceOf(later)
  if (halted.some(isThis) && resumeNumber(trustState, known.id) === 0) return false
  const all = admittedReleases(trustState, later.channel)
  const settled = all.find(({ id }) => completed.some((named) => equal(named, id))) ?? all.at(-1)
  return settled !== undefined && compareOrder(known.body, settled.body) > 0
}

/** Whether every tree of `release` is also one of `other`. */
export function hasFilesOf(release: KnownRelease, other: KnownRelease): boolean {
  return release.body.artifacts.every(({ treeDigest }) =>
    other.body.artifacts.some((artifact) => equal(artifact.treeDigest, treeDigest))
  )
}

/** The current authorization of a release, even one that is no longer admitted. */
export function releaseAuthorization(
  trustState: TrustState,
  known: KnownRelease
): ReleaseAuthorization {
  const admitted = admittedReleases(trustState, known.body.channel)
  const isAdmitted = admitted.some(({ id }) => equal(id, known.id))
  return buildAuthorization(trustState, known, isAdmitted)
}

function buildAuthorization(
  trustState: TrustState,
  known: KnownRelease,
  admitted: boolean
): ReleaseAuthorization {
  const { aborted, paused, floor } = refusals(trustState, known.id)
  return {
    hex: toHex(known.id),
    id: known.id,
    known,
    permission: permission(trustState, known),
    admitted,
    aborted: aborted.length > 0,
    paused: paused.length > 0,
    floor: floor?.release ?? null,
    equals: conflictingReleases(trustState, known).length
  }
}

function findPolicyError({ policy, known, rules }: Rollout): string | null {
  const error = attempt(() => checkPolicy(policy, known.body.kind), 'POLICY_INVALID')
  if (isOtaError(error)) return error.message
  const { fixes } = known.body
  const forFixed = policy.plan.stages.some(({ population }) => population === 1)
  if (rules.hasStages && forFixed !== (fixes !== null)) {
    return 'policy stages: `fixes` and stages for the nodes on the fixed release require each other'
  }
  return null
}

/** Share of the fleet that a stage has exposed, in ppm. */
export function exposedPpm({ stagePlan }: Rollout, stage: number): number {
  return stagePlan.list[stage - 1]?.reachPpm ?? (stage > stagePlan.list.length ? PPM : 0)
}
