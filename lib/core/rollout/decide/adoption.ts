/**
 * Decides when a node adopts a rollout's outcome from others, in place of its own evaluation (its run). A
 * node that was offline, for example, has missed the reports, and follows the verdicts, which are other
 * nodes' signed statements of the outcome. `../outcome/outcome.ts` lists what a node can believe, and from
 * whom.
 */
import { equal } from '../../base/bytes.ts'
import { SECOND } from '../../base/units.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import { hasSucceeded, type Reporter } from '../../evidence/reports/reporter.ts'
import { inServiceOf } from '../../records/authority/release-extensions.ts'
import {
  channelMembers,
  followersOf,
  isCensusOver,
  isFollowedWithApp,
  isGone,
  isOffline,
  livenessOf,
  presenceIntervalMs
} from '../state/members.ts'
import { isWatched } from '../stages/halt.ts'
import {
  haltStageOf,
  isCovered,
  isSettled,
  newRun,
  tallyOf,
  type RolloutContext
} from '../progress/context.ts'
import { isAtMirror } from '../progress/mirror-only.ts'
import type { DecisionBuilder } from './decision-builder.ts'
import { releaseInService } from '../outcome/in-service.ts'
import type { DecideInput, NextWakeup } from '../state/input.ts'
import { isUnderWay, type Run } from '../state/memory.ts'
import { completeRun, findProof } from '../outcome/proof.ts'
import { hasNoRollout } from '../outcome/sources.ts'
import { canaryEnrolment } from '../progress/own-attempt.ts'
import { outcomeOf, rolloutStatus, wasHaltedByFleet, type Outcome } from '../outcome/outcome.ts'
import { finalVerdictsOf, majorityVerdictOf, mayHaveExpired } from '../outcome/verdicts.ts'
import type { ReleaseFacts } from '../state/release-facts.ts'
import { fleetRelease, isNewer, newestBegun, runsNewerRelease } from '../outcome/release-queue.ts'
import { intermittentProgress } from '../outcome/intermittent-progress.ts'
import { networkRules } from '../../evidence/modes.ts'
import { worksHere } from '../reporting/fault-attribution.ts'

/** A staged plan's outcome is adopted from this many verdicts, or from a quarter of a smaller fleet. */
const stagedVotersMin = 16

const askMs = 30 * SECOND

/**
 * Whether a node without an app has synced enough to pick a release. Releases arrive before the
 * verdicts on them, so a node that picked at once might install a halted release.
 */
export function hasAskedPeers(
  { network, self, nowMs }: DecideInput,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): boolean {
  const { peers, changedMs } = network
  if (peers === 0 || changedMs === undefined || self.shortLived === true) return true
  // Statements arrive in any order.
  const named = releases.slice(-1).flatMap(({ known }) => inServiceOf(known.body).completed)
  const isComplete =
    network.lacksStatements?.() !== true &&
    named.every((id) => releases.some((facts) => equal(facts.id, id)))
  const isNewChannel = releases.length < 2 && releases.every(({ known }) => known.body.seq === 1)
  if ((isComplete && isNewChannel) || wakeup.reached(changedMs + askMs)) return true
  if (isComplete && wakeup.synced(network, changedMs, { anyPeer: true })) return true
  return wakeup.reached(nowMs + SECOND)
}

/** Brings the node's runs in line with the outcomes and the rollout that its peers know of. */
export function followFleet(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): void {
  const { nowMs, node, self, pool } = builder.input
  const begun = newestBegun(builder.input, releases)
  const inService = node.running === null ? releaseInService(builder.input, self.channel) : null
  const oldest = inService === null ? 0 : releases.indexOf(inService)
  releases.forEach((facts, index) => {
    const context = { input: builder.input, facts, wakeup }
    const run = builder.getRun(facts.hex)
    if (run !== null && run.resume !== facts.rollout.resume) {
      // A resume discards all verdicts, so the nodes that run the release confirm it again.
      if (run.phase === 'completed')
        builder.setRun(facts.hex, { ...lateRun(context, run.learnedMs ?? nowMs), phase: run.phase })
      return
    }
    // Programs that are rarely online cannot contradict a forged report.
    const mayEnd = networkRules(pool).trustsReports || !facts.rollout.rules.isIntermittent
    const place = { isPast: mayEnd && index < begun, isRelevant: index >= oldest }
    const outcome = outcomeToAdopt(context, run, place)
    if (outcome === 'halted' && !canJudgeHalt(context)) return
    if (outcome !== null) {
      const adopted: Run = {
        ...(run ?? newRun(facts.rollout.resume, nowMs)),
        haltStage: outcome === 'halted' ? haltStageOf(context) : null,
        isCatchingUp: run?.phase !== 'completed' || run.isCatchingUp,
        learnedMs: nowMs
      }
      if (outcome === 'halted') builder.setRun(facts.hex, { ...adopted, phase: outcome })
      else adoptCompletion(builder, context, adopted)
    } else if (run === null) {
      // Nodes that install the first release have no rollout in which to confirm it.
      const isOnly = facts.first && releases.length === 1
      // Its verdict must not end the rollout of members that replace a release with this one.
      const isJudged = networkRules(pool).trustsReports && isFollowedWithApp(builder.input, facts)
      if (isOnly && !isNewer(builder.input, facts) && node.busy === null && !isJudged)
        adoptCompletion(builder, context, lateRun(context, 0))
    } else if (place.isPast && isUnderWay(run) && run.phase !== 'pending-halt') {
      // A pending halt is confirmed first, because only that rolls the canaries back.
      if (hasHeardFollowers(context)) builder.setRun(facts.hex, { ...run, phase: 'ended' })
    }
  })
  dropQueuedRuns(builder, releases)
}

/**
 * In an open network, the start of a newer rollout counts only against the nodes that follow an earlier
 * one. A node that has just started has heard none of them, and would believe one forged record.
 */
function hasHeardFollowers({ input: { pool, network }, wakeup }: RolloutContext): boolean {
  if (networkRules(pool).trustsReports || network.changedMs === undefined) return true
  return network.peers > 0 && wakeup.reached(network.changedMs + presenceIntervalMs)
}

/** Records when a completion was learned from verdicts. A late joiner's delay starts then. */
export function recordCompletions(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[]
): void {
  for (const facts of releases) {
    const { input } = builder
    if (facts.first || builder.getRun(facts.hex) !== null) continue
    if (rolloutStatus(input, facts) === 'completed' && isNewer(input, facts))
      adoptCompletion(builder, { input, facts }, lateRun({ input, facts }, input.nowMs))
  }
}

type Subject = Pick<RolloutContext, 'input' | 'facts'>

function lateRun({ input, facts }: Subject, learnedMs: number): Run {
  return { ...newRun(facts.rollout.resume, input.nowMs), isCatchingUp: true, learnedMs }
}

function adoptCompletion(builder: DecisionBuilder, subject: Subject, run: Run): void {
  const completed = completeRun(subject, run)
  if (completed !== run) builder.setRun(subject.facts.hex, completed)
}

/** A release that this node picked before it had heard from the others may only be queued. */
function dropQueuedRuns(builder: DecisionBuilder, releases: readonly ReleaseFacts[]): void {
  const started = releases.findLastIndex(
    ({ hex }) => (builder.getRun(hex)?.phase ?? 'waiting') !== 'waiting'
  )
  const followed = fleetRelease(builder.input, releases, started)
  if (followed === null || builder.getRun(followed.hex) !== null) return
  for (const { hex } of releases.slice(releases.indexOf(followed) + 1)) builder.dropRun(hex)
}

/** Where a release stands in its channel. */
interface Place {
  /** The fleet has begun a newer release. */
  readonly isPast: boolean
  /** No newer release is in service. */
  readonly isRelevant: boolean
}

function outcomeToAdopt(context: RolloutContext, run: Run | null, place: Place): Outcome | null {
  const { input, facts } = context
  // A successor has ended the rollout, so the node would never confirm the halt itself.
  if (run?.phase === 'pending-halt' && facts.superseded)
    return wasHaltedByFleet(input, facts) ? 'halted' : null
  // Only a resume lifts a halt.
  if (run?.phase === 'halted' || run?.phase === 'pending-halt') return null
  // An empty node has nothing to lose by believing any source.
  if (input.node.running === null && run?.phase !== 'completed')
    return facts.first || !place.isRelevant ? null : knownOutcome(context)
  const isBehindNode = runsNewerRelease(input, facts) && (run === null || !isUnderWay(run))
  if (isBehindNode || (facts.first && run === null)) return null
  const verdict = outcomeOf('verdict', input, facts)
  if (run?.phase === 'completed') {
    if (run.isCatchingUp && hasNoRollout(input, facts)) return null
    const { rules } = facts.rollout
    const mayHalt = rules.isWatched && !rules.hasStages && isWatched(context, run)
    return verdict === 'halted' && mayHalt ? verdict : null
  }
  if (verdict !== null && acceptsVerdict(context, run, verdict, place)) return verdict
  const recorded = verdict === null ? outcomeOf('record', input, facts) : null
  if (recorded !== null || run === null || verdict === 'halted') return recorded
  const isOver = hasReachedEveryMember(context, run) || hasFailedLast(context, run)
  return isOver && findProof(input, facts) !== null ? 'completed' : null
}

/**
 * In an open network, a node's failure would block a rollout on that node alone, after all others have
 * completed it. Their verdicts may be forged, but this node has run the release already.
 */
function hasFailedLast(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  if (networkRules(input.pool).trustsReports || !isUnderWay(run) || run.failedTries === 0)
    return false
  const isCompleted = isLastFollower(context) && outcomeOf('known', input, facts) === 'completed'
  return isCompleted && hasHeardFollowers(context)
}

function isLastFollower({ input, facts }: RolloutContext): boolean {
  return (
    input.pool.presence.size > 0 &&
    followersOf(input, facts).every(({ key }) => equal(key, input.self.nodeKey))
  )
}

/** Only a resume lifts an adopted halt, so the node first gets the verdicts that could expire it. */
function canJudgeHalt({ input, facts, wakeup }: RolloutContext): boolean {
  const { network, node } = input
  // An empty node has asked its peers already.
  if (network.peers === 0 || node.running === null || !mayHaveExpired(input, facts)) return true
  return wakeup.synced(network, network.changedMs ?? 0, { anyPeer: true })
}

/** In an open network, a false record can arrive before those that contradict it. */
export function hasHeardRecords({ pool, network }: DecideInput, wakeup: NextWakeup): boolean {
  if (networkRules(pool).trustsReports || network.peers === 0) return true
  return wakeup.synced(network, network.changedMs ?? 0, { anyPeer: true })
}

function knownOutcome({ input, facts, wakeup }: RolloutContext): Outcome | null {
  const outcome = outcomeOf('known', input, facts)
  return outcome !== null && hasHeardRecords(input, wakeup) ? outcome : null
}

/** A node decides from its own evidence, unless that is lost or nobody is left to add to it. */
function acceptsVerdict(
  context: RolloutContext,
  run: Run | null,
  verdict: Outcome,
  { isPast }: Place
): boolean {
  const { input, facts } = context
  const { stagePlan, rules } = facts.rollout
  if (verdict === 'halted' && !rules.hasStages) return true
  // The node would find the same, but the fleet's next release is about to end its run.
  if (rules.isIntermittent && intermittentProgress(input, facts).phase === verdict)
    return isPast || run?.phase === 'ended'
  const voters = finalVerdictsOf(input, facts)[verdict]
  // A mirror carries neither a census nor reports. Members' verdicts count even if the node has lost its peers during the rollout.
  const isMirrored = isAtMirror(input, networkRules(input.pool).trustsReports ? null : run)
  const nodes = Math.min(
    stagePlan.nodes,
    isMirrored ? Infinity : input.pool.census(input.nowMs).nodes
  )
  if (rules.hasStages && voters.length < Math.min(stagedVotersMin, Math.floor(nodes / 4)))
    return false
  if (isMirrored || isPast || run?.phase === 'ended') return true
  // Until it has synced, the node does not know who else still follows the rollout.
  if (run === null || rolloutStatus(input, facts) !== 'open' || !isSettled(context, run.seenMs))
    return false
  const lacksEvidence =
    run.phase === 'waiting' ||
    run.phase === 'stalled' ||
    run.isCatchingUp ||
    input.pool.aggregate(facts.hex).n === 0
  return lacksEvidence || isLastFollower(context)
}

/**
 * Whether the plan cannot end by itself, because every member runs the release and none took it in a
 * turn. They found no release in service, or upgraded out of turn and so fill no stage. Only a node on
 * which the release works concludes anything from this.
 */
function hasReachedEveryMember(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { presence } = input.pool
  if (!isUnderWay(run) || run.phase === 'waiting' || presence.size === 0) return false
  const own = canaryEnrolment(run)
  const skipsStages = own?.isOutOfTurn === true && facts.rollout.rules.hasStages
  // After its clock was set back, the pool lacks this node's own reports until the next one.
  if (own?.isReporter === true && !own.isFinished && !skipsStages) return false
  const isAwaited = (node: Reporter): boolean =>
    !(skipsStages && hasSucceeded(node)) &&
    (node.result.failures > 0 || !isGone(livenessOf(context, run, node)))
  if (tallyOf(context).canaries.some(isAwaited)) return false
  const running = channelMembers(input, facts.rollout)
    .filter((member) => !isOffline(context, run, member))
    .map(({ hex }) => presence.get(hex)?.running)
  const runsIt = (prefix: string | undefined): boolean => facts.hex.startsWith(prefix ?? '-')
  if (!running.some(runsIt) || !running.every((prefix) => runsIt(prefix) || prefix === noRelease))
    return false
  // A follower's health is that of the version that it still runs, so it awaits the members' verdict.
  if (input.node.running === null || !equal(input.node.running, facts.id)) return false
  return worksHere(context) && isCensusOver(context, run) && isSettled(context, run.startMs)
}

/**
 * Adopts the majority's final verdict if this node was offline or lacks evidence. A node with full
 * evidence decides for itself.
 */
export function adoptMajorityVerdict(context: RolloutContext, run: Run): Run {
  const { input, facts } = context
  const verdict = majorityVerdictOf(input, facts)
  if (verdict.tag !== 'halted' && verdict.tag !== 'completed') return run
  if (!isUnderWay(run)) return run
  const lacksEvidence = run.isCatchingUp || run.phase === 'waiting' || !isCovered(context, run)
  if (!lacksEvidence) return run
  return verdict.tag === 'halted'
    ? { ...run, phase: 'halted', haltStage: verdict.stage, isCatchingUp: true }
    : completeRun(context, { ...run, isCatchingUp: true })
}
