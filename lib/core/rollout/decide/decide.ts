/**
 * A rollout has no coordinator. Every node calls `decide` on the same signed releases and reports,
 * and so reaches the same view of the rollout. The nodes' actions differ only because each node has
 * its own place in the rollout order, its own app and its own operator.
 *
 * What a node remembers about one rollout, such as the current stage and when it began, is called a
 * run. Runs are part of the `memory` that `decide` takes and returns.
 */
import type { Bytes } from '../../base/bytes.ts'
import { rolloutsOf } from '../../evidence/rollouts.ts'
import { takeCensus, takeEraCensus } from '../reporting/census.ts'
import { reportOutcomes } from '../reporting/own-evidence.ts'
import { reportVerdict } from '../reporting/own-verdict.ts'
import { advanceRun } from '../stages/advance.ts'
import { yieldsTo } from '../stages/stall.ts'
import { haltIfFailedLate } from '../stages/halt.ts'
import { haltRollsBack, haltStageOf, newRun, type RolloutContext } from '../progress/context.ts'
import { reportShadow } from '../stages/shadow-phase.ts'
import { discountAbsence } from '../stages/suspension.ts'
import {
  adoptMajorityVerdict,
  followFleet,
  hasAskedPeers,
  hasHeardRecords,
  recordCompletions
} from './adoption.ts'
import { isClockOff } from '../approval/authority-checks.ts'
import { chooseAction } from './choose-action.ts'
import { DecisionBuilder } from './decision-builder.ts'
import { pruneFollowerDelays } from './follower-turn.ts'
import type { Decision } from '../state/decision.ts'
import { NextWakeup, type DecideInput } from '../state/input.ts'
import { once } from '../../base/memoize.ts'
import type { Run } from '../state/memory.ts'
import { isHalted, rolloutStatus } from '../outcome/outcome.ts'
import { channelReleases, type ReleaseFacts } from '../state/release-facts.ts'
import { findLiveRelease, queuedBehind } from '../outcome/release-queue.ts'
import { isStandingBy } from '../reporting/withdrawal.ts'
import { yieldsToOtherCanary } from '../stages/upgrade-turn.ts'
import { buildRolloutView } from './rollout-view.ts'

/**
 * Decides what this node should do and publish now. The function is pure: it only reads its input,
 * and even a needed timer or sync is part of its result. `ota-node why` can therefore show the
 * decision, and anyone can reproduce it. If the input is unknown, unreadable or insufficient, the
 * decision is to wait. The caller must persist `memory` before acting or publishing.
 */
export function decide(input: DecideInput): Decision {
  const wakeup = new NextWakeup(input.nowMs)
  const releases = channelReleases(input.trustState, input.self.channel)
  const builder = new DecisionBuilder(input)
  const rollouts = rolloutsOf(input.trustState)
  // A release can briefly lose its quorum between a trust rotation and its new signatures. Keep its
  // run, or a canary would forget to report.
  const isRetained = (hex: string): boolean => rollouts.has(hex) || input.trustState.held.has(hex)
  builder.prune(isRetained)
  builder.recordAborts(releases)
  if ((input.self.operatorPolicy?.minAgeMs ?? 0) > 0) builder.recordFirstSeen(releases, isRetained)

  // 1. Take over what the fleet has decided.
  const isInformed = input.node.running !== null || hasAskedPeers(input, releases, wakeup)
  if (isInformed) followFleet(builder, releases, wakeup)

  // 2. Evaluate the reports: on completed rollouts, which can still halt, and on the live one.
  watchCompleted(builder, releases, wakeup)
  const live = isInformed ? stepChannel(builder, releases, wakeup) : null
  recordCompletions(builder, releases)
  const open = live !== null && rolloutStatus(builder.input, live) === 'open' ? live : null

  // 3. Report, unless the clock is skewed: peers would reject the reports, whose ages are wrong.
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

  // 4. Choose what to do on this machine.
  pruneFollowerDelays(builder, releases)
  const chosen = chooseAction({ builder, releases, live: open, wakeup, isInformed })
  const isCompleted = (facts: ReleaseFacts): boolean =>
    rolloutStatus(builder.input, facts) === 'completed' && !seemsFirst(input, facts)
  const queued = queuedBehind(builder.input, releases, open)
  const view = once(() =>
    buildRolloutView(builder.input, live ?? lastWithRun(builder, releases), queued)
  )
  return new LazyDecision(chosen.conditions, view, {
    memory: builder.memory,
    act: chosen.act.tag === 'wait' ? { tag: 'wait', untilMs: wakeup.untilMs } : chosen.act,
    untilMs: wakeup.untilMs,
    needsSync: wakeup.needsSync,
    live: open?.id ?? null,
    isStandingBy: open !== null && isStandingBy({ input: builder.input, facts: open, wakeup }),
    hasOtherCanary:
      open !== null && yieldsToOtherCanary({ input: builder.input, facts: open, wakeup }),
    // An abort stops a release like a halt, regardless of the evidence.
    halted: idsOf(releases.filter((facts) => facts.aborted || isHalted(builder.input, facts))),
    completed: idsOf(releases.filter(isCompleted)),
    evidence: builder.evidence,
    wanted: [chosen, ...(chosen.alternatives ?? [])]
      .map(({ about }) => about)
      .filter((id) => id !== null),
    about: chosen.about,
    ground: chosen.ground ?? null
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
  readonly needsSync: Decision['needsSync']
  readonly live: Decision['live']
  readonly isStandingBy: Decision['isStandingBy']
  readonly hasOtherCanary: Decision['hasOtherCanary']
  readonly halted: Decision['halted']
  readonly completed: Decision['completed']
  readonly evidence: Decision['evidence']
  readonly wanted: Decision['wanted']
  readonly about: Decision['about']
  readonly ground: Exclude<Decision['ground'], undefined>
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
    this.needsSync = fields.needsSync
    this.live = fields.live
    this.isStandingBy = fields.isStandingBy
    this.hasOtherCanary = fields.hasOtherCanary
    this.halted = fields.halted
    this.completed = fields.completed
    this.evidence = fields.evidence
    this.wanted = fields.wanted
    this.about = fields.about
    this.ground = fields.ground ?? null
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
  // Whoever follows an older rollout counts against the start of the newer ones.
  const joinsOlder = live !== releases.at(-1) && builder.getRun(live.hex) === null
  if (joinsOlder && !hasHeardRecords(builder.input, wakeup)) return null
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
  if (!facts.rollout.rules.hasStages || stage <= 1) return fresh
  return { ...fresh, phase: 'filling', stage, verdictStage: stage }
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
