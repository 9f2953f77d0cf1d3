import { errorMessage } from '../../../core/base/errors.ts'
import { SerialQueue } from '../../../core/base/queue.ts'
import type { DecideInput } from '../../../core/rollout/state/input.ts'
import { fromZ32 } from '../../../core/trust/z32.ts'
import { findStoredRelease } from '../../../core/trust/state/derive-state.ts'
import { platformOf, type SubscriptionIo } from '../components.ts'
import type { EventStream } from '../event-stream.ts'
import { toReleaseInfo } from '../release-info.ts'
import type { SubscriptionState } from '../state-file.ts'
import type { SubscribeOptions } from '../subscribe-types.ts'
import { SubscriptionNode, type SubscriptionDriver } from '../subscription-node.ts'
import { bundledKey, type Versions } from './canary.ts'
import { MetricMonitor, type MetricVerdict } from './monitor.ts'
import { defaultWindowMs, OpenWindow, type MetricWindow } from './window.ts'

/**
 * Drives a subscription's decisions, and judges what the program records. The program switches
 * versions itself, so a regression becomes an event that asks it to go back.
 */
export class SubscriptionMetrics implements SubscriptionDriver {
  readonly seeds = true
  readonly installsAtOnce = true
  readonly node: SubscriptionNode
  readonly #io: SubscriptionIo
  readonly #options: SubscribeOptions
  readonly #events: EventStream
  readonly #window: OpenWindow
  readonly #writes = new SerialQueue()
  readonly #startedMs: number
  #monitor: MetricMonitor | null = null
  #windows: MetricWindow[] = []
  /** The release that ran when the open window began. */
  #release: string | null = null
  #cancelTimer: (() => void) | null = null
  /** Whether the program has been asked to leave the running release. */
  #hasAskedToUndo = false
  #hasWarned = false

  constructor(io: SubscriptionIo, options: SubscribeOptions, events: EventStream) {
    this.#io = io
    this.#startedMs = io.clock.steadyMs()
    this.#options = options
    this.#events = events
    this.#window = new OpenWindow((error) => this.#warn(error))
    const platform = platformOf(options)
    this.node = new SubscriptionNode(io, options, { platform, events, driver: this })
  }

  async open(): Promise<void> {
    const { disk, log } = this.#io
    const { folder } = this.#options
    this.#monitor = await MetricMonitor.open({ disk, log, folder, owner: 'subscribe' })
  }

  get recordsErrors(): boolean {
    return this.#monitor?.recordsErrors === true
  }

  get readingGapMs(): number | null {
    return this.#monitor?.readingGapMs ?? null
  }

  /** Throws `USAGE` for an invalid name. A reading counts for the running release, if there is one. */
  add(name: string, value: number): void {
    if (this.node.closing !== null) return
    if (this.node.runs() !== this.#release) this.#endWindow()
    this.#window.add(name, value)
    this.#cancelTimer ??= this.#io.clock.after(this.#monitor?.windowMs ?? defaultWindowMs, () => {
      this.#endWindow()
      // Other windows wait for the next decision, which is at most a minute away.
      if (this.#monitor?.isObserving === true) this.onDecisionDue()
    })
  }

  onDecisionDue(): void {
    const monitor = this.#advance()
    if (monitor === null) return void this.node.reconcile()
    const verdict = monitor.verdict(this.node.components.authority.trustState, this.node.nowMs())
    this.#follow(verdict)
    if (this.node.closing !== null) return
    this.#write(monitor, monitor.afterDecision(this.node.reconcile()))
  }

  prepareInput(input: DecideInput): DecideInput {
    const monitor = this.#monitor
    return monitor?.hasReadings === true ? { ...input, node: monitor.facts(input) } : input
  }

  /** Stores the last readings, and closes the node. */
  async close(): Promise<void> {
    if (this.node.opened && this.node.closing === null) {
      this.#endWindow()
      const monitor = this.#advance()
      if (monitor !== null) this.#write(monitor, Promise.resolve())
    }
    this.#cancelTimer?.()
    await Promise.all([this.node.close(), this.#writes.idle()])
  }

  #endWindow(): void {
    this.#cancelTimer?.()
    this.#cancelTimer = null
    const window = this.#window.take(this.#release, this.node.nowMs())
    if (window !== null && window.release !== null) this.#windows.push(window)
    this.#release = this.node.runs()
  }

  /** Null as long as the program has never recorded a reading. */
  #advance(): MetricMonitor | null {
    const monitor = this.#monitor
    if (monitor === null || (!monitor.hasReadings && this.#windows.length === 0)) return null
    if (this.node.runs() !== this.#release) this.#endWindow()
    const { authority, pool, memory } = this.node.components
    const onlineMs = this.#io.clock.steadyMs() - this.#startedMs
    const session = { trustState: authority.trustState, pool, nowMs: this.node.nowMs(), onlineMs }
    monitor.advance(this.#windows.splice(0), versionsOf(memory.value), session)
    return monitor
  }

  #follow(verdict: MetricVerdict | null): void {
    const { authority, memory } = this.node.components
    const { running, previous, lastFailure } = memory.value
    const wasAsked = this.#hasAskedToUndo
    this.#hasAskedToUndo = verdict !== null && verdict.release === running
    if (verdict === null) return
    const { release, failures, message } = verdict
    for (const id of failures.slice(failures.indexOf(lastFailure ?? '') + 1)) {
      this.node.failed(release, 'health', message)
      memory.set({ lastFailure: id })
    }
    const known = findStoredRelease(authority.trustState, fromZ32(release))
    if (release !== running || wasAsked || known === null) return
    const info = toReleaseInfo(known, platformOf(this.#options))
    this.#events.emit({ tag: 'halted', release: info, undo: true, back: previous })
  }

  #write(monitor: MetricMonitor, earlier: Promise<void>): void {
    this.#writes
      .run(async () => {
        await earlier
        await monitor.save()
      })
      .catch((error: unknown) => {
        this.#io.log('subscribe.write-failed', { text: errorMessage(error) })
      })
  }

  #warn({ message }: Error): void {
    this.#io.log('subscribe.bad-reading', { text: message })
    if (this.#options.log === undefined && !this.#hasWarned)
      process.emitWarning(message, { code: 'UPSWELL_BAD_READING' })
    this.#hasWarned = true
  }
}

/** Only an upgrade has a trial, so a first install and a rollback are not compared. */
function versionsOf({ running, previous, trial }: SubscriptionState): Versions {
  const isUpgrade = trial?.release === running && trial.state === 'running'
  return {
    running: running ?? bundledKey,
    previous: previous ?? bundledKey,
    sinceMs: isUpgrade ? trial.startedMs : null,
    isRollback: false
  }
}
