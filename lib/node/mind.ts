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

/** Events come in bursts; one look a moment later sees all of them. */
const lookAfterMs = 20
/** A node looks again at least so often, whatever it waits for. */
const lookAtLeastMs = 60_000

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
  /** Writes down what the evidence must not forget. */
  readonly keep: () => Promise<unknown>
}

/**
 * What this node should do in the fleet: asked after every event and at the latest each minute. The
 * answer is remembered durably, then said, and only then acted on.
 */
export class Mind {
  readonly #given: MindParts
  readonly #firstInstall = new FirstInstallCheck()
  readonly #participant: Participant
  readonly #room: Room
  #memory: RolloutMemory
  #decision: Decision | null = null
  #isOpen = false
  #cancelTimer: () => void = () => undefined
  #cancelLook: (() => void) | null = null

  constructor(given: MindParts) {
    this.#given = given
    const { hands, parts } = given
    this.#participant = new Participant({
      ...parts,
      nodeKey: given.options.pair.key,
      persist: (memory, nowMs) => this.#persist(memory, nowMs)
    })
    this.#room = new Room({ hands, roomText: parts.roomText ?? nothing })
    this.#memory = rolloutNote.read(given.parts.machine.notes)
  }

  get decision(): Decision | null {
    return this.#decision
  }

  /** What the disk lacks, by the name of the release. */
  get lacks(): ReadonlyMap<string, string> {
    return this.#room.lacks
  }

  /** The fleet has halted the release, or a quorum aborted it, as far as was decided here. */
  isHalted(release: Bytes): boolean {
    const name = toName(release)
    return this.#decision?.halted.some((id) => toName(id) === name) ?? false
  }

  /** What the operator wants that stands against a release now, or null. */
  wishAgainst(release: Bytes): Condition | null {
    return wishAgainst(this.#input(), release)
  }

  /** Whether what runs may still be started anew, as a control: asked just before. */
  judgeRestart(): Guarded {
    const why = restartAgainst(this.#input())
    return why === null ? { tag: 'confirmed' } : { tag: 'withhold', why, code: 'HELD' }
  }

  /** Whether a release may leave this node serving nobody for longer than it says. */
  mayPause(release: Bytes): boolean {
    return mayPause(this.#input(), release)
  }

  /** The network is there: from now on its events are looked at. */
  open(): void {
    this.#participant.republish()
    this.#isOpen = true
  }

  close(): void {
    this.#cancelTimer()
    this.#cancelLook?.()
  }

  /** A feed brought the statement of this id. */
  heardFrom(feed: Bytes, id: Bytes): void {
    this.#firstInstall.fromFeed(feed, id)
  }

  /** Signs the vote of this node's slot and spreads it; false if exactly that stands already. */
  async vote(ballot: Ballot): Promise<boolean> {
    const { queue, nowMs } = this.#given
    // A refused vote is the caller's error. Thrown inside the queue, it would stop the daemon.
    const [result] = await queue.add(() =>
      Promise.allSettled([this.#participant.vote(ballot, nowMs())])
    )
    if (result.status === 'rejected') throw result.reason
    if (result.value) this.lookSoon()
    return result.value
  }

  lookSoon(): void {
    const { ports, queue } = this.#given
    if (!this.#isOpen || this.#cancelLook !== null) return
    this.#cancelLook = ports.clock.after(lookAfterMs, () => {
      this.#cancelLook = null
      queue.push(async () => await this.#look())
    })
  }

  /** What was said or heard a moment ago is decided upon now, for somebody who waits for it. */
  async fresh(): Promise<void> {
    await this.#given.queue.add(async () => {
      if (this.#cancelLook === null) return
      this.#cancelLook()
      this.#cancelLook = null
      await this.#look()
    })
  }

  async #look(): Promise<void> {
    const { ports, parts, options, hands, teller, outlook, nowMs: now } = this.#given
    const { believed } = parts.authority
    const steadyMs = ports.clock.steadyMs()
    const nowMs = now()
    const leftMs = this.#settleMs(steadyMs)
    const { pointer } = hands.state
    const runs = { running: pointer?.release ?? null, previous: pointer?.prev?.release ?? null }
    outlook.look(believed, nowMs, runs)
    await this.#given.operator.look(nowMs)
    await this.#given.eras.look()
    await this.#room.look(steadyMs)
    await this.#given.keep()
    const input = inputOf(parts, options, this.#holdings(leftMs === 0), { nowMs, steadyMs })
    const { decision, published } = this.#participant.step(input)
    const hasPublished = (await published) > 0
    for (const { event, facts } of changesOf(this.#decision, decision)) teller.tell(event, facts)
    this.#decision = decision
    const orders = ordersOf(decision, hands.state, believed)
    for (const event of orders) await hands.step(event)
    if (hasPublished) this.lookSoon()
    this.#armTimer(nowMs, leftMs)
  }

  #input(): DecideInput {
    const { ports, parts, options, nowMs } = this.#given
    const at = { nowMs: nowMs(), steadyMs: ports.clock.steadyMs() }
    return inputOf(parts, options, this.#holdings(true), at)
  }

  async #persist(memory: RolloutMemory, nowMs: number): Promise<void> {
    if (memory === this.#memory) return
    const { parts } = this.#given
    await parts.machine.note(rolloutNote.key, rolloutNote.encode(memory))
    const isEnrolled = enrolments(memory) > enrolments(this.#memory)
    this.#memory = memory
    if (isEnrolled) await parts.readings?.cut(nowMs)
  }

  #holdings(trustSettled: boolean): Holdings {
    const { parts, hands, operator, eras } = this.#given
    return {
      believed: parts.authority.believed,
      state: hands.state,
      memory: this.#memory,
      remembered: hands.remembered,
      trustSettled,
      words: operator.words,
      unfit: [...operator.unfit, ...eras.unfit],
      eras: eras.facts
    }
  }

  /** Time until the newest trust may be built upon; 0 now, null not in sight. */
  #settleMs(steadyMs: number): number | null {
    const { parts, hands } = this.#given
    const { believed } = parts.authority
    const observed = { peers: parts.wire.peers(), isInstalled: hands.state.pointer !== null }
    return this.#firstInstall.leftMs(believed, observed, steadyMs)
  }

  #armTimer(nowMs: number, settleMs: number | null): void {
    const { ports, queue, hands } = this.#given
    this.#cancelTimer()
    const due = dueMs(hands.state, nowMs)
    const until = this.#decision?.untilMs ?? null
    // 0 is settled already, and no reason to look again.
    const settled = settleMs === null || settleMs === 0 ? null : nowMs + settleMs
    const times = [due, until, settled, this.#given.operator.holdEndMs]
    const nextMs = Math.min(nowMs + lookAtLeastMs, ...times.filter((ms) => ms !== null))
    this.#cancelTimer = ports.clock.after(Math.max(1, nextMs - nowMs), () => {
      queue.push(async () => await this.#wake())
    })
  }

  async #wake(): Promise<void> {
    const { hands, nowMs } = this.#given
    for (let due = dueMs(hands.state, nowMs()); due !== null && due <= nowMs();) {
      await hands.step({ tag: 'tick' })
      const next = dueMs(hands.state, nowMs())
      if (next === due) break
      due = next
    }
    if (this.#isOpen) await this.#look()
    else this.#armTimer(nowMs(), null)
  }
}

async function nothing(): Promise<string> {
  return await Promise.resolve('')
}
