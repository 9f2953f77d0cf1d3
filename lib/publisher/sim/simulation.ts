import { assert } from '../../core/base/assert.ts'
import { alloc, equal, toHex } from '../../core/base/bytes.ts'
import { DAY, HOUR, SECOND, MINUTE, PPM } from '../../core/base/units.ts'
import { noTiers } from '../../core/evidence/stage-plan.ts'
import { rollbackDelayMs, prefetchMs } from '../../core/evidence/draws.ts'
import type { Pool } from '../../core/evidence/pool.ts'
import { rolloutsOf, type Rollout } from '../../core/evidence/rollouts.ts'
import { censusInterval } from '../../core/evidence/census/census-set.ts'
import { encodeEvidence, sealEvidence } from '../../core/records/evidence/envelope.ts'
import type { EvidenceDraft, Evidence } from '../../core/records/evidence/types.ts'
import { decide } from '../../core/rollout/decide/decide.ts'
import type { Decision, RolloutView } from '../../core/rollout/state/decision.ts'
import { followersDurationMs } from '../../core/rollout/plan/follower-spread.ts'
import { precedentOf } from '../../core/rollout/progress/pace.ts'
import type { RolloutMemory } from '../../core/rollout/state/memory.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import type { Agent } from './agent.ts'
import { catchUpMemory, isSpent } from './wake-planner.ts'
import { TickScheduler, type TickWork } from './tick-scheduler.ts'
import { SeededRandom, randomFor, randomStreams } from './random.ts'
import { FailureModel, simulatedLabels } from './failure-model.ts'
import { SimFleet } from './fleet.ts'
import { ReportFalsifier } from './false-reports.ts'
import type { SimulationOptions } from './options.ts'
import {
  createSimNetwork,
  earlierCensus,
  simEpochMs,
  simChannel,
  simPlatform,
  type SimNetwork
} from './network.ts'
import { PartitionSide } from './partition-side.ts'
import {
  ProgressCurve,
  toPhaseSnapshot,
  type FleetCounts,
  type PhaseSnapshot,
  type SimulationResult,
  type SimulationEnding
} from './result.ts'
import { SimulatedMembers } from './simulated-members.ts'
import { SimFollowers } from './followers.ts'

/** Long enough for a stall, which takes a week to be declared. */
const limitMsDefault = 60 * DAY
/** Longer than any completed rollout can still be halted. */
const lateHaltMs = 6 * HOUR
/** Longer than a retry, or than the bake after which reserve reporters are called up. */
const lastingBlockMs = 12 * HOUR
/**
 * Bounds on the tick length. Evidence published in one tick is delivered in the next, and a sync
 * takes two. A real sync takes one to fifteen seconds, and longer the more nodes are reporting.
 */
const tickMsMax = { queue: 2 * SECOND, stages: 10 * SECOND }
const tickMsMin = 100
/** A placeholder signature. Simulated evidence is neither signed nor verified. */
const emptySignature = alloc(64)

/**
 * A discrete-event simulation of one rollout. Each node runs the production `decide` function at
 * the times it requests and whenever the rollout's phase changes. Its evidence reaches the other
 * nodes on its side of any partition one tick later.
 */
export class Simulation {
  readonly network: SimNetwork
  readonly #options: SimulationOptions
  readonly #scheduler: TickScheduler

  readonly #failureModel: FailureModel
  readonly #fleet: SimFleet
  readonly #falsifier: ReportFalsifier
  readonly #rollout: Rollout
  readonly #hex: string
  readonly #topology: Topology
  /** Whether every node is evaluated, as a small plan requires because its nodes go by rank. */
  readonly #wakesAll: boolean
  readonly #snapshots: PhaseSnapshot[] = []
  readonly #curve = new ProgressCurve()
  readonly #followers: SimFollowers
  /** Since when the rollout has needed its signers, and the number of nodes that had tried it. */
  #block: { readonly sinceMs: number; readonly exposed: number } | null = null

  constructor(options: SimulationOptions) {
    const random = new SeededRandom(options.seed)
    const { policy, nodes, seed } = options
    this.#options = options
    this.network = createSimNetwork(random, policy, options.membership)
    this.#hex = toHex(this.network.release)
    const rollout = rolloutsOf(this.network.trustState).get(this.#hex)
    assert(rollout !== undefined, 'the release that was signed has a rollout')
    this.#rollout = rollout
    const isCurrentStage = (stage: number) => this.#topology.main.view?.stage === stage
    const precedent = () => precedentOf(this.pool, this.#hex)
    const members = new SimulatedMembers(options.membership === 'open')
    const shared = { ...options, precedent, members }
    this.#failureModel = new FailureModel(seed, rollout, { ...shared, isCurrentStage })
    this.#falsifier = new ReportFalsifier(seed, options.lie ?? null)
    const salt = random.fill(alloc(32))
    this.#fleet = new SimFleet(nodes, salt, this.network)
    const sideDeps = { fleet: this.#fleet, salt, tiers: options.tiers ?? noTiers }
    this.#topology = new Topology(options, () => new PartitionSide(rollout, this.network, sideDeps))
    this.#wakesAll = options.asksAll === true || !rollout.rules.hasStages
    const { settleMs, checkpointsMs } = policy.gate
    const longestMs = rollout.rules.hasStages ? tickMsMax.stages : tickMsMax.queue
    const finest = Math.min(longestMs, settleMs / 2, (checkpointsMs[0] ?? Infinity) / 4)
    const tickMs = Math.max(tickMsMin, Math.floor(finest))
    this.#scheduler = new TickScheduler(tickMs, (due, nowMs) => this.#tick(due, nowMs))
    const { main } = this.#topology
    const model = new FailureModel(seed, rollout, {
      ...shared,
      requestRate: 0,
      isCurrentStage: () => true
    })
    const inputOf = (agent: Agent, nowMs: number) => this.#input(agent, main, nowMs, model)
    const scheduler = this.#scheduler
    this.#followers = new SimFollowers(options, {
      rollout,
      salt,
      side: main,
      scheduler,
      model,
      inputOf
    })
  }

  /** The evidence pool of the larger side. */
  get pool(): Pool {
    return this.#topology.main.pool
  }

  /** Runs the rollout to its end and through the wind-down. Call once per instance. */
  run(): SimulationResult {
    const steps = this.play()
    for (;;) {
      const next = steps.next()
      if (next.done === true) return next.value
    }
  }

  /** Like `run`, but yields the ms since the release after each simulated hour. */
  *play(): Generator<number, SimulationResult> {
    const limitMs = simEpochMs + (this.#options.limitMs ?? limitMsDefault)
    const scheduler = this.#scheduler
    const { main } = this.#topology
    this.#scheduleStart()
    let hourMs = simEpochMs
    while (main.ending === null && !this.#isBlocked && scheduler.step(limitMs)) {
      if (scheduler.nowMs < hourMs + HOUR) continue
      hourMs = scheduler.nowMs
      yield hourMs - simEpochMs
    }
    let end = this.#windDown()
    if (end.ending === 'completed') {
      // Nodes that still watch the release, or retry it, can halt the rollout after its completion.
      const watchedMs = end.endedMs + lateHaltMs
      while (main.ending === 'completed' && this.#mayHaltLate && scheduler.step(watchedMs));
      if (main.ending !== 'completed') end = this.#windDown()
    }
    const { ending, endedMs, restMs, exposed, failed } = end
    return {
      seed: this.#options.seed,
      nodes: this.#fleet.size,
      ending,
      stage: main.view?.stage ?? 0,
      stages: this.#rollout.stagePlan.list.length,
      exposed,
      failed,
      endedMs: endedMs - simEpochMs,
      restedMs: restMs - simEpochMs,
      upgraded: this.headcount().upgraded,
      ...(this.#isBlocked && { isBlocked: true }),
      ...((this.#options.followers ?? 0) > 0 && { followers: this.#followers.count(simEpochMs) }),
      shadows: this.pool.shadows(this.#hex),
      moments: this.#snapshots,
      curve: this.#curve.points
    }
  }

  /** Whether a node still analyses the release, a report is on its way, or a halt is pending. */
  get #mayHaltLate(): boolean {
    const { outbox, run } = this.#topology.main
    return this.#fleet.isAnalysing || outbox.length > 0 || typeof run?.crossedMs === 'number'
  }

  /** Whether a block has lasted for so long that no further result will end it. */
  get #isBlocked(): boolean {
    return this.#block !== null && this.#scheduler.nowMs >= this.#block.sinceMs + lastingBlockMs
  }

  #noteBlock({ needsSigners }: RolloutView, nowMs: number): void {
    const { exposed } = this.headcount()
    if (needsSigners !== true) this.#block = null
    else if (this.#block?.exposed !== exposed) {
      this.#block = { sinceMs: nowMs, exposed }
      this.#scheduler.at(nowMs + lastingBlockMs)
    }
  }

  /** Records how the rollout ended, and runs the rollbacks or last upgrades that follow. */
  #windDown() {
    const scheduler = this.#scheduler
    const { main } = this.#topology
    const block = this.#isBlocked ? this.#block : null
    const ending = main.ending ?? (block === null ? 'unfinished' : 'stalled')
    const endedMs = block?.sinceMs ?? scheduler.nowMs
    const counts = this.headcount()
    const { followers = 0 } = this.#options
    const restMs = endedMs + windDownMs(this.#rollout, ending, scheduler.tickMs, followers)
    const isHaltedLate = (): boolean => ending === 'completed' && main.ending === 'halted'
    while (!isHaltedLate() && scheduler.step(restMs));
    return { ending, endedMs, restMs, ...counts } as const
  }

  headcount(): FleetCounts {
    return this.#fleet.headcount()
  }

  /** Delivers evidence, updates the watchers and runs the agents that are due. */
  #tick(due: TickWork, nowMs: number): void {
    const { tickMs } = this.#scheduler
    const { all } = this.#topology
    this.#topology.heal(nowMs)
    for (const side of all) {
      const hasNewEvidence = side.deliver(nowMs)
      side.shared.invalidate()
      this.#runWatcher(side, nowMs, hasNewEvidence)
    }
    if ((nowMs - simEpochMs) % HOUR < tickMs) this.#startCensus(nowMs)
    const isShadowPhase = (index: number) => this.#topology.sideOf(index).view?.phase === 'shadow'
    for (const index of [...due.shadows.filter(isShadowPhase), ...due.turns])
      this.#wake(index, nowMs)
    for (const agent of due.agents) if (agent.nextMs === nowMs) this.#step(agent, nowMs)
    this.#followers.tick(nowMs)
    this.#curve.record(nowMs - simEpochMs, this.headcount())
    if (all.some(({ outbox }) => outbox.length > 0)) this.#scheduler.at(nowMs + tickMs)
  }

  /** Wakes the nodes drawn for this hour's census. */
  #startCensus(nowMs: number): void {
    if (this.#wakesAll) return
    for (const side of this.#topology.all) {
      const drawn = side.planner.startCensus(censusInterval(nowMs))
      if (side === this.#topology.main) for (const index of drawn) this.#wake(index, nowMs)
    }
    this.#scheduler.at(nowMs - ((nowMs - simEpochMs) % HOUR) + HOUR)
  }

  /** Runs a side's watcher if there is new evidence or it is due. */
  #runWatcher(side: PartitionSide, nowMs: number, hasNewEvidence: boolean): void {
    const { watcher } = side
    if (!hasNewEvidence && watcher.nextMs > nowMs) return
    const before = side.view
    const hasChanged = side.recordDecision(this.#decide(watcher, side, nowMs))
    const { view } = side
    if (view === null) return
    const isMain = side === this.#topology.main
    if (isMain && (view.phase !== before?.phase || view.stage !== before.stage)) {
      this.#snapshots.push(toPhaseSnapshot(nowMs - simEpochMs, view, this.headcount()))
    }
    if (isMain) this.#noteBlock(view, nowMs)
    if (isMain && hasChanged) this.#followers.onChange(nowMs)
    if (this.#wakesAll) {
      if (hasChanged || (hasNewEvidence && !this.#rollout.rules.hasStages)) this.#stepAll(nowMs)
      return
    }
    if (!hasChanged) return
    this.#scheduleStage(side, nowMs)
    for (const agent of side.followers) this.#step(agent, nowMs)
    if (side.ending !== null && side.ending !== 'stalled') this.#scheduleWindDown(side, nowMs)
  }

  #stepAll(nowMs: number): void {
    for (let i = 0; i < this.#fleet.size; i++) this.#wake(i, nowMs)
  }

  /** Schedules the nodes that take part in a newly opened or restarted stage. */
  #scheduleStage(side: PartitionSide, nowMs: number): void {
    for (const { index, atMs } of side.shadowTurns()) {
      if (this.#topology.sideOf(index) !== side) continue
      if (atMs <= nowMs) this.#wake(index, nowMs)
      else this.#scheduler.at(atMs).shadows.push(index)
    }
    const run = side.takeOpenedStage()
    if (run === null) return
    const { planner } = side
    for (const index of planner.openStage(run.stage)) {
      if (this.#topology.sideOf(index) !== side) continue
      // In solo mode every node of the stage checks at once whether it goes first.
      const atMs = run.staged.solo ? nowMs : planner.turnMs(index, run.stage, run.startMs)
      this.#scheduler.at(Math.max(atMs, nowMs + 1)).turns.push(index)
    }
  }

  /** Schedules the remaining upgrades after completion, or the rollbacks after a halt. */
  #scheduleWindDown(side: PartitionSide, nowMs: number): void {
    const isHalt = side.ending === 'halted'
    const list = isHalt ? this.#fleet.upgraded() : side.planner.remainingNodes()
    const { id, policy } = this.#rollout
    for (const index of list) {
      if (this.#topology.sideOf(index) !== side) continue
      // Each node has its own rollback delay and is idle until then.
      const spreadMs = isHalt ? policy.halt.undoSpreadMs : 0
      const atMs = nowMs + rollbackDelayMs(id, this.#fleet.key(index), spreadMs)
      this.#scheduler.at(Math.max(atMs, nowMs + 1)).turns.push(index)
    }
  }

  /** Wakes a node, instantiating it if necessary. */
  #wake(index: number, nowMs: number): void {
    const { agent, isNew } = this.#fleet.agent(index)
    if (isNew) this.#catchUp(agent, nowMs)
    this.#step(agent, nowMs)
  }

  /** Gives a newly instantiated agent the state it would have by now. */
  #catchUp(agent: Agent, nowMs: number): void {
    const side = this.#topology.sideOf(agent.index)
    const { run } = side
    if (run === undefined || this.#wakesAll) return
    agent.sleeps = true
    if (!side.planner.isCounted(agent.index) && absentHours(this.#options, agent) === 0) {
      agent.memory = skipCensus(agent.memory, this.#rollout, nowMs)
    }
    if (agent.starts > 0) return
    // Backdate the prefetch that the node would have started before it was instantiated.
    const { policy, id } = this.#rollout
    const dueMs = run.seenMs + prefetchMs(id, agent.key, policy.plan.prefetchMs)
    const requestedMs = this.#scheduler.tickAt(dueMs)
    if (requestedMs < nowMs)
      agent.fetched(id, requestedMs + this.#failureModel.fetchMs(agent.index, 0))
  }

  #step(agent: Agent, nowMs: number): void {
    const backMs = offlineUntilMs(this.#options, agent.index, nowMs)
    if (backMs > nowMs) {
      agent.nextMs = this.#scheduler.tickAt(backMs)
      this.#scheduler.at(backMs).agents.push(agent)
      return
    }
    const side = this.#topology.sideOf(agent.index)
    if (!this.#wakesAll && side.ending === null && side.planner.isQuiet(agent)) {
      this.#fleet.track(agent, () => agent.facts(nowMs, this.#failureModel))
      side.followers.delete(agent)
      agent.follows = false
      agent.sleeps = true
      this.#scheduleAgent(agent, agent.nextEventMs, nowMs)
    } else {
      const { evidence } = this.#decide(agent, side, nowMs)
      for (const draft of evidence) this.#publish(agent, draft, nowMs)
    }
    const isDone = agent.nextMs === Infinity && !agent.follows
    if (!isDone || this.#wakesAll || !equal(agent.running, this.network.release)) return
    if (agent.memory.runs[this.#hex]?.enrolments.every(isSpent)) this.#fleet.free(agent)
  }

  #decide(agent: Agent, side: PartitionSide, nowMs: number): Decision {
    if (agent.sleeps) agent.memory = catchUpMemory(agent, side.watcher, this.#hex)
    const decision = this.#fleet.track(agent, () => {
      const result = decide(this.#input(agent, side, nowMs))
      agent.applyDecision(result, nowMs, this.#failureModel)
      return result
    })
    const isWatcher = agent === side.watcher
    // After rolling back from a halt, only voters have work left.
    const { act } = decision
    const hasRolledBack = side.ending === 'halted' && act.tag === 'rollback' && act.atMs <= nowMs
    const isDone = hasRolledBack && !this.#wakesAll && !side.planner.isVoter(agent.index)
    agent.follows = isWatcher || (!isDone && this.#follows(agent, side, nowMs))
    agent.sleeps = !agent.follows
    if (!isWatcher && agent.follows) side.followers.add(agent)
    else side.followers.delete(agent)
    const { run, planner } = side
    const isAsleep = agent.sleeps && run !== undefined
    const atMs = isAsleep ? planner.sleepsUntilMs(agent, run) : agent.dueMs
    this.#scheduleAgent(agent, hasRolledBack && !this.#wakesAll ? Infinity : atMs, nowMs)
    return decision
  }

  /**
   * One literal: with a spread, V8 would give each input its own hidden class and slow `decide`.
   */
  #input(
    agent: Agent,
    side: PartitionSide,
    nowMs: number,
    model = this.#failureModel
  ): DecideInput {
    const options = this.#options
    const { tickMs } = this.#scheduler
    const isWatcher = agent === side.watcher
    return {
      nowMs,
      trustState: this.network.trustState,
      pool: side.shared,
      self: {
        nodeKey: agent.key,
        member: !isWatcher,
        platform: simPlatform,
        channel: simChannel,
        tier: 0,
        level: isWatcher ? 'notify' : 'auto',
        hold: false,
        pinned: null,
        skipped: [],
        applied: [],
        absentFor: absentHours(options, agent),
        ...(this.#rollout.strata.length > 0
          ? { labels: simulatedLabels(options.seed, agent.index) }
          : {})
      },
      network: {
        peers: options.nodes - 1,
        settledSince: (sinceMs) => nowMs >= sinceMs + 2 * tickMs,
        // A partitioned node cannot tell that evidence is missing.
        coverage: () => PPM,
        clockSkewMs: null,
        trustSettled: true
      },
      memory: agent.memory,
      node: agent.facts(nowMs, model)
    }
  }

  #scheduleAgent(agent: Agent, atMs: number, nowMs: number): void {
    agent.nextMs = this.#scheduler.tickAt(Math.max(atMs, nowMs + 1))
    if (agent.nextMs < Infinity) this.#scheduler.at(agent.nextMs).agents.push(agent)
  }

  /** Whether an agent follows every event. All do once the rollout has ended. */
  #follows(agent: Agent, side: PartitionSide, nowMs: number): boolean {
    const { run } = side
    if (this.#wakesAll || run === undefined || side.ending !== null) return true
    return side.planner.isAwake(agent, run, nowMs)
  }

  #publish(agent: Agent, original: EvidenceDraft, nowMs: number): void {
    const draft = this.#falsifier.apply(agent.index, original)
    if (draft === null) return
    const tsS = Math.floor(nowMs / 1_000)
    const encoded = encodeEvidence(this.network.id, agent.key, tsS, draft)
    const evidence = sealEvidence(encoded, emptySignature)
    this.#options.onSaid?.(evidence)
    this.#topology.broadcast(agent.index, evidence, nowMs)
  }

  /** The nodes of a queue know each other from the census of the hour before the release. */
  #countMembers(): void {
    const atMs = simEpochMs - HOUR / 2
    const draft = earlierCensus(this.network, atMs)
    for (let index = 0; index < this.#fleet.size; index++) {
      if (offlineUntilMs(this.#options, index, atMs) > atMs) continue
      const encoded = encodeEvidence(this.network.id, this.#fleet.key(index), atMs / SECOND, draft)
      for (const { pool } of this.#topology.all)
        pool.add(sealEvidence(encoded, emptySignature), atMs)
    }
  }

  #scheduleStart(): void {
    const { agents, turns } = this.#scheduler.at(simEpochMs)
    for (const { watcher } of this.#topology.all) {
      watcher.nextMs = simEpochMs
      agents.push(watcher)
    }
    if (!this.#rollout.rules.hasStages) this.#countMembers()
    if (this.#wakesAll) for (let i = 0; i < this.#fleet.size; i++) turns.push(i)
    else turns.push(...this.#topology.main.planner.voters)
  }
}

/** Marks this hour's census as done, for a node that was not drawn for it. */
function skipCensus(memory: RolloutMemory, rollout: Rollout, nowMs: number): RolloutMemory {
  const { hex } = rollout
  const interval = censusInterval(nowMs)
  const census = { anchor: hex, interval, dueMs: nowMs, isPublished: true, reportedAnchors: [hex] }
  return { ...memory, census }
}

/**
 * Time to simulate after the end, for rollbacks after a halt or the last upgrades on completion.
 */
function windDownMs(
  { stagePlan, policy }: Rollout,
  ending: SimulationEnding,
  tickMs: number,
  followers: number
): number {
  const lastBakeMs = stagePlan.list[stagePlan.list.length - 1]?.bakeMs ?? 0
  if (ending === 'halted') return policy.halt.undoSpreadMs + 10 * tickMs
  if (ending !== 'completed') return 0
  const followersMs = followers === 0 ? 0 : followersDurationMs(policy, followers)
  return Math.max((lastBakeMs * policy.plan.jitter) / 1_000, followersMs) + 30 * MINUTE
}

/** Routes evidence between simulated nodes, delaying it across a network partition. */
class Topology {
  /** The larger side. */
  readonly main: PartitionSide
  readonly all: readonly PartitionSide[]
  readonly #other: PartitionSide | null
  readonly #seed: number
  readonly #sharePpm: number
  readonly #fromMs: number
  readonly #untilMs: number
  #isHealed = false

  constructor({ seed, partition }: SimulationOptions, createSide: () => PartitionSide) {
    this.main = createSide()
    this.#other = partition ? createSide() : null
    this.all = this.#other === null ? [this.main] : [this.main, this.#other]
    this.#seed = seed
    this.#sharePpm = partition?.sharePpm ?? 0
    this.#fromMs = simEpochMs + (partition?.fromMs ?? Infinity)
    this.#untilMs = this.#fromMs + (partition?.forMs ?? 0)
  }

  /** A node's side, which is fixed. Outside the partition both sides receive the same evidence. */
  sideOf(index: number): PartitionSide {
    if (this.#other === null) return this.main
    const isCutOff = randomFor(this.#seed, index, randomStreams.side, 0) * PPM < this.#sharePpm
    return isCutOff ? this.#other : this.main
  }

  /** Queues evidence for the next tick or, across an active partition, until it heals. */
  broadcast(index: number, evidence: Evidence, nowMs: number): void {
    const origin = this.sideOf(index)
    const isPartitioned = nowMs >= this.#fromMs && nowMs < this.#untilMs
    for (const side of this.all) {
      if (side === origin || !isPartitioned) side.outbox.push(evidence)
      else side.delayed.push(evidence)
    }
  }

  /** Releases the delayed evidence once the partition has ended. */
  heal(nowMs: number): void {
    if (this.#isHealed || nowMs < this.#untilMs) return
    this.#isHealed = true
    for (const side of this.all) {
      side.outbox.push(...side.delayed)
      side.delayed = []
    }
  }
}

/** When a machine is next online; `nowMs` if it is online now. */
function offlineUntilMs(options: SimulationOptions, index: number, nowMs: number): number {
  const { offlinePpm, seed, away } = options
  const backMs = simEpochMs + (away?.backMs ?? 0)
  if (nowMs < backMs && isAway(options, index)) return backMs
  if (!offlinePpm || randomFor(seed, index, randomStreams.off, 0) * PPM >= offlinePpm) return nowMs
  const offset = Math.floor(randomFor(seed, index, randomStreams.offAt, 0) * DAY)
  const intoDay = (nowMs + offset) % DAY
  return intoDay < DAY / 2 ? nowMs + DAY / 2 - intoDay : nowMs
}

function isAway({ away, seed }: SimulationOptions, index: number): boolean {
  return away ? randomFor(seed, index, randomStreams.away, 0) * PPM < away.sharePpm : false
}

/** Hours of absence to report on a machine's first decision after returning, otherwise 0. */
function absentHours(options: SimulationOptions, { index, memory }: Agent): number {
  return memory.census === null && isAway(options, index) ? (30 * DAY) / HOUR : 0
}
