import { toHex, type Bytes } from '../../core/base/bytes.ts'
import { HOUR } from '../../core/base/units.ts'
import { stageOf, type Tiers } from '../../core/evidence/stage-plan.ts'
import {
  censusCutoff,
  censusSalt,
  jitterMs,
  drawPosition,
  drawPositions,
  prefetchMs,
  reporterRanks,
  ticketsBelow,
  verdictCutoff,
  verdictRanks
} from '../../core/evidence/draws.ts'
import { stageLag, type Rollout } from '../../core/evidence/rollouts.ts'
import { censusMax } from '../../core/evidence/census/census-set.ts'
import { withStaged, type Run, type OwnEnrolment } from '../../core/rollout/state/memory.ts'
import { shadowTicks } from '../../core/rollout/stages/shadow-phase.ts'
import type { Agent } from './agent.ts'
import { tierOf, type SimFleet } from './fleet.ts'
import { needsRestart } from '../../core/rollout/reporting/baseline-restart.ts'

/**
 * Selects the nodes that need to run `decide`. A node that neither acts nor reports only updates
 * its memory, which can be copied from the watcher later. So only nodes that upgrade, report, vote
 * or are in this hour's census are woken, using the same draws as real nodes. A test checks that
 * waking every node gives the same result.
 */
export class WakePlanner {
  readonly #rollout: Rollout
  readonly #network: Bytes
  readonly #fleet: SimFleet
  /**
   * By node index: the stage in which it upgrades (0: on completion). The arrays below are flags.
   */
  readonly #stages: Uint8Array
  readonly #votes: Uint8Array
  readonly #controls: Uint8Array
  readonly #inCensus: Uint8Array
  /** Nodes drawn to sign verdicts. They follow every event. */
  readonly voters: readonly number[]

  constructor(
    rollout: Rollout,
    network: Bytes,
    { fleet, tiers }: { readonly fleet: SimFleet; readonly tiers: Tiers }
  ) {
    const { draw, stagePlan } = rollout
    const { size } = fleet
    this.#rollout = rollout
    this.#network = network
    this.#fleet = fleet
    this.#stages = new Uint8Array(size)
    this.#votes = new Uint8Array(size)
    this.#controls = new Uint8Array(size)
    this.#inCensus = new Uint8Array(size)
    const cutoff = verdictCutoff(stagePlan.nodes)
    const voters: number[] = []
    const isFlat = tiers[1] + tiers[2] === 0
    const lagOf = (key: Bytes) => stageLag(rollout, { lag: tierOf(toHex(key), tiers) })
    const positionOf = drawPositions(draw.seed)
    for (let i = 0; i < size; i++) {
      const key = fleet.key(i)
      const u = positionOf(key)
      this.#stages[i] = stageOf(stagePlan, { u, population: 0, lag: isFlat ? 0 : lagOf(key) }) ?? 0
    }
    const rankOf = verdictRanks(draw)
    for (let i = 0; i < size; i++) {
      if (rankOf(fleet.key(i)) >= cutoff) continue
      this.#votes[i] = 1
      voters.push(i)
    }
    this.voters = voters
  }

  /** Opens a stage and returns its canaries and reporting controls. */
  openStage(stage: number): readonly number[] {
    const { draw, stagePlan } = this.#rollout
    const cutoff = stagePlan.list[stage - 1]?.baselineCutoffWhenBlocked ?? 0n
    const rankOf = reporterRanks(draw, stage)
    const nodes: number[] = []
    for (let i = 0; i < this.#fleet.size; i++) {
      const own = this.#stages[i] ?? 0
      const isLater = own === 0 || own > stage
      const drawn = isLater && rankOf(this.#fleet.key(i)) < cutoff
      this.#controls[i] = drawn ? 1 : 0
      if (drawn || own === stage) nodes.push(i)
    }
    return nodes
  }

  /** The stage 1 nodes that may run a shadow, each with its delay in settle periods. */
  shadowCandidates(): readonly { readonly index: number; readonly ticks: number }[] {
    const nodes: { readonly index: number; readonly ticks: number }[] = []
    for (let index = 0; index < this.#fleet.size; index++) {
      if (this.#stages[index] !== 1) continue
      const u = drawPosition(this.#rollout.draw.seed, this.#fleet.key(index))
      nodes.push({ index, ticks: shadowTicks(this.#rollout, u) })
    }
    return nodes
  }

  /** When a node switches, or enrols as control, in a stage that started at `startMs`. */
  turnMs(index: number, stage: number, startMs: number): number {
    const { draw, stagePlan, policy } = this.#rollout
    const windowMs = ((stagePlan.list[stage - 1]?.bakeMs ?? 0) * policy.plan.jitter) / 1_000
    return startMs + jitterMs({ draw, stage, nodeKey: this.#fleet.key(index) }, windowMs)
  }

  /** The hold-back: nodes that have not upgraded after the last stage. */
  remainingNodes(): readonly number[] {
    const nodes: number[] = []
    for (let i = 0; i < this.#fleet.size; i++) if (!this.#fleet.hasStarted(i)) nodes.push(i)
    return nodes
  }

  /** Starts a census interval and returns the nodes drawn for it, possibly with a few extra. */
  startCensus(interval: number): readonly number[] {
    const salt = censusSalt(this.#network, this.#rollout.id, interval)
    const isDrawn = ticketsBelow(salt, censusCutoff(censusMax, this.#rollout.stagePlan.nodes))
    const nodes: number[] = []
    for (let i = 0; i < this.#fleet.size; i++) {
      const isCounted = isDrawn(this.#fleet.key(i))
      this.#inCensus[i] = isCounted ? 1 : 0
      if (isCounted) nodes.push(i)
    }
    return nodes
  }

  isCounted(index: number): boolean {
    return this.#inCensus[index] === 1
  }

  isVoter(index: number): boolean {
    return this.#votes[index] === 1
  }

  /** Whether the node has upgraded and has nothing left to report. */
  isQuiet(agent: Agent): boolean {
    const { index, starts } = agent
    if (agent.isAnalysing) return false
    if (starts === 0 || this.#votes[index] === 1 || this.#inCensus[index] === 1) return false
    const enrolments = this.#enrolments(agent)
    return enrolments.length > 0 && enrolments.every(isSpent)
  }

  /** Whether the node must run `decide` on every event. */
  isAwake(agent: Agent, run: Run, nowMs: number): boolean {
    const { index, starts, failures } = agent
    if (this.#votes[index] === 1 || agent.isAnalysing) return true
    const { census } = agent.memory
    const hasReported =
      census !== null && census.isPublished && census.interval * HOUR + HOUR > nowMs
    if (this.#inCensus[index] === 1 && !hasReported) return true
    const enrolments = this.#enrolments(agent)
    // A block may request a report from this reserve node.
    const isReserve = (entry: OwnEnrolment) =>
      entry.reserve === true && !entry.isReporter && entry.stage === run.stage
    if (enrolments.some(isReserve)) return true
    if (enrolments.some(needsRestart)) return true
    // A node that failed may be waiting for its one retry.
    if (starts > 0)
      return agent.isBusy || (failures > 0 && enrolments.some(({ isFinished }) => !isFinished))
    const stage = this.#stages[index] ?? 0
    if (run.phase === 'shadow') return agent.isBusy || stage === 1
    if (run.stage < 1) return false
    if (stage > 0 && stage <= run.stage) return true
    return this.#controls[index] === 1 && !enrolments.some((entry) => entry.stage === run.stage)
  }

  /** When a sleeping node next has work of its own. */
  sleepsUntilMs(agent: Agent, run: Run): number {
    const { policy, id } = this.#rollout
    const { checkpointsMs } = policy.gate
    let untilMs = agent.nextEventMs
    for (const enrolment of this.#enrolments(agent)) {
      if (enrolment.isFinished || needsRestart(enrolment)) continue
      const sinceMs =
        enrolment.arm === 'canary' ? agent.startedMs : (enrolment.sinceMs ?? enrolment.enrolMs)
      untilMs = Math.min(untilMs, sinceMs + (checkpointsMs[enrolment.seq] ?? Infinity))
    }
    if (agent.hasBytes) return untilMs
    return Math.min(untilMs, run.seenMs + prefetchMs(id, agent.key, policy.plan.prefetchMs))
  }

  #enrolments({ memory }: Agent): readonly OwnEnrolment[] {
    return memory.runs[this.#rollout.hex]?.enrolments ?? []
  }
}

/** Whether nothing can follow an enrolment, not even a call on reserve reporters. */
export function isSpent({ isFinished, reserve }: OwnEnrolment): boolean {
  return isFinished && reserve !== true
}

/** The memory of a waking node: the watcher's rollout progress plus the node's own fields. */
export function catchUpMemory(agent: Agent, watcher: Agent, hex: string): Agent['memory'] {
  const { memory } = agent
  const observed = watcher.memory.runs[hex]
  if (observed === undefined) return memory
  const own = memory.runs[hex]
  const { enrolments = [], failedMs = null, failedTries = 0 } = own ?? {}
  const isShadowReported = own?.staged.isShadowReported === true
  // A node with no state of its own can share the watcher's object.
  const isPlain = enrolments.length === 0 && failedTries === 0 && !isShadowReported
  const isShared = isPlain && observed.enrolments.length === 0 && observed.failedTries === 0
  if (isShared && own === observed) return memory
  const progress = isShadowReported ? withStaged(observed, { isShadowReported }) : observed
  const run: Run = isShared ? observed : { ...progress, enrolments, failedMs, failedTries }
  return { ...memory, runs: { ...memory.runs, [hex]: run } }
}
