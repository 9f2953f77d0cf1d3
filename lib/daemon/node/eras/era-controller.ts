/**
 * Runs eras on a node. An era is a change of the app's protocol that all nodes activate at an agreed time or
 * counter value, like a hard fork. Each release lists the eras that it supports.
 */

import type { Code } from '../../../core/base/error-codes.ts'
import { HOUR } from '../../../core/base/units.ts'
import { isClockOff } from '../../../core/rollout/approval/authority-checks.ts'
import type { EraFacts } from '../../../core/rollout/state/input.ts'
import {
  collectEraReports,
  eraBacking,
  eraBitsOf,
  eraShare
} from '../../../core/rollout/eras/fleet-support.ts'
import { noBacking } from '../../../core/rollout/eras/lock-in.ts'
import { stepEras, type EraState } from '../../../core/rollout/eras/state-machine.ts'
import { dateText, eraPlans, type EraPlan } from '../../../core/rollout/eras/plans.ts'
import type { GuardResult } from '../release-guards.ts'
import type { CutoverExecutor } from '../cutover-executor.ts'
import type { NodeDeps, NodePorts } from '../dependencies.ts'
import type { FailStopQueue } from '../fail-stop-queue.ts'
import type { EventPublisher } from '../event-publisher.ts'
import type { EraView } from '../views/views.ts'
import { erasNote } from '../journal-notes.ts'
import type { IneligibleRelease } from '../operator/overrides.ts'
import type { EraMemory } from '../../../core/rollout/eras/memory.ts'
import { isUp } from '../../../core/cutover/step-builder.ts'

export interface EraControllerDeps {
  readonly ports: NodePorts
  readonly services: Pick<NodeDeps, 'authority' | 'deployer' | 'pool' | 'gossip' | 'eras'>
  readonly queue: FailStopQueue
  readonly executor: CutoverExecutor
  readonly events: EventPublisher
  readonly nowMs: () => number
  readonly onChange: () => void
}

/** Counters are polled often so that all nodes switch at nearly the same value. */
const counterPollMs = 250
const maxIntervalMs = HOUR

const upcomingPhases: ReadonlySet<string> = new Set([
  'announced',
  'dated',
  'signalling',
  'locked-in'
])

/**
 * Manages eras on a node: persists each activation, notifies the app, and stops an app that does
 * not support it. Runs at startup, after every event, and at each era's date.
 */
export class EraController {
  readonly #deps: EraControllerDeps
  #memory: EraMemory
  #states: readonly EraState[] = []
  /** Supported eras by release. Safe to cache because trees are immutable. */
  readonly #supports = new Map<string, readonly string[]>()
  /** The list last sent to the app; null before the first. */
  #list: readonly string[] | null = null
  #isStopped = false
  /** The hour of the last unsupported-era warning. */
  #lastWarningHour = 0
  #cancelTimer: () => void = () => undefined

  constructor(deps: EraControllerDeps) {
    this.#deps = deps
    this.#memory = erasNote.read(deps.services.deployer.notes)
  }

  close(): void {
    this.#cancelTimer()
  }

  /** Active alarm codes. */
  get codes(): readonly Code[] {
    return this.#isStopped ? ['ERA_UNSUPPORTED'] : []
  }

  /** Releases that do not support an active era, with an explanation. */
  get unfit(): readonly IneligibleRelease[] {
    return [...this.#supports].flatMap(([release, eras]) => {
      const missing = this.#active.filter((name) => !eras.includes(name))
      const text = `it does not support the era ${missing.join(', ')}, which is in force`
      return missing.length === 0 ? [] : [{ release, text }]
    })
  }

  /** The guard result that blocks a release, or null if no era does. */
  checkRelease(release: string): GuardResult | null {
    const unsupported = this.unfit.find((entry) => entry.release === release)
    if (unsupported === undefined) return null
    return { tag: 'withhold', why: unsupported.text, code: 'ERA_UNSUPPORTED' }
  }

  /** Era inputs for the rollout decision. */
  get facts(): EraFacts {
    const running = this.#running
    const dates = this.#states
      .filter(({ phase, plan }) => phase !== 'active' && this.#isSupported(plan.name, running))
      .flatMap(({ plan }) => (plan.date?.source === 'time' ? [plan.date.atMs] : []))
      .filter((ms) => ms > this.#deps.nowMs())
    return {
      bits: this.#bits(),
      ahead: this.#states.some(({ phase }) => upcomingPhases.has(phase)),
      active: this.#active,
      nextMs: dates.length === 0 ? null : Math.min(...dates)
    }
  }

  /** Active and upcoming eras, for `status`. */
  get view(): readonly EraView[] {
    const { services, nowMs } = this.#deps
    const signals = collectEraReports(services.pool, nowMs())
    const running = this.#running
    return this.#states.map(({ plan, phase, begunMs, waitsForClock }) => {
      const share = eraShare(signals.now, plan.bit, signals.nodes)
      return {
        name: plan.name,
        phase,
        date: plan.date,
        begunMs,
        waitsForClock,
        supported: running === null ? null : this.#isSupported(plan.name, running),
        sharePpm: share.ppm,
        voices: share.reporters,
        ...(share.reporters > 0 && { asOfMs: signals.asOfMs }),
        needPpm: plan.thresholdPpm
      }
    })
  }

  /** Persists changes, notifies the app, then stops it if necessary. Must run on the queue. */
  async reconcile(): Promise<void> {
    const { ports, services, queue, nowMs, onChange } = this.#deps
    const { trustState } = services.authority
    const before = this.#states
    const plans = trustState.trust === null ? null : eraPlans(trustState)
    const step = stepEras({
      plans,
      memory: this.#memory,
      nowMs: nowMs(),
      isClockOff: isClockOff(services.gossip.clockSkewMs()),
      counters: this.#needsCounters(plans) ? ((await services.eras?.counters()) ?? {}) : {},
      backing: (plan) =>
        services.gossip.settled(0) ? eraBacking(services.pool, plan, nowMs()) : noBacking
    })
    if (step.memory !== this.#memory) {
      await services.deployer.note(erasNote.key, erasNote.encode(step.memory))
      this.#memory = step.memory
    }
    this.#states = step.eras
    await this.#loadSupportedEras()
    await this.#notifyApps()
    this.#publishChanges(before)
    await this.#suspend()
    this.#cancelTimer()
    const waitMs = Math.min(maxIntervalMs, Math.max(1, (step.untilMs ?? Infinity) - nowMs()))
    if (step.untilMs === null && !step.countsOn) return
    this.#cancelTimer = ports.clock.after(step.countsOn ? counterPollMs : waitMs, () => {
      queue.push(async () => {
        const last = this.#states
        await this.reconcile()
        if (phaseKey(last) !== phaseKey(this.#states)) onChange()
      })
    })
  }

  /** Whether a pending era depends on a counter. The app is polled only then. */
  #needsCounters(plans: readonly EraPlan[] | null): boolean {
    const { eras } = this.#memory
    const begun = eras.filter(({ begunMs }) => begunMs !== null).map(({ plan }) => plan.name)
    return [...(plans ?? []), ...eras.map(({ plan }) => plan)].some(
      ({ date, name }) => date?.source === 'counter' && !begun.includes(name)
    )
  }

  get #running(): string | null {
    return this.#deps.executor.state.pointer?.release ?? null
  }

  get #active(): readonly string[] {
    return this.#states.filter(({ phase }) => phase === 'active').map(({ plan }) => plan.name)
  }

  /** Null if the release's supported eras are unknown. */
  #isSupported(era: string, release: string | null): boolean | null {
    const eras = release === null ? undefined : this.#supports.get(release)
    return eras === undefined ? null : eras.includes(era)
  }

  /** Loads the supported eras of the current, previous and incoming releases. */
  async #loadSupportedEras(): Promise<void> {
    const { executor, services } = this.#deps
    const { pointer, op } = executor.state
    if (this.#states.length === 0) return
    for (const release of [pointer?.release, pointer?.prev?.release, op?.release]) {
      if (release === undefined || this.#supports.has(release)) continue
      const eras = (await services.eras?.supportedBy(release)) ?? null
      if (eras !== null) this.#supports.set(release, eras)
    }
  }

  #bits(): number {
    const running = this.#running
    const supports = (era: string): boolean => this.#isSupported(era, running) === true
    return eraBitsOf(this.#states, this.#memory, { nowMs: this.#deps.nowMs(), supports })
  }

  async #notifyApps(): Promise<void> {
    const list = this.#states.flatMap(listLine)
    if (this.#states.length === 0 || list.join() === this.#list?.join()) return
    const before = this.#list ?? []
    const removed = before
      .map((line) => line.split(' ')[1] ?? '')
      .filter((name) => !list.some((line) => line.split(' ')[1] === name))
    const added = list.filter((line) => !before.includes(line))
    this.#list = list
    await this.#deps.services.eras?.notifyApp(list, [
      ...removed.map((name) => `off ${name}`),
      ...added
    ])
  }

  #publishChanges(before: readonly EraState[]): void {
    const { events, nowMs } = this.#deps
    for (const { plan, phase } of this.#states) {
      const previousPhase = before.find((entry) => entry.plan.name === plan.name)?.phase
      if (previousPhase === phase) continue
      const at = plan.date === null ? '' : dateText(plan.date)
      events.publish('era', { era: plan.name, phase, at })
    }
    const hour = Math.floor(nowMs() / HOUR)
    const running = this.#running
    const missing = this.#states.filter(
      ({ plan, phase }) =>
        upcomingPhases.has(phase) && this.#isSupported(plan.name, running) === false
    )
    const hasChanged = phaseKey(before) !== phaseKey(this.#states)
    if (missing.length === 0 || (hour === this.#lastWarningHour && !hasChanged)) return
    this.#lastWarningHour = hour
    for (const { plan } of missing) {
      const at = plan.date === null ? 'no date yet' : dateText(plan.date)
      const problem = `the running release does not support the era "${plan.name}" (${at})`
      const text = `${problem}: the app will stop when it begins`
      events.publish('era-unsupported', { era: plan.name, release: running, text })
    }
  }

  /** Tells the state machine which releases must not run. */
  async #suspend(): Promise<void> {
    const { executor, events } = this.#deps
    const { pointer, op, suspended, slots, live } = executor.state
    const known = [pointer?.release, pointer?.prev?.release, op?.release]
    const unfit = this.unfit.filter(({ release }) => known.includes(release))
    const releases = unfit.map(({ release }) => release)
    const installed = unfit.find(({ release }) => release === pointer?.release)
    if (installed !== undefined && !this.#isStopped) {
      events.publish('alarm', { code: 'ERA_UNSUPPORTED', text: `the app stops: ${installed.text}` })
    } else if (installed === undefined && this.#isStopped) {
      events.publish('over', { code: 'ERA_UNSUPPORTED' })
    }
    this.#isStopped = installed !== undefined

    const isSame = releases.join() === suspended.join()
    if (isSame && !(installed !== undefined && isUp(slots[live]?.status))) return
    // Let the handover finish; its last step triggers another reconcile.
    if (op !== null && ['cutover', 'back', 'committed'].includes(op.state)) return
    await executor.step({ tag: 'suspend', releases })
  }
}

function phaseKey(states: readonly EraState[]): string {
  return states.map(({ plan, phase }) => `${plan.name} ${plan.seq} ${phase}`).join()
}

/** An era's line in the app's era list; none unless it is active or upcoming. */
function listLine({ plan, phase }: EraState): readonly string[] {
  if (phase === 'active') return [`active ${plan.name}`]
  if (!upcomingPhases.has(phase)) return []
  const isFixed = phase === 'dated' || phase === 'locked-in'
  const date = isFixed && plan.date !== null ? ` ${dateText(plan.date)}` : ''
  return [`${date === '' ? 'announced' : 'dated'} ${plan.name}${date}`]
}
