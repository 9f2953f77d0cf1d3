import type { Code } from '../../base/codes.ts'
import type { Clock } from '../../base/ports.ts'
import { HOUR } from '../../base/units.ts'
import { isClockOff } from '../../rollout/decide/against.ts'
import type { EraFacts } from '../../rollout/decide/input.ts'
import { heardFrom, shareOf } from '../../rollout/eras/share.ts'
import { unheard } from '../../rollout/eras/signal.ts'
import { stepEras, type EraMemory, type EraState } from '../../rollout/eras/step.ts'
import { dateText, erasOf, type EraPlan } from '../../rollout/eras/table.ts'
import { backingOf, eraBitsOf } from '../../rollout/eras/word.ts'
import type { Guarded } from '../guards.ts'
import type { Hands } from '../hands.ts'
import type { NodeParts } from '../ports.ts'
import type { Queue } from '../queue.ts'
import type { Teller } from '../teller.ts'
import type { EraView } from '../views.ts'
import { erasNote } from '../notes.ts'
import type { Unfit } from '../operator/words.ts'

export interface ErasParts {
  readonly clock: Clock
  readonly parts: Pick<NodeParts, 'authority' | 'machine' | 'pool' | 'wire' | 'eras'>
  readonly queue: Queue
  readonly hands: Hands
  readonly teller: Teller
  readonly nowMs: () => number
  readonly changed: () => void
}

/** A counter may be there at any moment, and all nodes are to switch with it. */
const countEveryMs = 250
const lookAtLeastMs = HOUR

const ahead: ReadonlySet<string> = new Set(['announced', 'dated', 'signalling', 'locked-in'])

/**
 * Eras on one node: what has begun is written down before anybody is told, then apps hear of it,
 * and one that does not support it stops. Looked at when the daemon starts, at every event and at
 * the date itself.
 */
export class Eras {
  readonly #given: ErasParts
  #memory: EraMemory
  #states: readonly EraState[] = []
  /** By release; a tree never changes. */
  readonly #supports = new Map<string, readonly string[]>()
  /** As apps were told last; null: not by this process. */
  #list: readonly string[] | null = null
  #isStopped = false
  /** The hour in which what is missing was said last. */
  #warnedIn = 0
  #cancelTimer: () => void = () => undefined

  constructor(given: ErasParts) {
    this.#given = given
    this.#memory = erasNote.read(given.parts.machine.notes)
  }

  close(): void {
    this.#cancelTimer()
  }

  /** Alarms that stand now. */
  get codes(): readonly Code[] {
    return this.#isStopped ? ['ERA_UNSUPPORTED'] : []
  }

  /** Releases that an era in force forbids to run, with what they lack. */
  get unfit(): readonly Unfit[] {
    return [...this.#supports].flatMap(([release, eras]) => {
      const lacks = this.#active.filter((name) => !eras.includes(name))
      const text = `it does not support the era ${lacks.join(', ')}, which is in force`
      return lacks.length === 0 ? [] : [{ release, text }]
    })
  }

  /** What stands against a release here, or null. */
  against(release: string): Guarded | null {
    const lacks = this.unfit.find((one) => one.release === release)
    if (lacks === undefined) return null
    return { tag: 'withhold', why: lacks.text, code: 'ERA_UNSUPPORTED' }
  }

  /** What a decision needs to know. */
  get facts(): EraFacts {
    const running = this.#running
    const dates = this.#states
      .filter(({ phase, plan }) => phase !== 'active' && this.#isSupported(plan.name, running))
      .flatMap(({ plan }) => (plan.date?.source === 'time' ? [plan.date.atMs] : []))
      .filter((ms) => ms > this.#given.nowMs())
    return {
      bits: this.#bits(),
      ahead: this.#states.some(({ phase }) => ahead.has(phase)),
      active: this.#active,
      nextMs: dates.length === 0 ? null : Math.min(...dates)
    }
  }

  /** For `status`: every era that has begun or may begin. */
  get view(): readonly EraView[] {
    const { parts, nowMs } = this.#given
    const heard = heardFrom(parts.pool, nowMs())
    const running = this.#running
    return this.#states.map(({ plan, phase, begunMs, waitsForClock }) => {
      const share = shareOf(heard.now, plan.bit, heard.nodes)
      return {
        name: plan.name,
        phase,
        date: plan.date,
        begunMs,
        waitsForClock,
        supported: running === null ? null : this.#isSupported(plan.name, running),
        sharePpm: share.ppm,
        voices: share.voices,
        needPpm: plan.thresholdPpm
      }
    })
  }

  /** Within the queue only. Durable first, then the apps, then the one that must stop. */
  async look(): Promise<void> {
    const { clock, parts, queue, nowMs, changed } = this.#given
    const { believed } = parts.authority
    const before = this.#states
    const plans = believed.trust === null ? null : erasOf(believed)
    const step = stepEras({
      plans,
      memory: this.#memory,
      nowMs: nowMs(),
      isClockOff: isClockOff(parts.wire.clockSkewMs()),
      counters: this.#isCounted(plans) ? ((await parts.eras?.counters()) ?? {}) : {},
      backing: (plan) => (parts.wire.settled(0) ? backingOf(parts.pool, plan, nowMs()) : unheard)
    })
    if (step.memory !== this.#memory) {
      await parts.machine.note(erasNote.key, erasNote.encode(step.memory))
      this.#memory = step.memory
    }
    this.#states = step.eras
    await this.#learn()
    await this.#tellApps()
    this.#tellChanges(before)
    await this.#park()
    this.#cancelTimer()
    const waitMs = Math.min(lookAtLeastMs, Math.max(1, (step.untilMs ?? Infinity) - nowMs()))
    if (step.untilMs === null && !step.countsOn) return
    this.#cancelTimer = clock.after(step.countsOn ? countEveryMs : waitMs, () => {
      queue.push(async () => {
        const last = this.#states
        await this.look()
        if (phasesOf(last) !== phasesOf(this.#states)) changed()
      })
    })
  }

  /** An era waits for a counter: only then the app is asked for it. */
  #isCounted(plans: readonly EraPlan[] | null): boolean {
    const { eras } = this.#memory
    const begun = eras.filter(({ begunMs }) => begunMs !== null).map(({ plan }) => plan.name)
    return [...(plans ?? []), ...eras.map(({ plan }) => plan)].some(
      ({ date, name }) => date?.source === 'counter' && !begun.includes(name)
    )
  }

  get #running(): string | null {
    return this.#given.hands.state.pointer?.release ?? null
  }

  get #active(): readonly string[] {
    return this.#states.filter(({ phase }) => phase === 'active').map(({ plan }) => plan.name)
  }

  /** Null: nobody knows what that release supports. */
  #isSupported(era: string, release: string | null): boolean | null {
    const eras = release === null ? undefined : this.#supports.get(release)
    return eras === undefined ? null : eras.includes(era)
  }

  /** Reads what the releases of this machine support, each once. */
  async #learn(): Promise<void> {
    const { hands, parts } = this.#given
    const { pointer, op } = hands.state
    if (this.#states.length === 0) return
    for (const release of [pointer?.release, pointer?.prev?.release, op?.release]) {
      if (release === undefined || this.#supports.has(release)) continue
      const eras = (await parts.eras?.supportedBy(release)) ?? null
      if (eras !== null) this.#supports.set(release, eras)
    }
  }

  #bits(): number {
    const running = this.#running
    const supports = (era: string): boolean => this.#isSupported(era, running) === true
    return eraBitsOf(this.#states, this.#memory, { nowMs: this.#given.nowMs(), supports })
  }

  async #tellApps(): Promise<void> {
    const list = this.#states.flatMap(lineOf)
    if (this.#states.length === 0 || list.join() === this.#list?.join()) return
    const before = this.#list ?? []
    const gone = before
      .map((line) => line.split(' ')[1] ?? '')
      .filter((name) => !list.some((line) => line.split(' ')[1] === name))
    const news = list.filter((line) => !before.includes(line))
    this.#list = list
    await this.#given.parts.eras?.tell(list, [...gone.map((name) => `off ${name}`), ...news])
  }

  #tellChanges(before: readonly EraState[]): void {
    const { teller, nowMs } = this.#given
    for (const { plan, phase } of this.#states) {
      const was = before.find((one) => one.plan.name === plan.name)?.phase
      if (was === phase) continue
      const at = plan.date === null ? '' : dateText(plan.date)
      teller.tell('era', { era: plan.name, phase, at })
    }
    const hour = Math.floor(nowMs() / HOUR)
    const running = this.#running
    const missing = this.#states.filter(
      ({ plan, phase }) => ahead.has(phase) && this.#isSupported(plan.name, running) === false
    )
    const isNews = phasesOf(before) !== phasesOf(this.#states)
    if (missing.length === 0 || (hour === this.#warnedIn && !isNews)) return
    this.#warnedIn = hour
    for (const { plan } of missing) {
      const at = plan.date === null ? 'no date yet' : dateText(plan.date)
      const what = `the release that runs does not support the era "${plan.name}" (${at})`
      const text = `${what}: its app stops when that begins`
      teller.tell('era-unsupported', { era: plan.name, release: running, text })
    }
  }

  /** What may not run stops, and starts again with a release that may. */
  async #park(): Promise<void> {
    const { hands, teller } = this.#given
    const { pointer, op, parked, slots, live } = hands.state
    const known = [pointer?.release, pointer?.prev?.release, op?.release]
    const unfit = this.unfit.filter(({ release }) => known.includes(release))
    const releases = unfit.map(({ release }) => release)
    const mine = unfit.find(({ release }) => release === pointer?.release)
    if (mine !== undefined && !this.#isStopped) {
      teller.tell('alarm', { code: 'ERA_UNSUPPORTED', text: `the app stops: ${mine.text}` })
    } else if (mine === undefined && this.#isStopped) {
      teller.tell('over', { code: 'ERA_UNSUPPORTED' })
    }
    this.#isStopped = mine !== undefined
    const status = slots[live]?.status
    const isUp = status !== undefined && status !== 'down' && status !== 'ending'
    const isSame = releases.join() === parked.join()
    if (isSame && !(mine !== undefined && isUp)) return
    // A hand-over comes to its end first; its last step is looked at again.
    if (op !== null && ['cutover', 'back', 'committed'].includes(op.state)) return
    await hands.step({ tag: 'park', releases })
  }
}

function phasesOf(states: readonly EraState[]): string {
  return states.map(({ plan, phase }) => `${plan.name} ${plan.seq} ${phase}`).join()
}

/** One line of the list that apps read; eras that nobody waits for are not on it. */
function lineOf({ plan, phase }: EraState): readonly string[] {
  if (phase === 'active') return [`active ${plan.name}`]
  if (!ahead.has(phase)) return []
  const isFixed = phase === 'dated' || phase === 'locked-in'
  const date = isFixed && plan.date !== null ? ` ${dateText(plan.date)}` : ''
  return [`${date === '' ? 'announced' : 'dated'} ${plan.name}${date}`]
}
