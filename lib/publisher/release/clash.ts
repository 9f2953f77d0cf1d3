/**
 * Decides what a publisher does when releases share a number. Nodes install none of them, so one
 * publisher signs its release again under the next number.
 */
import { planRules } from '../../core/evidence/modes.ts'
import { compare, equal, toHex } from '../../core/base/bytes.ts'
import { SECOND } from '../../core/base/units.ts'
import {
  inServiceExtension,
  inServiceTag
} from '../../core/records/authority/release-extensions.ts'
import type { Policy } from '../../core/records/authority/policy.ts'
import { type Release, treesKey } from '../../core/records/authority/release.ts'
import { outcomesToName } from '../../core/rollout/outcome/in-service.ts'
import { channelReleases } from '../../core/rollout/state/release-facts.ts'
import { withQuotas } from '../../core/rollout/plan/presets.ts'
import { refusals } from '../../core/trust/queries/release-permission.ts'
import { storedReleases } from '../../core/trust/state/derive-state.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import {
  admittedReleases,
  compareOrder,
  conflictingReleases
} from '../../core/trust/state/release-order.ts'
import type { TrustState } from '../../core/trust/state/trust-state.ts'
import { currentTrust, statementHead } from '../drafts/control.ts'
import { nextNumbers, type SignedNumbers } from '../drafts/release.ts'
import type { ObservedRollout } from '../fleet/rollout-state.ts'
import type { NodeRow } from '../fleet/types.ts'
import { countFollowers } from './queue.ts'
import { rolledBackBy } from '../../core/rollout/plan/rollback-release.ts'
import { outcomeOf, type FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'

/** Time to hear of further releases with the number, and of the one that nodes have begun. */
const listenMs = 3 * SECOND
/** Time for a publisher to sign and publish again, before the next in order does. */
const turnMs = 20 * SECOND

export interface Clash {
  /**
   * What the release shares with `rivals`: its number or its draw number. With `queue` it waits for
   * `rivals`, which share a number among themselves and so never finish.
   */
  readonly kind: 'number' | 'draw' | 'queue'
  readonly rivals: readonly KnownRelease[]
  /** A later release, which settles the clash. */
  readonly successor: KnownRelease | null
  /** The blocked release that most nodes wait for. The next release has to supersede it. */
  readonly awaited: KnownRelease | null
  /** How long this publisher lets others go first. */
  readonly delayMs: number
  /** A pause or brake applies to one id, so publishing again would evade it. */
  readonly isStopped: boolean
}

export interface ClashInput extends FleetKnowledge {
  /** The release that this publisher has published. */
  readonly release: KnownRelease
  /** How its rollout ended, if it has. */
  readonly outcome: ObservedRollout['outcome']
  readonly nodeRows?: readonly NodeRow[]
}

export interface ClashingPublisher {
  readonly release: KnownRelease
  /** The time since `findClash` first returned a clash for this release. */
  readonly knownForMs: number
  /** Whether it can sign a release without anyone else. */
  readonly canSign: boolean
  /** True if another publisher signed the release. That one goes first. */
  readonly isAdopted?: boolean
}

export type ClashStep =
  /** Ask again later. */
  | { readonly tag: 'wait' }
  /** Sign and publish `renumber(…)`, and follow that release. */
  | { readonly tag: 'republish' }
  /** Another publisher has published the same files again. Follow that release. */
  | { readonly tag: 'follow'; readonly release: KnownRelease }
  /** Another build has a higher number. This one will not be installed. */
  | { readonly tag: 'replaced'; readonly by: KnownRelease }
  /** This publisher cannot settle the clash, and must say so. */
  | { readonly tag: 'report' }

/** Returns null unless a shared number keeps nodes from installing the release. */
export function findClash(input: ClashInput): Clash | null {
  const { trustState, pool, nowMs, release, outcome, nodeRows = [] } = input
  if (outcome !== null) return null
  const all = admittedReleases(trustState, release.body.channel)
  const later = all.filter(({ body }) => compareOrder(body, release.body) > 0)
  const [successor = null] = [...later.filter((other) => hasSameFiles(other, release)), ...later]
  const blocked = blockedRollouts(input, release.body.channel, nodeRows).filter(
    ({ body }) => compareOrder(body, release.body) <= 0
  )
  const isStopped =
    refusals(trustState, release.id).paused.length > 0 || pool.brakes(toHex(release.id), nowMs).acts
  const common = { successor, awaited: blocked[0] ?? null, isStopped }
  const drawn = drawRivals(trustState, release)
  if (drawn.length > 0) return { ...common, kind: 'draw', rivals: drawn, delayMs: listenMs }
  const rivals = conflictingReleases(trustState, release)
  if (rivals.length > 0) {
    const ahead = rivals.filter((rival) => byPriority(trustState, rival, release) < 0)
    return { ...common, kind: 'number', rivals, delayMs: listenMs + ahead.length * turnMs }
  }
  if (blocked.length === 0 || successor !== null) return null
  return { ...common, kind: 'queue', rivals: blocked, delayMs: turnMs }
}

/** The releases that nodes are rolling out although they share a number, most followed first. */
export function blockedRollouts(
  fleet: FleetKnowledge,
  channel: string,
  nodeRows: readonly NodeRow[]
): readonly KnownRelease[] {
  const followers = (known: KnownRelease): number => countFollowers(fleet, known, nodeRows)
  const all = channelReleases(fleet.trustState, channel)
  if (all.every(({ equals }) => equals === 0)) return []
  // Once any node has begun a later release, the others leave the earlier ones.
  const begun = all.findLastIndex(
    (facts) =>
      facts.equals === 0 &&
      (followers(facts.known) > 0 || outcomeOf('known', fleet, facts) !== null)
  )
  return all
    .filter(({ equals, known }, index) => index > begun && equals > 0 && followers(known) > 0)
    .map(({ known }) => known)
    .toSorted((a, b) => followers(b) - followers(a))
}

export function clashStep(clash: Clash, own: ClashingPublisher): ClashStep {
  const { successor } = clash
  if (successor !== null) {
    return hasSameFiles(successor, own.release)
      ? { tag: 'follow', release: successor }
      : { tag: 'replaced', by: successor }
  }
  const isDue = own.knownForMs >= clash.delayMs + (own.isAdopted === true ? 2.5 * turnMs : 0)
  if (own.canSign && !clash.isStopped) return { tag: isDue ? 'republish' : 'wait' }
  // Nodes may be about to leave the earlier rollout, whereas a shared number is certain.
  return { tag: clash.kind === 'queue' && !isDue ? 'wait' : 'report' }
}

/** The same files and plan under the next number. It ends the rollout that nodes wait for. */
export function renumber(
  fleet: FleetKnowledge,
  { id, body }: KnownRelease,
  { awaited }: Pick<Clash, 'awaited'>,
  signed: SignedNumbers = { seq: 0, draw: -1 }
): Release {
  const { trustState, nowMs } = fleet
  const { seq, draw } = nextNumbers(trustState, body, signed)
  // The first statement stays in force, and still ends the release that it names.
  const ended = awaited?.id ?? ((body.supersedes ?? body.fixes) === null ? id : null)
  const ext = [
    ...body.ext.filter(({ tag }) => tag !== inServiceTag),
    ...inServiceExtension(outcomesToName(fleet, body.channel))
  ]
  return {
    ...body,
    head: statementHead(currentTrust(trustState), nowMs),
    seq,
    drawNumber: body.drawNumber === null ? null : draw,
    ...(ended !== null && { supersedes: ended, fixes: null, policy: withoutFixes(body.policy) }),
    ext: ext.toSorted((a, b) => a.tag - b.tag)
  }
}

/** A rollback or fix goes first, and then the release that was drafted last. */
function byPriority(trustState: TrustState, a: KnownRelease, b: KnownRelease): number {
  const isRepair = (known: KnownRelease): number =>
    Number(
      planRules(known.body.policy).isHotfix ||
        (known.body.fixes ?? rolledBackBy(trustState, known)) !== null
    )
  return (
    isRepair(b) - isRepair(a) || b.body.head.issuedMs - a.body.head.issuedMs || compare(a.id, b.id)
  )
}

/** Of releases with one draw number, nodes admit only one. */
function drawRivals(trustState: TrustState, { id, body }: KnownRelease): readonly KnownRelease[] {
  const status = trustState.held.get(toHex(id))?.status
  if (status?.tag !== 'kept' || status.code !== 'DRAW_REUSED') return []
  return storedReleases(trustState).filter(
    (other) => other.body.drawNumber === body.drawNumber && !equal(other.id, id)
  )
}

function hasSameFiles(a: KnownRelease, b: KnownRelease): boolean {
  return treesKey(a.body.artifacts) === treesKey(b.body.artifacts)
}

/** Stages for the nodes on a fixed release are invalid in a release that names none. */
function withoutFixes(policy: Policy): Policy {
  const { plan } = policy
  const stages = plan.stages.filter(({ population }) => population !== 1)
  if (stages.length === plan.stages.length) return policy
  return { ...policy, plan: { ...plan, stages: withQuotas(stages, plan.nodes, plan.holdBackPpm) } }
}
