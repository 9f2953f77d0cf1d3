import { equal, type Bytes } from '../../base/bytes.ts'
import { rolloutsOf } from '../../evidence/rollouts.ts'
import { inServiceOf } from '../../records/authority/in-service-extension.ts'
import { isPaced } from '../../records/authority/pace-extension.ts'
import { SECOND } from '../../base/units.ts'
import { noRelease } from '../../evidence/census/census-set.ts'
import { takeCensus, takeEraCensus } from '../reporting/census.ts'
import { adoptMajorityVerdict, advanceRun } from '../stages/advance.ts'
import { haltIfFailedLate, isWatched } from '../stages/confirmed-failures.ts'
import { discountAbsence } from '../stages/suspension.ts'
import { reportOutcomes } from '../reporting/own-evidence.ts'
import { reportVerdict } from '../reporting/own-verdict.ts'
import { reportShadow } from '../stages/shadow-phase.ts'
import {
  NextWakeup,
  haltStageOf,
  newRun,
  haltRollsBack,
  isSettled,
  type RolloutContext,
  canariesOf
} from '../stages/context.ts'
import { yieldsTo } from '../stages/blocked-rollout.ts'
import { isCensusOver, isGone, isOffline, livenessOf } from '../stages/liveness.ts'
import { channelMembers } from '../stages/channel-members.ts'
import { isClockOff } from './authority-checks.ts'
import { chooseAction } from './choose-action.ts'
import { DecisionBuilder } from './decision-builder.ts'
import { channelReleases, type ReleaseFacts } from './release-facts.ts'
import { once } from './memoize.ts'
import {
  isNewer,
  findLiveRelease,
  queuedBehind,
  rolloutStatus,
  fleetRelease,
  newestBegun,
  runsNewerRelease
} from './release-queue.ts'
import type { Decision } from './decision.ts'
import type { DecideInput } from './input.ts'
import type { Run } from './memory.ts'
import { buildRolloutView } from './rollout-view.ts'
import {
  knownOutcome,
  survivingOutcome,
  releaseInService,
  namedOutcome,
  followersOf,
  type Outcome
} from './in-service.ts'

/**
 * Decides what this node should do and publish now. The function is pure, so `why` can show the
 * decision and anyone can reproduce it. Unknown, unreadable or insufficient input results in
 * waiting. The caller must persist `memory` before acting or publishing.
 */
export function decide(input: DecideInput): Decision {
  const wakeup = new NextWakeup(input.nowMs)
  const releases = channelReleases(input.trustState, input.self.channel)
  const builder = new DecisionBuilder(input)
  const rollouts = rolloutsOf(input.trustState)
  // A release can briefly lose its quorum between a trust rotation and its new signatures. Keep its
  // run, or a canary would forget to report.
  builder.prune((hex) => rollouts.has(hex) || input.trustState.held.has(hex))
  builder.recordAborts(releases)
  const isInformed = input.node.running !== null || hasAskedPeers(input, releases, wakeup)
  if (isInformed) followFleet(builder, releases, wakeup)
  watchCompleted(builder, releases, wakeup)
  const live = isInformed ? stepChannel(builder, releases, wakeup) : null
  recordCompletions(builder, releases)
  const open = live !== null && rolloutStatus(builder.input, live) === 'open' ? live : null
  // Publish nothing with a skewed clock: peers would reject it and its ages are wrong.
  if (!isClockOff(input.network.clockSkewMs)) {
    for (const facts of releases) queueEvidence({ input: builder.input, facts, wakeup }, builder)
    const newest = releases[releases.length - 1] ?? null
    const census = takeCensus(builder.input, open, { wakeup, newest })
    builder.setCensus(census.memory)
    builder.addEvidence(census.evidence)
    const eraSignal = takeEraCensus(builder.input, { wakeup, newest })
    builder.setEraSignal(eraSignal.memory)
    builder.addEvidence(eraSignal.evidence)
  }
  const chosen = chooseAction({ builder, releases, live: open, wakeup, isInformed })
  const statuses = releases.map((facts) => rolloutStatus(builder.input, facts))
  const queued = queuedBehind(builder.input, releases, open)
  const view = once(() =>
    buildRolloutView(builder.input, live ?? lastWithRun(builder, releases), wakeup, queued)
  )
  return new LazyDecision(chosen.conditions, view, {
    memory: builder.memory,
    act: chosen.act.tag === 'wait' ? { tag: 'wait', untilMs: wakeup.untilMs } : chosen.act,
    untilMs: wakeup.untilMs,
    live: open?.id ?? null,
    // An abort stops a release like a halt, regardless of the evidence.
    halted: idsOf(releases.filter(({ aborted }, i) => statuses[i] === 'halted' || aborted)),
    completed: idsOf(
      releases.filter((facts, i) => statuses[i] === 'completed' && !seemsFirst(input, facts))
    ),
    evidence: builder.evidence,
    about: chosen.about
  })
}

/**
 * Computes on demand the parts that are only displayed. V8 creates an object literal with getters
 * far more slowly, and a simulation makes millions of decisions.
 */
class LazyDecision implements Decision {
  readonly memory: Decision['memory']
  readonly act: Decision['act']
  readonly untilMs: Decision['untilMs']
  readonly live: Decision['live']
  readonly halted: Decision['halted']
  readonly completed: Decision['completed']
  readonly evidence: Decision['evidence']
  readonly about: Decision['about']
  readonly #conditions: () => Decision['conditions']
  readonly #view: () => Decision['view']

  constructor(
    conditions: () => Decision['conditions'],
    view: () => Decision['view'],
    fields: Omit<Decision, 'conditions' | 'view'>
  ) {
    this.memory = fields.memory
    this.act = fields.act
    this.untilMs = fields.untilMs
    this.live = fields.live
    this.halted = fields.halted
    this.completed = fields.completed
    this.evidence = fields.evidence
    this.about = fields.about
    this.#conditions = conditions
    this.#view = view
  }

  get conditions(): Decision['conditions'] {
    return this.#conditions()
  }

  get view(): Decision['view'] {
    return this.#view()
  }
}

/** An empty node may not have received the releases before this one yet. */
function seemsFirst({ node }: DecideInput, { first, known }: ReleaseFacts): boolean {
  return first && known.body.seq > 1 && node.running === null
}

function idsOf(releases: readonly ReleaseFacts[]): readonly Bytes[] {
  return releases.map(({ id }) => id)
}

/** The newest release with a run, used to show how the last rollout ended. */
function lastWithRun(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[]
): ReleaseFacts | null {
  return (
    releases.findLast(({ hex, first }) => {
      const run = builder.getRun(hex)
      return run !== null && !(first && run.isCatchingUp)
    }) ?? null
  )
}

/** A completed rollout can still halt. */
function watchCompleted(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): void {
  for (const facts of releases) {
    const run = builder.getRun(facts.hex)
    if (run === null || run.resume !== facts.rollout.resume) continue
    builder.setRun(facts.hex, haltIfFailedLate({ input: builder.input, facts, wakeup }, run))
  }
}

/** Advances the live rollout, or the next one if it gives way. Returns the release that is live. */
function stepChannel(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): ReleaseFacts | null {
  const live = findLiveRelease(builder.input, releases)
  if (live === null) return null
  const context = { input: builder.input, facts: live, wakeup }
  const run = stepLive(context, builder)
  const queued = queuedBehind(builder.input, releases, live).filter(({ equals }) => equals === 0)
  if (yieldsTo(context, run, queued)) builder.setRun(live.hex, { ...run, phase: 'ended' })
  else if (queued.length === 0 || (run.phase !== 'halted' && run.phase !== 'completed')) return live
  return stepChannel(builder, releases, wakeup) ?? live
}

/** Advances the live rollout as far as currently possible. */
function stepLive(context: RolloutContext, builder: DecisionBuilder): Run {
  const { facts, input } = context
  const { resume } = facts.rollout
  const stored = builder.getRun(facts.hex)
  const before =
    stored === null
      ? newRun(resume, input.nowMs)
      : applyResume(context, discountAbsence(context, stored))
  const adopted = adoptMajorityVerdict(context, before)
  let run = adopted === before ? advanceRun(context, before) : adopted
  if ((run.phase === 'halted' || run.phase === 'completed') && run.learnedMs === null) {
    const haltStage = run.haltStage ?? haltStageOf(context)
    run = { ...run, learnedMs: input.nowMs, haltStage }
  }
  builder.setRun(facts.hex, run)
  return run
}

/**
 * A resume resets the reporters and the evidence. The rollout restarts if it was rolled back, and
 * otherwise continues at its current stage.
 */
function applyResume(context: RolloutContext, run: Run): Run {
  const { facts, input } = context
  const { resume } = facts.rollout
  if (run.resume === resume) return run
  const fresh = newRun(resume, input.nowMs)
  const stage = run.phase === 'halted' && haltRollsBack(context, run.haltStage ?? 1) ? 1 : run.stage
  if (facts.rollout.bands.small || stage <= 1) return fresh
  return { ...fresh, phase: 'filling', stage, verdictStage: stage }
}

/** Records when a completion was learned from verdicts. A late joiner's delay starts then. */
function recordCompletions(builder: DecisionBuilder, releases: readonly ReleaseFacts[]): void {
  for (const facts of releases) {
    if (facts.first || builder.getRun(facts.hex) !== null) continue
    if (rolloutStatus(builder.input, facts) !== 'completed' || !isNewer(builder.input, facts))
      continue
    const { nowMs } = builder.input
    const run = newRun(facts.rollout.resume, nowMs)
    builder.setRun(facts.hex, { ...run, phase: 'completed', isCatchingUp: true, learnedMs: nowMs })
  }
}

/** Queues this node's due shadow result, outcomes and verdict for one release. */
function queueEvidence(context: RolloutContext, builder: DecisionBuilder): void {
  const stored = builder.getRun(context.facts.hex)
  if (stored === null || stored.resume !== context.facts.rollout.resume) return
  const shadowed = reportShadow(context, stored)
  builder.addEvidence(shadowed.evidence)
  const outcomes = reportOutcomes(context, shadowed.run)
  const verdicts = reportVerdict(context, outcomes.run)
  builder.addEvidence([...outcomes.evidence, ...verdicts.evidence])
  builder.setRun(context.facts.hex, verdicts.run)
}

/** A larger fleet is not told the outcome of a staged plan by fewer nodes than this. */
const stagedVotersMin = 16

const askMs = 30 * SECOND

/**
 * Statements arrive before the verdicts on them, so an empty node syncs before it picks a release.
 */
function hasAskedPeers(
  { network, pool, self, nowMs }: DecideInput,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): boolean {
  const { peers, changedMs } = network
  if (peers === 0 || changedMs === undefined || pool.isOpen || self.shortLived === true) return true
  // Statements arrive in any order.
  const named = releases.slice(-1).flatMap(({ known }) => inServiceOf(known.body).completed)
  const isComplete =
    network.lacksStatements?.() !== true &&
    named.every((id) => releases.some((facts) => equal(facts.id, id)))
  const isNewChannel = releases.length < 2 && releases.every(({ known }) => known.body.seq === 1)
  if ((isComplete && isNewChannel) || wakeup.reached(changedMs + askMs)) return true
  if (isComplete && network.settledSince(changedMs, { anyPeer: true })) return true
  return wakeup.reached(nowMs + SECOND)
}

function followFleet(
  builder: DecisionBuilder,
  releases: readonly ReleaseFacts[],
  wakeup: NextWakeup
): void {
  // In an open network anyone can report, so a report on a newer release ends no rollout.
  const begun = builder.input.pool.isOpen ? -1 : newestBegun(builder.input, releases)
  const { nowMs, node, self } = builder.input
  const inService = node.running === null ? releaseInService(builder.input, self.channel) : null
  const oldest = inService === null ? 0 : releases.indexOf(inService)
  releases.forEach((facts, index) => {
    const context = { input: builder.input, facts, wakeup }
    const run = builder.getRun(facts.hex)
    if (run !== null && run.resume !== facts.rollout.resume) return
    const outcome = outcomeToAdopt(context, run, {
      isPast: index < begun,
      isRelevant: index >= oldest
    })
    if (outcome !== null) {
      builder.setRun(facts.hex, {
        ...(run ?? newRun(facts.rollout.resume, nowMs)),
        phase: outcome,
        haltStage: outcome === 'halted' ? haltStageOf(context) : null,
        isCatchingUp: run?.phase !== 'completed' || run.isCatchingUp,
        learnedMs: nowMs
      })
    } else if (run === null) {
      // Nodes that install the first release have no rollout in which to confirm it.
      const isOnly = facts.first && releases.length === 1 && !builder.input.pool.isOpen
      if (isOnly && !isNewer(builder.input, facts) && node.busy === null) {
        const first = newRun(facts.rollout.resume, nowMs)
        builder.setRun(facts.hex, {
          ...first,
          phase: 'completed',
          isCatchingUp: true,
          learnedMs: 0
        })
      }
    } else if (index < begun && isOpen(run) && run.phase !== 'pending-halt') {
      // A pending halt is confirmed first, because only that rolls the canaries back.
      builder.setRun(facts.hex, { ...run, phase: 'ended' })
    }
  })
  // A release that this node picked before it had heard from the others may only be queued.
  const started = releases.findLastIndex(
    ({ hex }) => (builder.getRun(hex)?.phase ?? 'waiting') !== 'waiting'
  )
  const followed = fleetRelease(builder.input, releases, started)
  if (followed === null || builder.getRun(followed.hex) !== null) return
  for (const { hex } of releases.slice(releases.indexOf(followed) + 1)) builder.dropRun(hex)
}

function isOpen({ phase }: Run): boolean {
  return phase !== 'completed' && phase !== 'halted' && phase !== 'ended'
}

/**
 * `isPast`: the fleet has begun a newer release. `isRelevant`: none that is newer is in service.
 */
function outcomeToAdopt(
  context: RolloutContext,
  run: Run | null,
  { isPast, isRelevant }: { readonly isPast: boolean; readonly isRelevant: boolean }
): Outcome | null {
  const { input, facts } = context
  if (run?.phase === 'halted' || run?.phase === 'pending-halt') return null
  if (input.node.running === null && run?.phase !== 'completed')
    return facts.first || !isRelevant ? null : knownOutcome(input, facts)
  if (runsNewerRelease(input, facts) && (run === null || !isOpen(run))) return null
  if (facts.first && run === null) return null
  const outcome = survivingOutcome(input, facts)
  const { bands, policy } = facts.rollout
  if (run?.phase === 'completed') {
    const mayHalt = bands.small && isPaced(policy) && isWatched(context, run)
    return outcome === 'halted' && mayHalt ? outcome : null
  }
  if (outcome === null) {
    // A revocation needs only an enrol key, which must not be able to widen a rollout.
    const named = namedOutcome(facts, input.trustState.releases)
    return named ?? (run !== null && isInstalledEverywhere(context, run) ? 'completed' : null)
  }
  if (outcome === 'halted' && bands.small) return outcome
  const voters = input.pool.finalVerdicts(facts.hex)[outcome]
  const nodes = Math.min(bands.nodes, input.pool.census(input.nowMs).nodes)
  if (!bands.small && voters.length < Math.min(stagedVotersMin, Math.floor(nodes / 4))) return null
  if (isPast || run?.phase === 'ended') return outcome
  // Until it has synced, the node does not know who else still follows the rollout.
  if (run === null || rolloutStatus(input, facts) !== 'open' || !isSettled(context, run.seenMs))
    return null
  // A node decides from its own evidence, unless that is lost or nobody is left to add to it.
  const isLast =
    input.pool.presence.size > 0 &&
    followersOf(input, facts).every(({ key }) => equal(key, input.self.nodeKey))
  const lacksEvidence =
    run.phase === 'waiting' ||
    run.phase === 'stalled' ||
    run.isCatchingUp ||
    input.pool.aggregate(facts.hex).n === 0
  return lacksEvidence || isLast ? outcome : null
}

/** Servers that found no release in service install the newest, and then none is left to report. */
function isInstalledEverywhere(context: RolloutContext, run: Run): boolean {
  const { input, facts } = context
  const { presence } = input.pool
  if (!isOpen(run) || run.phase === 'waiting' || presence.size === 0) return false
  const reporters = canariesOf(context)
  if (reporters.some((node) => node.live.tries > 0 || !isGone(livenessOf(context, run, node))))
    return false
  const running = channelMembers(input, facts.rollout)
    .filter((member) => !isOffline(context, run, member))
    .map(({ hex }) => presence.get(hex)?.running)
  const runsIt = (prefix: string | undefined): boolean => facts.hex.startsWith(prefix ?? '-')
  if (!running.some(runsIt) || !running.every((prefix) => runsIt(prefix) || prefix === noRelease))
    return false
  return isCensusOver(context, run) && isSettled(context, run.startMs)
}
