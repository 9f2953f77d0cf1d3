import { assert } from '../base/assert.ts'
import { alloc, equal, toHex } from '../base/bytes.ts'
import { DAY, HOUR, SECOND } from '../base/units.ts'
import { noTiers } from '../crowd/bands.ts'
import { undoMs } from '../crowd/draws.ts'
import type { Pool } from '../crowd/pool.ts'
import { rolloutsOf, type Rollout } from '../crowd/rollouts.ts'
import { censusInterval } from '../crowd/sets/census.ts'
import { encodeEvidence, sealEvidence } from '../records/evidence/envelope.ts'
import type { EvidenceDraft } from '../records/evidence/evidence.ts'
import { decide } from '../rollout/decide/decide.ts'
import type { Decision } from '../rollout/decide/decision.ts'
import type { Agent } from './agent.ts'
import { caughtUp } from './attention.ts'
import { Calendar, type Due } from './calendar.ts'
import { SimDice } from './dice.ts'
import { Fate } from './fate.ts'
import { Fleet } from './fleet.ts'
import { inputOf, type Scene } from './input.ts'
import { Liars } from './liars.ts'
import type { WorldOptions } from './options.ts'
import { foundNetwork, simEpochMs, type SimNetwork } from './network.ts'
import { assumeBytes, countedOut, restTimeMs } from './latecomer.ts'
import { Side } from './side.ts'
import { Sides } from './sides.ts'
import { awayFor, offUntilMs } from './weather.ts'
import { Curve, momentOf, type Headcount, type Moment, type Story } from './story.ts'

/** A stalled plan waits for a week before it says so. */
const limitMsDefault = 60 * DAY
/** Nothing is finer than this: what is said in one tick is heard by all at the next. */
const tickMsMax = 30 * SECOND
const tickMsMin = 100
/** Bytes nobody looks behind: the simulated fleet signs nothing. */
const unsigned = alloc(64)

/**
 * One fleet, stepped from event to event. Every node decides by the very `decide` of a real one, at
 * the times it asked for, and whenever the phase of the rollout changes for everybody; what it says
 * reaches all others of its side one tick later.
 */
export class World {
  readonly network: SimNetwork
  readonly #options: WorldOptions
  readonly #calendar: Calendar
  readonly #scene: Scene
  readonly #fate: Fate
  readonly #fleet: Fleet
  readonly #liars: Liars
  readonly #rollout: Rollout
  readonly #hex: string
  readonly #sides: Sides
  /** By rank everybody looks at everybody. */
  readonly #isWhole: boolean
  readonly #moments: Moment[] = []
  readonly #curve = new Curve()

  constructor(options: WorldOptions) {
    const dice = new SimDice(options.seed)
    const { policy, nodes, seed } = options
    this.#options = options
    this.network = foundNetwork(dice, policy)
    this.#hex = toHex(this.network.release)
    const rollout = rolloutsOf(this.network.believed).get(this.#hex)
    assert(rollout !== undefined, 'the release that was signed has a rollout')
    this.#rollout = rollout
    const isStill = (stage: number) => this.#sides.main.view?.stage === stage
    this.#fate = new Fate(seed, rollout, { ...options, isStill })
    this.#liars = new Liars(seed, options.lie ?? null)
    const salt = dice.fill(alloc(32))
    this.#fleet = new Fleet(nodes, salt, this.network)
    const it = { fleet: this.#fleet, salt, tiers: options.tiers ?? noTiers }
    this.#sides = new Sides(options, () => new Side(rollout, this.network, it))
    this.#isWhole = options.asksAll === true || rollout.bands.small
    const { settleMs, checkpointsMs } = policy.gate
    const finest = Math.min(tickMsMax, settleMs / 2, (checkpointsMs[0] ?? tickMsMax) / 4)
    const tickMs = Math.max(tickMsMin, Math.floor(finest))
    this.#calendar = new Calendar(tickMs, (due, nowMs) => this.#tick(due, nowMs))
    this.#scene = { network: this.network, options, tickMs, isDivided: rollout.strata.length > 0 }
  }

  /** The evidence as the larger side holds it. */
  get pool(): Pool {
    return this.#sides.main.pool
  }

  /** Plays the rollout to its end, and on until nothing moves; once per world. */
  run(): Story {
    const play = this.play()
    for (;;) {
      const next = play.next()
      if (next.done === true) return next.value
    }
  }

  /**
   * The same, but stops after each hour of the world and tells the time since the release, in ms.
   */
  *play(): Generator<number, Story> {
    const limitMs = simEpochMs + (this.#options.limitMs ?? limitMsDefault)
    const calendar = this.#calendar
    const { main } = this.#sides
    this.#wakeAll()
    let hourMs = simEpochMs
    while (main.ending === null && calendar.step(limitMs)) {
      if (calendar.nowMs < hourMs + HOUR) continue
      hourMs = calendar.nowMs
      yield hourMs - simEpochMs
    }
    const ending = main.ending ?? 'unfinished'
    const endedMs = calendar.nowMs
    const { exposed, failed } = this.headcount()
    const restMs = endedMs + restTimeMs(this.#rollout, ending, calendar.tickMs)
    while (calendar.step(restMs));
    return {
      seed: this.#options.seed,
      nodes: this.#fleet.size,
      ending,
      stage: main.view?.stage ?? 0,
      stages: this.#rollout.bands.list.length,
      exposed,
      failed,
      endedMs: endedMs - simEpochMs,
      restedMs: restMs - simEpochMs,
      upgraded: this.headcount().upgraded,
      shadows: this.pool.shadows(this.#hex),
      moments: this.#moments,
      curve: this.#curve.points
    }
  }

  headcount(): Headcount {
    return this.#fleet.headcount()
  }

  /** One tick: hear, look, and let everybody act whose time has come. */
  #tick(due: Due, nowMs: number): void {
    const { tickMs } = this.#calendar
    const { all } = this.#sides
    this.#sides.heal(nowMs)
    for (const side of all) {
      const isNews = side.hear(nowMs)
      side.shared.look()
      this.#look(side, nowMs, isNews)
    }
    if ((nowMs - simEpochMs) % HOUR < tickMs) this.#hour(nowMs)
    const isLooked = (index: number) => this.#sides.of(index).view?.phase === 'shadow'
    for (const index of [...due.shadows.filter(isLooked), ...due.turns]) this.#turn(index, nowMs)
    for (const agent of due.agents) if (agent.nextMs === nowMs) this.#step(agent, nowMs)
    this.#curve.note(nowMs - simEpochMs, this.headcount())
    if (all.some(({ outbox }) => outbox.length > 0)) this.#calendar.at(nowMs + tickMs)
  }

  /** An hour has begun: those who were drawn for its census wake. */
  #hour(nowMs: number): void {
    if (this.#isWhole) return
    for (const side of this.#sides.all) {
      const drawn = side.attention.hour(censusInterval(nowMs))
      if (side === this.#sides.main) for (const index of drawn) this.#turn(index, nowMs)
    }
    this.#calendar.at(nowMs - ((nowMs - simEpochMs) % HOUR) + HOUR)
  }

  /** The watcher looks whenever something was heard or its own time has come. */
  #look(side: Side, nowMs: number, isNews: boolean): void {
    const { watcher } = side
    if (!isNews && watcher.nextMs > nowMs) return
    const before = side.view
    const hasChanged = side.note(this.#decide(watcher, side, nowMs))
    const { view } = side
    if (view === null) return
    const isMain = side === this.#sides.main
    if (isMain && (view.phase !== before?.phase || view.stage !== before.stage)) {
      this.#moments.push(momentOf(nowMs - simEpochMs, view, this.headcount()))
    }
    if (this.#isWhole) {
      if (hasChanged || (isNews && this.#rollout.bands.small)) this.#askAll(nowMs)
      return
    }
    if (!hasChanged) return
    this.#setTurns(side, nowMs)
    for (const agent of side.followers) this.#step(agent, nowMs)
    if (side.ending !== null && side.ending !== 'stalled') this.#end(side, nowMs)
  }

  #askAll(nowMs: number): void {
    for (let i = 0; i < this.#fleet.size; i++) this.#turn(i, nowMs)
  }

  /** A stage has opened, or starts anew: everybody it is about has a moment of its own. */
  #setTurns(side: Side, nowMs: number): void {
    for (const { index, atMs } of side.shadowTurns()) {
      if (this.#sides.of(index) !== side) continue
      if (atMs <= nowMs) this.#turn(index, nowMs)
      else this.#calendar.at(atMs).shadows.push(index)
    }
    const run = side.opened()
    if (run === null) return
    const { attention } = side
    for (const index of attention.open(run.stage)) {
      if (this.#sides.of(index) !== side) continue
      // while one goes alone, each of the stage is asked whether it is the one
      const atMs = run.solo ? nowMs : attention.turnMs(index, run.stage, run.startMs)
      this.#calendar.at(Math.max(atMs, nowMs + 1)).turns.push(index)
    }
  }

  /** The rollout is over: the last ones follow, or those on the release take back. */
  #end(side: Side, nowMs: number): void {
    const isHalt = side.ending === 'halted'
    const list = isHalt ? this.#fleet.upgraded() : side.attention.rest()
    const { id, policy } = this.#rollout
    for (const index of list) {
      if (this.#sides.of(index) !== side) continue
      // who takes back has a moment of its own, and nothing to do before it
      const spreadMs = isHalt ? policy.halt.undoSpreadMs : 0
      const atMs = nowMs + undoMs(id, this.#fleet.key(index), spreadMs)
      this.#calendar.at(Math.max(atMs, nowMs + 1)).turns.push(index)
    }
  }

  /** Wakes one node, which is made if nothing ever happened on it. */
  #turn(index: number, nowMs: number): void {
    const { agent, isNew } = this.#fleet.agent(index)
    if (isNew) this.#tell(agent, nowMs)
    this.#step(agent, nowMs)
  }

  /** What a machine has gone through before anybody looked at it. */
  #tell(agent: Agent, nowMs: number): void {
    const side = this.#sides.of(agent.index)
    const { run } = side
    if (run === undefined || this.#isWhole) return
    agent.sleeps = true
    if (!side.attention.isCounted(agent.index) && awayFor(this.#options, agent) === 0) {
      agent.memory = countedOut(agent.memory, this.#rollout, nowMs)
    }
    const grid = (atMs: number): number => this.#calendar.tickAt(atMs)
    assumeBytes(agent, { rollout: this.#rollout, fate: this.#fate, run, grid, nowMs })
  }

  #step(agent: Agent, nowMs: number): void {
    const backMs = offUntilMs(this.#options, agent.index, nowMs)
    if (backMs > nowMs) {
      agent.nextMs = this.#calendar.tickAt(backMs)
      this.#calendar.at(backMs).agents.push(agent)
      return
    }
    const side = this.#sides.of(agent.index)
    if (!this.#isWhole && side.ending === null && side.attention.isQuiet(agent)) {
      this.#fleet.watch(agent, () => agent.facts(nowMs, this.#fate))
      side.followers.delete(agent)
      agent.follows = false
      agent.sleeps = true
      this.#next(agent, agent.handsMs, nowMs)
    } else {
      const { say } = this.#decide(agent, side, nowMs)
      for (const draft of say) this.#say(agent, draft, nowMs)
    }
    const isDone = agent.nextMs === Infinity && !agent.follows
    if (!isDone || this.#isWhole || !equal(agent.running, this.network.release)) return
    if (agent.memory.runs[this.#hex]?.mine.every(({ over, reserve }) => over && reserve !== true)) {
      this.#fleet.putAway(agent)
    }
  }

  #decide(agent: Agent, side: Side, nowMs: number): Decision {
    if (agent.sleeps) agent.memory = caughtUp(agent, side.watcher, this.#hex)
    const input = inputOf(this.#scene, agent, side, nowMs)
    const decision = this.#fleet.watch(agent, () => {
      const known = { ...input, node: agent.facts(nowMs, this.#fate) }
      const made = decide(known)
      agent.follow(made, known, this.#fate)
      return made
    })
    const isWatcher = agent === side.watcher
    // who has taken back after a halt has nothing behind it but its vote
    const { act } = decision
    const isBack = side.ending === 'halted' && act.tag === 'undo' && act.atMs <= nowMs
    const isDone = isBack && !this.#isWhole && !side.attention.isVoter(agent.index)
    agent.follows = isWatcher || (!isDone && this.#follows(agent, side, nowMs))
    agent.sleeps = !agent.follows
    if (!isWatcher && agent.follows) side.followers.add(agent)
    else side.followers.delete(agent)
    const { run, attention } = side
    const isAsleep = agent.sleeps && run !== undefined
    const atMs = isAsleep ? attention.sleepsUntilMs(agent, run) : agent.dueMs
    this.#next(agent, isBack && !this.#isWhole ? Infinity : atMs, nowMs)
    return decision
  }

  #next(agent: Agent, atMs: number, nowMs: number): void {
    agent.nextMs = this.#calendar.tickAt(Math.max(atMs, nowMs + 1))
    if (agent.nextMs < Infinity) this.#calendar.at(agent.nextMs).agents.push(agent)
  }

  /** Everybody does, once the rollout has ended: the last ones follow, or take back. */
  #follows(agent: Agent, side: Side, nowMs: number): boolean {
    const { run } = side
    if (this.#isWhole || run === undefined || side.ending !== null) return true
    return side.attention.isAwake(agent, run, nowMs)
  }

  #say(agent: Agent, said: EvidenceDraft, nowMs: number): void {
    const draft = this.#liars.twist(agent.index, said)
    if (draft === null) return
    const tsS = Math.floor(nowMs / 1_000)
    const bare = encodeEvidence(this.network.id, agent.key, tsS, draft)
    const evidence = sealEvidence(bare, unsigned)
    this.#options.onSaid?.(evidence)
    this.#sides.say(agent.index, evidence, nowMs)
  }

  #wakeAll(): void {
    const { agents, turns } = this.#calendar.at(simEpochMs)
    for (const { watcher } of this.#sides.all) {
      watcher.nextMs = simEpochMs
      agents.push(watcher)
    }
    if (this.#isWhole) for (let i = 0; i < this.#fleet.size; i++) turns.push(i)
    else turns.push(...this.#sides.main.attention.voters)
  }
}
