/** Simulates the followers of a public network: nodes that decide like members, but send no reports. */
import { equal, type Bytes } from '../../core/base/bytes.ts'
import { cached } from '../../core/base/memoize.ts'
import { MINUTE } from '../../core/base/units.ts'
import { drawPosition, jitterMs, prefetchMs } from '../../core/evidence/draws.ts'
import type { PoolView } from '../../core/evidence/pool-view.ts'
import type { Rollout } from '../../core/evidence/rollouts.ts'
import { stageOf } from '../../core/evidence/stage-plan.ts'
import { decide } from '../../core/rollout/decide/decide.ts'
import type { DecideInput } from '../../core/rollout/state/input.ts'
import type { Run } from '../../core/rollout/state/memory.ts'
import { Agent } from './agent.ts'
import type { FailureModel } from './failure-model.ts'
import { simNodeKey } from './fleet.ts'
import type { SimulationOptions } from './options.ts'
import type { PartitionSide } from './partition-side.ts'
import type { FollowerCounts } from './result.ts'
import type { TickScheduler } from './tick-scheduler.ts'
import { catchUpMemory } from './wake-planner.ts'

interface Deps {
  readonly rollout: Rollout
  readonly salt: Bytes
  /** Followers are on the larger side of a partition. */
  readonly side: PartitionSide
  readonly scheduler: TickScheduler
  /** Has no traffic, since no follower's measurements affect the rollout. */
  readonly model: FailureModel
  readonly inputOf: (agent: Agent, nowMs: number) => DecideInput
}

/**
 * A follower takes the rollout's state from the watcher. It decides whenever that state changes, from
 * the moment at which a member in its position could upgrade.
 */
export class SimFollowers {
  readonly #deps: Deps
  readonly #asksAll: boolean
  readonly #agents: readonly { readonly agent: Agent; readonly stage: number }[]
  readonly #due = new Map<number, Agent[]>()
  readonly #pool: PoolView
  #deciding: Agent | null = null
  /** When each start of the new version began, in ascending order. */
  readonly #startTimes: number[] = []

  constructor({ nodes, followers = 0, asksAll = false }: SimulationOptions, deps: Deps) {
    const { rollout, salt, side } = deps
    this.#deps = deps
    this.#asksAll = asksAll
    this.#agents = Array.from({ length: followers }, (_, i) => {
      // The watcher has the index after the members.
      const agent = new Agent(nodes + 1 + i, simNodeKey(salt, nodes + 1 + i), side.watcher.running)
      const u = drawPosition(rollout.draw.seed, agent.key)
      return { agent, stage: stageOf(rollout.stagePlan, { u, population: 0, lag: 0 }) ?? Infinity }
    })
    this.#pool = {
      ...side.shared,
      memberOf: (key) => (key === this.#deciding?.key ? null : side.shared.memberOf(key))
    }
  }

  /** Call when the rollout's state has changed. */
  onChange(nowMs: number): void {
    const { run, ending } = this.#deps.side
    if (run === undefined) return
    for (const { agent, stage } of this.#agents) {
      if (this.#asksAll || ending === 'halted' || this.#isDelayed(agent))
        this.#schedule(agent, nowMs)
      else if (agent.starts === 0 && (ending !== null || stage <= run.stage))
        this.#schedule(agent, Math.max(nowMs, this.#turnMs(agent, run)))
    }
  }

  /** Runs the followers that are due at this tick. */
  tick(nowMs: number): void {
    for (const agent of this.#due.get(nowMs) ?? [])
      if (agent.nextMs === nowMs) this.#step(agent, nowMs)
    this.#due.delete(nowMs)
  }

  /** Times count from `sinceMs`. */
  count(sinceMs: number): FollowerCounts {
    const count = (has: (agent: Agent) => boolean): number =>
      this.#agents.filter(({ agent }) => has(agent)).length
    const [firstMs, lastMs] = [this.#startTimes[0], this.#startTimes.at(-1)]
    return {
      total: this.#agents.length,
      exposed: count(({ starts }) => starts > 0),
      upgraded: count(({ running }) => equal(running, this.#deps.rollout.id)),
      failed: count(({ failures }) => failures > 0),
      firstMs: firstMs === undefined ? null : firstMs - sinceMs,
      lastMs: lastMs === undefined ? null : lastMs - sinceMs,
      peakPerMinute: mostWithin(this.#startTimes, MINUTE)
    }
  }

  /** Whether its delay among many followers is passing, which any change of the rollout may stop. */
  #isDelayed({ starts, memory }: Agent): boolean {
    return starts === 0 && memory.followerDelays?.[this.#deps.rollout.hex]?.stoppedMs === null
  }

  #turnMs({ key }: Agent, { stage, startMs, learnedMs }: Run): number {
    const { draw, stagePlan, policy, rules } = this.#deps.rollout
    const bakeMs = rules.isImmediate ? 0 : (stagePlan.list[stage - 1]?.bakeMs ?? 0)
    const windowMs = (bakeMs * policy.plan.jitter) / 1_000
    return (learnedMs ?? startMs) + jitterMs({ draw, stage, nodeKey: key }, windowMs)
  }

  #schedule(agent: Agent, atMs: number): void {
    const { scheduler } = this.#deps
    const tickMs = scheduler.tickAt(atMs)
    if (tickMs >= agent.nextMs) return
    agent.nextMs = tickMs
    cached(this.#due, tickMs, () => []).push(agent)
    if (tickMs > scheduler.nowMs) scheduler.at(tickMs)
  }

  #step(agent: Agent, nowMs: number): void {
    const { side, rollout, model, inputOf } = this.#deps
    const { id, hex, policy } = rollout
    const requestedMs =
      (side.run?.seenMs ?? nowMs) + prefetchMs(id, agent.key, policy.plan.prefetchMs)
    if (!agent.hasBytes && requestedMs <= nowMs)
      agent.fetched(id, requestedMs + model.fetchMs(agent.index, 0))
    agent.nextMs = Infinity
    if (agent.starts > 0 && side.ending !== 'halted' && !this.#asksAll) {
      agent.facts(nowMs, model)
      return this.#schedule(agent, Math.max(nowMs + 1, agent.nextEventMs))
    }
    agent.memory = catchUpMemory(agent, side.watcher, hex)
    this.#deciding = agent
    const input = inputOf(agent, nowMs)
    const decision = decide({
      ...input,
      pool: this.#pool,
      self: { ...input.self, member: false },
      network: { ...input.network, countFollowers: () => this.#agents.length }
    })
    agent.applyDecision(decision, nowMs, model)
    if (decision.act.tag === 'upgrade') this.#startTimes.push(nowMs)
    const isIdle = decision.act.tag === 'wait' && side.ending === null && !this.#isDelayed(agent)
    const sleeps = isIdle && !this.#asksAll
    this.#schedule(agent, Math.max(nowMs + 1, sleeps ? agent.nextEventMs : agent.dueMs))
  }
}

/** The largest number of these ascending times that fall within one period. */
export function mostWithin(times: readonly number[], periodMs: number): number {
  let [first, most] = [0, 0]
  times.forEach((atMs, last) => {
    while (atMs - (times[first] ?? atMs) >= periodMs) first++
    most = Math.max(most, last - first + 1)
  })
  return most
}
