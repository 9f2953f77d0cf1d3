/**
 * Computes the queue of a small plan, in which the members (invited nodes) of a small fleet upgrade in order:
 * who has passed, failed or gone silent, who is next, and how many may start now. Each success lets more
 * start at a time. Broken members, which a bad release has left unhealthy, go first.
 */
import { equal, toHex, type Bytes } from '../../base/bytes.ts'
import { cached } from '../../base/memoize.ts'
import { MINUTE } from '../../base/units.ts'
import { noRelease, type CensusMember } from '../../evidence/census/census-set.ts'
import { drawPosition } from '../../evidence/draws.ts'
import { networkRules } from '../../evidence/modes.ts'
import type { PoolView } from '../../evidence/pool-view.ts'
import { checkpoint, reportSeq } from '../../evidence/reports/checkpoints.ts'
import {
  hasAbstained,
  hasSucceeded,
  isWithdrawn,
  type Reporter
} from '../../evidence/reports/reporter.ts'
import { stageLag, type Rollout } from '../../evidence/rollouts.ts'
import { placesLeft } from '../../grounds/tally.ts'
import { compareOrder } from '../../trust/state/release-order.ts'
import { analysisSettings } from '../plan/analysis-settings.ts'
import { immediateWidth } from '../plan/immediate-plan.ts'
import { smallWidth } from '../plan/small-steps.ts'
import { isWaived, wasBroken } from '../state/failures.ts'
import { firstStageEndMs } from '../state/first-stage.ts'
import { includesId } from '../state/input.ts'
import { channelMembers, isCensusOver, isGone, isOffline, livenessOf } from '../state/members.ts'
import type { Run } from '../state/memory.ts'
import { channelReleases } from '../state/release-facts.ts'
import { doBrokenMembersGoFirst, runningNode } from './broken-members.ts'
import { findBrokenNodes, runsNamedRelease } from './broken-nodes.ts'
import { reportDueMs, type RolloutContext } from './context.ts'
import { exposedMembers } from './exposed-members.ts'
import { hasTried, requiresData } from './own-attempt.ts'
import { responsibilitiesOf } from './responsibility.ts'

/**
 * A node may miss its turn only because its group made it wait. It stays ahead of the nodes with the
 * most responsibility until no node has begun for this long.
 */
const missedTurnMs = 3 * MINUTE

type ReporterState = 'good' | 'inFlight' | 'retrying' | 'failed' | 'silent' | 'withdrawn' | 'gone'

/** A node in one of these states counts as gone once a `widen` has accepted its report. */
const blocking: ReadonlySet<ReporterState> = new Set(['retrying', 'failed', 'silent'])

/** The progress of a small plan, recomputed at each step. Each reporter is in one list. */
export interface SmallPlanProgress extends Readonly<Record<ReporterState, readonly Reporter[]>> {
  /** Members that have yet to upgrade, next first. */
  readonly waiting: readonly CensusMember[]
  /** Those of `waiting` that can get a turn: not withdrawn nodes that stand by, or those kept for last. */
  readonly ready: readonly CensusMember[]
  /** Those of `waiting` that completion waits for: online, able to upgrade and not held. */
  readonly required: readonly CensusMember[]
  /** How many waiting nodes may start now. */
  readonly free: number
  /** How many nodes the successes so far allow at a time. */
  readonly stepSize: number
  readonly members: number
  /** For how much longer the first success is observed. No node starts meanwhile. */
  readonly firstStageLeftMs: number
}

export function smallPlanProgress(context: RolloutContext, run: Run): SmallPlanProgress {
  const { input, facts } = context
  const reporters = input.pool.reporters(facts.hex)
  const lists: Record<ReporterState, Reporter[]> = {
    good: [],
    inFlight: [],
    retrying: [],
    failed: [],
    silent: [],
    withdrawn: [],
    gone: []
  }
  for (const reporter of reporters) {
    const state = stateOf(context, run, reporter)
    const isExcused = isWaived(input, facts, reporter)
    if (!reporter.conflict) lists[isExcused && blocking.has(state) ? 'gone' : state].push(reporter)
  }
  const { broken, ...queue } = queueOf(context, run, reporters, lists.inFlight)
  const { inFlight, retrying } = lists
  const stepSize = widthOf(context, { ...lists, ...queue })
  const width = run.small.hasDoubledDeadlines && !goesByHalves(context, lists.good) ? 1 : stepSize
  const slots = retrying.length > 0 ? 0 : Math.max(0, width - inFlight.length)
  const { ready, waiting } = queue
  const free = ready.length < waiting.length ? Math.min(slots, ready.length) : slots
  const limit = untilHealthyPass(context, { ...lists, waiting }, broken)
  // Nodes that start together do not see each other, so also apply the limit on members without a pass.
  const exposed = exposedMembers(context, run).length
  const exempt = waiting.findIndex((member) => !broken.has(member))
  const room =
    exempt < 0 ? Infinity : Math.max(exempt, placesLeft({ members: exposed, stageSize: stepSize }))
  const endMs = firstStageEndMs(input.trustState, facts, lists.good)
  if (!context.wakeup.reached(endMs))
    return { ...lists, ...queue, stepSize, free: 0, firstStageLeftMs: endMs - input.nowMs }
  return { ...lists, ...queue, stepSize, free: Math.min(free, limit, room), firstStageLeftMs: 0 }
}

/**
 * While only broken nodes have passed, one healthy node upgrades at a time. Returns how many of the
 * waiting nodes may start under that rule.
 */
function untilHealthyPass(
  { facts: { rollout } }: RolloutContext,
  { good, inFlight, waiting }: Pick<SmallPlanProgress, 'good' | 'inFlight' | 'waiting'>,
  broken: ReadonlySet<CensusMember>
): number {
  const isHealthy = (node: Reporter): boolean => !wasBroken(rollout, node)
  if (good.length === 0 || good.some(isHealthy) || !rollout.rules.needsFirstSuccess) return Infinity
  const blocked = waiting.filter((member) => !broken.has(member))[inFlight.some(isHealthy) ? 0 : 1]
  return blocked === undefined ? Infinity : waiting.indexOf(blocked)
}

/** How many nodes may upgrade at a time. */
function widthOf(
  context: RolloutContext,
  { good, inFlight, waiting }: Pick<SmallPlanProgress, 'good' | 'inFlight' | 'waiting'>
): number {
  const { input, facts } = context
  if (goesByHalves(context, good))
    return immediateWidth(good.length + inFlight.length + waiting.length)
  const { trustsReports: areTrusted } = networkRules(input.pool)
  const vouching = good.filter((node) => !hasAbstained(node)).length
  const measured = areTrusted ? Math.min(vouching, input.pool.aggregate(facts.hex).measured) : 0
  return smallWidth(facts.rollout.policy, { good: vouching, measured, areTrusted })
}

function goesByHalves({ facts: { rollout } }: RolloutContext, good: readonly Reporter[]): boolean {
  return rollout.rules.isImmediate && (good.length > 0 || !rollout.rules.needsFirstSuccess)
}

function stateOf(context: RolloutContext, run: Run, reporter: Reporter): ReporterState {
  if (reporter.result.kind === 'failed') return 'failed'
  const liveness = livenessOf(context, run, reporter)
  // The release may be why a node vanished, so not even its earlier success counts.
  if (hasSucceeded(reporter) && liveness !== 'vanished') return 'good'
  if (isGone(liveness) || run.departed?.includes(reporter.hex) === true) return 'gone'

  const awaited = (state: ReporterState): ReporterState =>
    liveness === 'unknown' && hasLeftCensus(context, run, reporter) ? 'gone' : state
  // A retry has no deadline: a node that could not roll back never starts it.
  if (reporter.result.failures > 0) return awaited('retrying')
  if (isWithdrawn(reporter)) return 'withdrawn'
  // A node reports only once it has enough data, and skipping it would spread an unmeasured
  // release.
  if (requiresData(context)) return awaited('inFlight')
  // A regression is confirmed by two attempts, and each may be extended.
  const extraMs =
    reporter.result.age === reportSeq.enrolment
      ? 0
      : 2 * analysisSettings(context.facts.rollout.policy).extendedMs
  const allowedMs =
    reportDueMs(context, checkpoint.success) * (run.small.hasDoubledDeadlines ? 2 : 1) + extraMs
  return context.wakeup.reached(reporter.receivedMs + allowedMs) ? 'silent' : awaited('inFlight')
}

/** Reports are kept for longer than presence records and census entries. */
function hasLeftCensus(context: RolloutContext, run: Run, { hex }: Reporter): boolean {
  const { pool, nowMs } = context.input
  if (pool.presence.size === 0 || pool.members(nowMs).some((node) => node.hex === hex)) return false
  return isCensusOver(context, { ...run, startMs: run.seenMs })
}

function queueOf(
  context: RolloutContext,
  run: Run,
  reporters: readonly Reporter[],
  inFlight: readonly Reporter[]
): Pick<SmallPlanProgress, 'waiting' | 'ready' | 'required' | 'members'> & {
  readonly broken: ReadonlySet<CensusMember>
} {
  const { input, facts } = context
  const prefix = facts.hex.slice(0, 16)
  const enrolled = new Set(reporters.map(({ hex }) => hex))
  const withdrawn = new Set(reporters.filter(isWithdrawn).map(({ hex }) => hex))
  const order = upgradeOrder(context, channelMembers(input, facts.rollout))
  const newer = newerReleasePrefixes(context)
  const { presence } = input.pool
  const runningOn = (member: CensusMember): string => runningNode(context, member).running
  const pending = order.filter(
    (member) =>
      (withdrawn.has(member.hex) || (!enrolled.has(member.hex) && runningOn(member) !== prefix)) &&
      !newer.has(runningOn(member)) &&
      !isFirstInstallMember(context, member) &&
      !facts.rollout.excluded.has(member.hex) &&
      input.pool.memberOf(member.key) !== null &&
      !isOffline(context, run, member)
  )
  const isWithdrawnAndWaiting = ({ hex }: CensusMember): boolean =>
    withdrawn.has(hex) && presence.get(hex)?.state === 'waiting'
  const needsFix = findBrokenNodes(input, facts)
  const broken = new Set(pending.filter((member) => needsFix(runningNode(context, member))))
  const first = firstMembers(context, run, pending, broken)
  const isBroken = (member: CensusMember): boolean => first.has(member)
  const rank = (member: CensusMember): number => {
    const { hex, heldBack } = member
    if (isWithdrawnAndWaiting(member)) return Number.MAX_SAFE_INTEGER
    if (run.small.late.includes(hex)) return 4 + run.small.late.indexOf(hex)
    if (withdrawn.has(hex) && presence.has(hex)) return hasTakenTurn(context, run, hex) ? 1 : 2
    if (withdrawn.has(hex) || (heldBack && facts.rollout.rules.widensEarly)) return 3
    return isBroken(member) ? -1 : 0
  }
  const online = order.filter(
    (member) => input.pool.memberOf(member.key) !== null && !isOffline(context, run, member)
  )
  const responsibilities = responsibilitiesOf(input, facts.rollout, online)
  const valueOf = ({ hex }: { readonly hex: string }): number => responsibilities?.get(hex) ?? 0
  const sorted = pending.toSorted((a, b) => rank(a) - rank(b) || valueOf(a) - valueOf(b))
  const most = Math.max(0, ...online.map(valueOf))
  const lesser = sorted.filter(
    (member) =>
      valueOf(member) < most && !isWithdrawnAndWaiting(member) && isExpected(context, run, member)
  )
  const staysLast = (member: CensusMember): boolean =>
    valueOf(member) === most &&
    (inFlight.some((other) => valueOf(other) < most) ||
      lesser.some((other) => isBroken(other) || !isBroken(member)))
  const ready = sorted.filter((member) => !isWithdrawnAndWaiting(member) && !staysLast(member))
  const waiting = [...new Set([...ready, ...sorted])]
  // If all successes abstain (prove nothing for others), completion also waits for held-back members.
  const good = reporters.filter(hasSucceeded)
  const needsAll = good.length > 0 && good.every(hasAbstained) && facts.widenTo === 0
  const required = waiting.filter(
    ({ hex, heldBack }) => (needsAll || !heldBack) && !withdrawn.has(hex)
  )
  return { waiting, required, members: order.length, ready, broken }
}

/** The broken members that every node of the queue puts first. */
function firstMembers(
  context: RolloutContext,
  run: Run,
  pending: readonly CensusMember[],
  broken: ReadonlySet<CensusMember>
): ReadonlySet<CensusMember> {
  if (broken.size === 0 || doBrokenMembersGoFirst(context, run)) return broken
  // A node without a presence record is so old that it knows only the drawn order.
  if (!pending.every(({ hex }) => context.input.pool.presence.has(hex))) return new Set()
  return new Set(
    pending.filter((one) => runsNamedRelease(context.facts, runningNode(context, one)))
  )
}

/** Whether a waiting node is likely to take its turn. */
function isExpected(
  { input, facts, wakeup }: RolloutContext,
  run: Run,
  { hex, heldBack }: CensusMember
): boolean {
  if (heldBack) return false
  if (!run.small.late.includes(hex)) return true
  const begunMs = input.pool.reporters(facts.hex).map(({ receivedMs }) => receivedMs)
  return !wakeup.reached(Math.max(run.startMs, ...begunMs) + missedTurnMs)
}

/**
 * A node that withdrew cannot enrol again, so it keeps its turn against one that becomes ready later.
 * Between nodes that become ready together, the drawn order decides.
 */
function hasTakenTurn({ input, facts }: RolloutContext, { small }: Run, hex: string): boolean {
  const sinceMs = hex === toHex(input.self.nodeKey) ? small.nextMs : small.front[hex]
  return input.nowMs >= (sinceMs ?? Infinity) + facts.rollout.policy.gate.settleMs / 2
}

/**
 * The nodes whose report at the closing checkpoint is still needed to complete the rollout. That is
 * the last node to succeed. Once that node's report is overdue, any other node's report will do.
 */
export function finalReportsAwaited(
  context: RolloutContext,
  progress: SmallPlanProgress
): readonly Reporter[] {
  const { presence } = context.input.pool
  const good = progress.good.filter(({ hex }) => presence.get(hex)?.state !== 'left')
  const lastMs = Math.max(...good.map(({ receivedMs }) => receivedMs))
  const awaited = good.filter(
    ({ receivedMs, result }) => receivedMs === lastMs && result.age < reportSeq.closing
  )
  if (awaited.length === 0 || good.every(({ result }) => result.age < reportSeq.closing))
    return awaited
  return context.wakeup.reached(lastMs + reportDueMs(context, checkpoint.closing)) ? [] : awaited
}

/**
 * Whether a member is doing a first install, which is outside the plan. Without a presence record,
 * one that reported running nothing before it knew of this release may have installed another
 * since.
 */
function isFirstInstallMember(
  { input, facts }: RolloutContext,
  { hex, running, about }: CensusMember
): boolean {
  const record = input.pool.presence.get(hex)
  if (record !== undefined) return record.running === noRelease
  return running === noRelease && facts.hex.startsWith(about)
}

/** Census prefixes of the newer releases. Nodes that run one are not part of this rollout. */
function newerReleasePrefixes({ input, facts }: RolloutContext): ReadonlySet<string> {
  const all = channelReleases(input.trustState, input.self.channel)
  const newer = all.filter(({ known }) => compareOrder(known.body, facts.known.body) > 0)
  return new Set(newer.map(({ hex }) => hex.slice(0, 16)))
}

/**
 * Sorts members by tier, then with above-average weights last, then by drawn position. Cached per
 * member list, which the pool reuses while it is unchanged.
 */
function upgradeOrder(
  { input, facts }: RolloutContext,
  members: readonly CensusMember[]
): readonly CensusMember[] {
  const { rollout } = facts
  const { seed } = rollout.draw
  const byRollout = cached(cache, members, () => new Map())
  return cached(byRollout, rollout.hex, () =>
    members
      .map((member) => ({
        member,
        u: drawPosition(seed, member.key),
        late: orderGroup(input.pool, rollout, member.key)
      }))
      .toSorted(
        (a, b) =>
          a.late - b.late || (a.u < b.u ? -1 : a.u > b.u ? 1 : a.member.hex < b.member.hex ? -1 : 1)
      )
      .map(({ member }) => member)
  )
}

function orderGroup(pool: PoolView, rollout: Rollout, key: Bytes): number {
  const membership = pool.memberOf(key)
  const tier = membership === null ? 0 : stageLag(rollout, membership)
  return 2 * tier + (pool.isHeavy(key) ? 1 : 0)
}

const cache = new WeakMap<readonly CensusMember[], Map<string, readonly CensusMember[]>>()

/** Why the node does not go first, or null. It keeps its place if no other node can take it. */
export function firstPlaceBlock(context: RolloutContext): string | null {
  const { node, self, memory } = context.input
  const { id, hex, rollout } = context.facts
  const run = memory.runs[hex]
  if (node.outOfStepFor === undefined || !equal(node.outOfStepFor, id)) return null
  if (rollout.rules.hasStages || rollout.rules.isImmediate) return null
  if (run?.phase !== 'filling' || hasTried(context, run)) return null
  if (includesId(id, self.appliedNow) || node.blocksGroup === true) return null
  const { good, inFlight, required } = smallPlanProgress(context, run)
  const isOther = ({ key }: { readonly key: Bytes }): boolean => !equal(key, self.nodeKey)
  if (good.length > 0 || ![...inFlight, ...required].some(isOther)) return null
  return 'its progress is out of step with the other members, so one of them goes first'
}
