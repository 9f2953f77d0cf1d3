/** Tells when a `widen`, a `resume` or an `abort` would have no effect. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { analysisCodes, type StatusReport } from '../../core/records/status-report.ts'
import { followerSpreadOf } from '../../core/records/authority/policy-extensions.ts'
import { firstStageMs } from '../../core/rollout/state/first-stage.ts'
import { hasPassed, isRetrying } from '../../core/evidence/reports/reporter.ts'
import { outcomeOf, type FleetKnowledge } from '../../core/rollout/outcome/outcome.ts'
import { channelReleases, type ReleaseFacts } from '../../core/rollout/state/release-facts.ts'
import type { KnownRelease } from '../../core/trust/state/known-statement.ts'
import { toShortZ32, toZ32 } from '../../core/trust/z32.ts'
import type { WidenTarget } from '../drafts/control.ts'
import { intermittentProgress } from '../../core/rollout/outcome/intermittent-progress.ts'
import { networkRules } from '../../core/evidence/modes.ts'
import { unacceptedFailures } from '../../core/rollout/state/failures.ts'

export interface ControlledFleet extends FleetKnowledge {
  readonly statuses: readonly { readonly key: Bytes; readonly report: StatusReport }[]
}

const noQuorum = 'the release has no quorum'
const replaced = 'a newer release has replaced it'

function factsOf(
  { trustState }: ControlledFleet,
  { id, body }: KnownRelease
): ReleaseFacts | undefined {
  return channelReleases(trustState, body.channel).find((one) => equal(one.id, id))
}

/** The status of each node that should run the release and does not. */
function lackingNodes(
  { statuses }: ControlledFleet,
  { id }: ReleaseFacts
): readonly StatusReport[] {
  return statuses
    .map(({ report }) => report)
    .filter(
      ({ target, running }) => target && equal(target, id) && !(running && equal(running, id))
    )
}

/** Whether the node has left the release by its own judgement, and waits before its next attempt. */
function waitsToRetry({ faults, reason }: StatusReport): boolean {
  if (faults?.regression !== undefined || faults?.unexplained !== undefined) return true
  return reason?.kind === 'host-fault'
}

/** A node with a full disk cannot sign a new outcome, so that only its status shows the finding. */
function reportsFinding({ statuses }: ControlledFleet, { id }: ReleaseFacts): boolean {
  return statuses.some(
    ({ report: { running, reason, faults } }) =>
      running !== null &&
      equal(running, id) &&
      (reason?.code === analysisCodes.hold || faults?.finding !== undefined)
  )
}

/** A widen accepts a worse reading or a crash, even after the rollout. */
function suspendsUntilWiden({ statuses }: ControlledFleet, { id }: ReleaseFacts): boolean {
  return statuses.some(
    ({ report: { faults } }) =>
      faults?.turn?.release === toZ32(id) &&
      (faults.finding?.state === 'worse' || faults.turn.step === 'crashed')
  )
}

function hasNewerInService(fleet: ControlledFleet, facts: ReleaseFacts): boolean {
  const all = channelReleases(fleet.trustState, facts.known.body.channel)
  return all
    .slice(all.indexOf(facts) + 1)
    .some((later) => !later.aborted && outcomeOf('known', fleet, later) === 'completed')
}

/** Why an abort would move no node. Null if it may move some. */
export function whyAbortMovesNothing(fleet: ControlledFleet, release: KnownRelease): string | null {
  const facts = factsOf(fleet, release)
  if (facts === undefined) return null
  if (facts.aborted) return 'the release is already aborted'
  if (facts.first && release.body.seq === 1)
    return "it is the channel's first release, so nodes have no version to return to"
  const isRunning = fleet.statuses.some(
    ({ report }) => report.running && equal(report.running, facts.id)
  )
  return !isRunning && hasNewerInService(fleet, facts)
    ? 'a newer release is in service; to leave that one, run: ota-publish rollback'
    : null
}

/** Why a resume would move no node. Null if it may move some. */
export function whyResumeMovesNothing(
  fleet: ControlledFleet,
  release: KnownRelease
): string | null {
  const facts = factsOf(fleet, release)
  if (facts === undefined) return noQuorum
  if (facts.superseded || hasNewerInService(fleet, facts)) return replaced
  if (facts.paused || facts.aborted || outcomeOf('known', fleet, facts) !== 'completed') return null
  return lackingNodes(fleet, facts).some(({ state }) => state !== 'held')
    ? null
    : 'the rollout has completed, and no node is known to wait for the release'
}

/** Why a widen would move no node, with the command that does. Null if it may move some. */
export function whyWidenMovesNothing(
  fleet: ControlledFleet,
  release: KnownRelease,
  target: WidenTarget
): string | null {
  const facts = factsOf(fleet, release)
  if (facts === undefined) return noQuorum
  const run = (command: string): string => `run: ota-publish ${command} ${toShortZ32(facts.id)}`
  if (facts.aborted) return 'the release was aborted'
  if (facts.superseded) return replaced
  const outcome = facts.first ? 'completed' : outcomeOf('known', fleet, facts)
  const lacking = lackingNodes(fleet, facts)
  const isWaiting = lacking.some(waitsToRetry)
  if (outcome !== 'halted' && !facts.paused && suspendsUntilWiden(fleet, facts)) return null
  // Any widen ends the plan's `followerSpread`, and `--all` also the spread by their number.
  const movesFollowers =
    (target === 'all' || followerSpreadOf(facts.rollout.policy) > 0) &&
    lacking.some(({ reason }) => reason?.kind === 'follower-turn')
  if (outcome === 'completed' && !isWaiting && !movesFollowers) return 'the rollout has completed'
  if (outcome === 'halted') return `the rollout is halted; to try it again, ${run('resume')}`
  if (facts.paused) return `the rollout is paused; to continue it, ${run('resume')}`
  if (fleet.pool.brakes(facts.hex, fleet.nowMs).live.length > 0)
    return `a brake blocks the rollout; to lift it, ${run('resume')}`
  if ((isWaiting && target === 'all') || (movesFollowers && outcome === 'completed')) return null
  if (
    lacking.length > 0 &&
    lacking.every(({ state }) => state === 'held') &&
    knowsAll(fleet, facts)
  )
    return 'every node that lacks the release is held back by its operator'
  return whyPlanStays(fleet, facts, target)
}

function knowsAll({ statuses }: ControlledFleet, { known: { body } }: ReleaseFacts): boolean {
  const known = statuses.filter(({ report }) => report.channel === body.channel)
  return known.length >= body.policy.plan.nodes
}

/** Why a widen changes nothing in the plan of an open rollout. */
function whyPlanStays(
  fleet: ControlledFleet,
  facts: ReleaseFacts,
  target: WidenTarget
): string | null {
  const { rules } = facts.rollout
  // In an open network, each widen accepts the failures up to its date.
  if (!networkRules(fleet.pool).trustsReports && unacceptedFailures(fleet, facts).length > 0)
    return null
  const canaries = fleet.pool.reporters(facts.hex).filter(({ arm }) => arm === 'canary')
  if (target === 'all' && canaries.some(isRetrying)) return null
  // The first node of a hotfix can hold the others back.
  if (facts.widenTo === 0 && canaries.some(({ result }) => result.kind === 'doubt')) return null
  // A failure blocks the hotfix of an app until a widen accepts it.
  if (rules.isIntermittent && intermittentProgress(fleet, facts).phase === 'hold') return null
  // Its followers wait for a first pass.
  const awaitsPass = rules.isHotfix && facts.widenTo === 0 && !canaries.some(hasPassed)
  if (rules.isImmediate && !(awaitsPass && target === 'all'))
    return 'every node may already upgrade'
  if (target === 'all' || firstStageMs(facts) > 0) return null
  const finish = `to finish it now, run: ota-publish widen ${toShortZ32(facts.id)} --all`
  const stage = Math.max(1, target)
  if (facts.widenTo >= stage) return `the rollout is already widened that far; ${finish}`
  if (canaries.some(({ result }) => result.failures > 0 || result.kind === 'doubt')) return null
  if (reportsFinding(fleet, facts)) return null
  if (!rules.hasStages)
    return `the rollout goes node by node, and nothing is known to block it; ${finish}`
  // An intermittent plan fills a stage with nodes from later ones.
  const isReached = rules.isIntermittent
    ? intermittentProgress(fleet, facts).stage.stage >= stage
    : canaries.some((node) => node.stage >= stage)
  return isReached ? `the rollout has already reached stage ${stage}; ${finish}` : null
}
