import type { Bytes } from '../base/bytes.ts'
import { dueMs } from '../cutover/edges/tick.ts'
import { FirstInstallCheck } from '../replica/first-install.ts'
import { Participant } from '../replica/participant.ts'
import type { Ballot } from '../rollout/assent/ballot.ts'
import type { Condition, Decision } from '../rollout/decide/decision.ts'
import type { DecideInput } from '../rollout/decide/input.ts'
import type { RolloutMemory } from '../rollout/decide/memory.ts'
import { mayPause, wishAgainst } from '../rollout/decide/operator.ts'
import { restartAgainst } from '../rollout/stages/restart.ts'
import { toName } from '../trust/names.ts'
import { changesOf } from './changes.ts'
import type { Eras } from './eras/eras.ts'
import type { Guarded } from './guards.ts'
import type { Hands } from './hands.ts'
import { inputOf, type Holdings } from './input.ts'
import { ordersOf } from './orders.ts'
import type { Outlook } from './outlook.ts'
import type { NodeOptions, NodeParts, NodePorts } from './ports.ts'
import type { Queue } from './queue.ts'
import { enrolments } from './readings.ts'
import { Room } from './room.ts'
import type { Teller } from './teller.ts'
import type { Operator } from './operator/operator.ts'
import { rolloutNote } from './notes.ts'

/** Delay that coalesces a burst of events into one reconcile. */
const debounceMs = 20
/** Longest time between reconciles. */
const maxIntervalMs = 60_000

export interface MindParts {
  readonly ports: NodePorts
  readonly parts: NodeParts
  readonly options: NodeOptions
  readonly queue: Queue
  readonly hands: Hands
  readonly teller: Teller
  readonly outlook: Outlook
  readonly operator: Operator
  readonly eras: Eras
  readonly nowMs: () => number
  /** Saves the evidence that must survive a restart. */
  readonly keep: () => Promise<unknown>
}

/**
 * Decides this node's part in the rollout, after every event and at least once a minute. Each
 * decision is persisted, its evidence is published, and only then is it executed.
 */
export class Mind {
  readonly #deps: MindParts
  readonly #firstInstall = new FirstInstallCheck()
  readonly #participant: Participant
  readonly #diskSpace: Room
  #memory: RolloutMemory
  #decision: Decision | null = null
  #isOpen = false
  #cancelTimer: () => void = () => undefined
  #cancelReconcile: (() => void) | null = null

  constructor(deps: MindParts) {
    this.#deps = deps
    const { hands: executor, parts } = deps
    this.#participant = new Participant({
      ...parts,
      nodeKey: deps.options.pair.key,
      persist: (memory, nowMs) => this.#persist(memory, nowMs)
    })
    this.#diskSpace = new Room({ hands: executor, roomText: parts.roomText ?? noShortfall })
    this.#memory = rolloutNote.read(deps.parts.machine.notes)
  }

  get decision(): Decision | null {
    return this.#decision
  }

  /** Descriptions of disk space shortfalls, by release id. */
  get lacks(): ReadonlyMap<string, string> {
    return this.#diskSpace.lacks
  }

  /** Whether the latest decision found the release halted or aborted. */
  isHalted(release: Bytes): boolean {
    const name = toName(release)
    return this.#decision?.halted.some((id) => toName(id) === name) ?? false
  }

  /** The operator policy condition that blocks a release, or null. */
  wishAgainst(release: Bytes): Condition | null {
    return wishAgainst(this.#input(), release)
  }

  /** The final check before a control restart. */
  judgeRestart(): Guarded {
    const why = restartAgainst(this.#input())
    return why === null ? { tag: 'confirmed' } : { tag: 'withhold', why, code: 'HELD' }
  }

  /** Whether downtime may exceed the release's limit. */
  mayPause(release: Bytes): boolean {
    return mayPause(this.#input(), release)
  }

  /** Enables reconciling. Call it once the network is open. */
  open(): void {
    this.#participant.republish()
    this.#isOpen = true
  }

  close(): void {
    this.#cancelTimer()
    this.#cancelReconcile?.()
  }

  /** Records that `feed` delivered the statement `id`. */
  heardFrom(feed: Bytes, id: Bytes): void {
    this.#firstInstall.fromFeed(feed, id)
  }

  /** Signs and publishes this node's vote; false if it repeats the current one. */
  async vote(ballot: Ballot): Promise<boolean> {
    const { queue, nowMs } = this.#deps
    // A refused vote is the caller's error. Thrown inside the queue, it would stop the daemon.
    const [result] = await queue.add(() =>
      Promise.allSettled([this.#participant.vote(ballot, nowMs())])
    )
    if (result.status === 'rejected') throw result.reason
    if (result.value) this.lookSoon()
    return result.value
  }

  lookSoon(): void {
    const { ports, queue } = this.#deps
    if (!this.#isOpen || this.#cancelReconcile !== null) return
    this.#cancelReconcile = ports.clock.after(debounceMs, () => {
      this.#cancelReconcile = null
      queue.push(async () => await this.#reconcile())
    })
  }

  /** Runs a scheduled reconcile immediately, so that the caller sees an up-to-date decision. */
  async fresh(): Promise<void> {
    await this.#deps.queue.add(async () => {
      if (this.#cancelReconcile === null) return
      this.#cancelReconcile()
      this.#cancelReconcile = null
      await this.#reconcile()
    })
  }

  async #reconcile(): Promise<void> {
    const { ports, parts, options, hands: executor, teller: events, outlook: alarms, nowMs: now } = this.#deps
    const { believed } = parts.authority
    const steadyMs = ports.clock.steadyMs()
    const nowMs = now()
    const leftMs = this.#settleMs(steadyMs)
    const { pointer } = executor.state
    const installed = { running: pointer?.release ?? null, previous: pointer?.prev?.release ?? null }
    alarms.look(believed, nowMs, installed)
    await this.#deps.operator.look(nowMs)
    await this.#deps.eras.look()
    await this.#diskSpace.look(steadyMs)
    await this.#deps.keep()
    const input = inputOf(parts, options, this.#decisionState(leftMs === 0), { nowMs, steadyMs })
    const { decision, published } = this.#participant.step(input)
    const hasPublished = (await published) > 0
    for (const { event, facts } of changesOf(this.#decision, decision)) events.tell(event, facts)
    this.#decision = decision
    const pending = ordersOf(decision, executor.state, believed)
    for (const event of pending) await executor.step(event)
    if (hasPublished) this.lookSoon()
    this.#armTimer(nowMs, leftMs)
  }

  #input(): DecideInput {
    const { ports, parts, options, nowMs } = this.#deps
    const time = { nowMs: nowMs(), steadyMs: ports.clock.steadyMs() }
    return inputOf(parts, options, this.#decisionState(true), time)
  }

  async #persist(memory: RolloutMemory, nowMs: number): Promise<void> {
    if (memory === this.#memory) return
    const { parts } = this.#deps
    await parts.machine.note(rolloutNote.key, rolloutNote.encode(memory))
    const isEnrolled = enrolments(memory) > enrolments(this.#memory)
    this.#memory = memory
    if (isEnrolled) await parts.readings?.cut(nowMs)
  }

  #decisionState(trustSettled: boolean): Holdings {
    const { parts, hands: executor, operator, eras } = this.#deps
    return {
      believed: parts.authority.believed,
      state: executor.state,
      memory: this.#memory,
      remembered: executor.remembered,
      trustSettled,
      words: operator.words,
      unfit: [...operator.unfit, ...eras.unfit],
      eras: eras.facts
    }
  }

  /** Time until the newest trust may be relied on: 0 if now, null if waiting is not enough. */
  #settleMs(steadyMs: number): number | null {
    const { parts, hands: executor } = this.#deps
    const { believed } = parts.authority
    const observed = { peers: parts.wire.peers(), isInstalled: executor.state.pointer !== null }
    return this.#firstInstall.leftMs(believed, observed, steadyMs)
  }

  #armTimer(nowMs: number, settleMs: number | null): void {
    const { ports, queue, hands: executor } = this.#deps
    this.#cancelTimer()
    const due = dueMs(executor.state, nowMs)
    const until = this.#decision?.untilMs ?? null
    // 0 means already settled, which needs no timer.
    const settled = settleMs === null || settleMs === 0 ? null : nowMs + settleMs
    const times = [due, until, settled, this.#deps.operator.holdEndMs]
    const nextMs = Math.min(nowMs + maxIntervalMs, ...times.filter((ms) => ms !== null))
    this.#cancelTimer = ports.clock.after(Math.max(1, nextMs - nowMs), () => {
      queue.push(async () => await this.#wake())
    })
  }

  async #wake(): Promise<void> {
    const { hands: executor, nowMs } = this.#deps
    for (let due = dueMs(executor.state, nowMs()); due !== null && due <= nowMs();) {
      await executor.step({ tag: 'tick' })
      const next = dueMs(executor.state, nowMs())
      if (next === due) break
      due = next
    }
    if (this.#isOpen) await this.#reconcile()
    else this.#armTimer(nowMs(), null)
  }
}

async function noShortfall(): Promise<string> {
  return await Promise.resolve('')
}
