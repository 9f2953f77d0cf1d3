import type { Clock } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import { probeFailure, type ProbeTarget, probeTimeoutMs } from './health-probe.ts'
import { ProbeLimit } from './probe-limit.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

export type HealthChange = 'healthy' | 'unhealthy' | 'start-timeout'

const startPollMs = 100
const notReady = 'the app has not reported that it is ready'
const notOwn = 'another program answered on its port'

/** App-reported state that is combined with the probes on every poll. */
export interface Readiness {
  /** The app has reported readiness, or does not use the control stream. */
  readonly isReady: boolean
  /** The app reports itself unhealthy. */
  readonly isBad: boolean
  /** The app accepts connections. Until then another process would answer its probes. */
  readonly isOpen: boolean
  /** Consecutive passes required; more than one when the socket is shared. */
  readonly requiredPasses: number
}

interface HealthSettings extends Pick<
  RunSpec,
  'probes' | 'intervalMs' | 'timeoutMs' | 'badForMs' | 'startTimeoutMs'
> {
  /** The interval until the first pass. */
  readonly startPollMs?: number
}

interface MonitoredTarget extends ProbeTarget {
  readonly readiness?: () => Readiness
  /** Earlier probes may have used up a rate limit that outlives a process. */
  readonly mayStartLimited?: boolean
  /** Called when the app first answers a probe with 429. */
  readonly onLimited?: () => void
  /** Whether a probe has reached another instance of the program. Its failure then does not count. */
  readonly isOtherInstance?: (
    probe: HealthSettings['probes'][number],
    hasPassed: boolean
  ) => boolean
}

const alwaysReady: Readiness = { isReady: true, isBad: false, isOpen: true, requiredPasses: 1 }

/**
 * Probes a process repeatedly and reports only changes: healthy, start timeout, or unhealthy for
 * `badForMs` without a break.
 */
export class HealthMonitor {
  readonly #clock: Clock
  readonly #spec: HealthSettings
  readonly #target: MonitoredTarget
  readonly #onChange: (change: HealthChange) => void
  #state: 'starting' | 'late' | 'healthy' | 'bad' = 'starting'
  #badSinceMs: number | null = null
  readonly #readiness: () => Readiness
  readonly #limit: ProbeLimit
  #cancel: () => void = () => undefined
  #polling = false
  #passes = 0
  #stopped = false
  #failure: string | null = null
  #passingSinceMs: number | null = null

  constructor(
    clock: Clock,
    spec: HealthSettings,
    target: MonitoredTarget,
    change: (change: HealthChange) => void
  ) {
    this.#clock = clock
    this.#spec = spec
    this.#target = target
    this.#readiness = target.readiness ?? (() => alwaysReady)
    this.#limit = new ProbeLimit(target.mayStartLimited)
    this.#onChange = change
  }

  get isHealthy(): boolean {
    return this.#state === 'healthy'
  }

  /** The answer to the last probe, if it failed. */
  get failure(): string | null {
    return this.#failure
  }

  /** For how long every probe has passed. */
  get passingForMs(): number {
    return this.#passingSinceMs === null ? 0 : this.#clock.steadyMs() - this.#passingSinceMs
  }

  /** Probes now instead of at the next interval. */
  probeNow(): void {
    if (this.#polling || this.#stopped) return
    this.#cancel()
    this.start()
  }

  start(): void {
    this.#poll().catch(inBackground)
  }

  stop(): void {
    this.#stopped = true
    this.#cancel()
  }

  async #poll(): Promise<void> {
    const { probes } = this.#spec
    const timeoutMs = probeTimeoutMs(this.#spec)
    this.#polling = true
    const { isReady, isOpen } = this.#readiness()
    const activeProbes = probes.filter((probe) => isOpen || !('listen' in probe))
    const failures = await Promise.all(
      activeProbes.map(async (probe) => {
        if (!isReady) return notReady
        const result = await probeFailure(this.#clock, probe, this.#target, timeoutMs)
        if (this.#stopped) return result
        return this.#target.isOtherInstance?.(probe, result === null) === true ? null : result
      })
    )
    const wasLimited = this.#limit.isLimited
    let failure = this.#limit.judge(failures, this.#clock.steadyMs())
    if (this.#limit.isLimited && !wasLimited) this.#target.onLimited?.()
    const isFirstPass = this.#isStarting && failure === null
    if (isFirstPass && (await this.#target.isOwn?.()) === false) failure = notOwn
    this.#polling = false
    if (this.#stopped) return
    const readiness = this.#readiness()
    this.#failure = readiness.isReady ? failure : notReady
    const passed = !readiness.isBad && this.#failure === null
    this.#passingSinceMs = passed ? (this.#passingSinceMs ?? this.#clock.steadyMs()) : null
    this.#passes = passed ? this.#passes + 1 : 0
    if (!passed || this.#state !== 'starting' || this.#passes >= readiness.requiredPasses)
      this.#update(passed)
    // The listener may have stopped this monitor.
    if (this.#isStopped()) return
    this.#cancel = this.#clock.after(this.#delayMs(passed), () => this.start())
  }

  #delayMs(hasPassed: boolean): number {
    const { intervalMs, startPollMs: usualMs = startPollMs } = this.#spec
    if (!this.#isStarting) return hasPassed ? this.#limit.intervalMs(intervalMs) : intervalMs
    return Math.min(this.#limit.startDelayMs(usualMs, this.#clock.steadyMs()), intervalMs)
  }

  get #isStarting(): boolean {
    return this.#state === 'starting' || this.#state === 'late'
  }

  #isStopped(): boolean {
    return this.#stopped
  }

  #update(passed: boolean): void {
    const nowMs = this.#clock.steadyMs()
    if (passed) {
      this.#badSinceMs = null
      if (this.#state !== 'healthy') this.#transition('healthy', 'healthy')
      return
    }
    if (this.#state === 'starting') {
      const late = nowMs - this.#target.startedMs >= this.#spec.startTimeoutMs
      if (late) this.#transition('late', 'start-timeout')
      return
    }
    this.#badSinceMs ??= nowMs
    const isBad = nowMs - this.#badSinceMs >= this.#spec.badForMs
    if (this.#state === 'healthy' && isBad) this.#transition('bad', 'unhealthy')
  }

  #transition(state: 'late' | 'healthy' | 'bad', change: HealthChange): void {
    this.#state = state
    this.#onChange(change)
  }
}
