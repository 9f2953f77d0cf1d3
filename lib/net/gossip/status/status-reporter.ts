import { equal, type Bytes } from '../../../core/base/bytes.ts'
import { errorMessage } from '../../../core/base/errors.ts'
import { HOUR, MINUTE, SECOND } from '../../../core/base/units.ts'
import { statusSigningInput, type StatusRecord } from '../../../core/records/frames/status.ts'
import { encodeStatusReport, type StatusReport } from '../../../core/records/status-report.ts'
import { sign, type KeyPair } from '../../../core/trust/keys.ts'
import { evictOldest } from '../../../core/base/collections.ts'
import type { GossipContext } from '../context.ts'
import { TimerGroup } from '../timer-group.ts'

const heartbeatMs = 10 * MINUTE
const minIntervalMs = SECOND
const debounceMs = 100
/** The age of a record leaves out its time in transit. */
const transitMs = SECOND
/** Delay of a second record, which a clone that has only just started cannot take for an old one. */
const confirmMs = 3 * SECOND
/** A server that has no member as a peer for longer may have been cut off, and so missed others. */
const aloneMaxMs = HOUR
const signaturesMax = 32

export interface StatusSource {
  readonly pair: KeyPair
  readonly read: () => StatusReport | Promise<StatusReport>
  /** For a server: its system clock. Its records then also say whether it has stopped in order. */
  readonly systemMs?: (() => number) | undefined
}

type ReporterContext = Pick<GossipContext, 'clock' | 'log' | 'network'>
type Publish = (record: StatusRecord, isChanged: boolean) => void

/** Signs this node's status when it changes, when it is polled, and every ten minutes. */
export class StatusReporter {
  readonly #context: ReporterContext
  readonly #source: StatusSource
  readonly #publish: Publish
  readonly #timers: TimerGroup
  readonly #startedMs: number
  /** The signatures of this process's latest records, by their numbers. */
  readonly #signatures = new Map<number, Bytes>()
  #listensSinceMs: number
  #accompaniedMs: number
  #cloneSeenMs = -Infinity
  #seq = 0
  #body: Bytes | null = null
  #last: StatusReport | null = null
  #isDue = false
  #isClosed = false
  #readMs = -Infinity
  #supersededMs = -Infinity
  #mayRepeatConfirm = false

  constructor(context: ReporterContext, source: StatusSource, publish: Publish) {
    this.#context = context
    this.#source = source
    this.#publish = publish
    this.#timers = new TimerGroup(context.clock)
    this.#startedMs = this.#listensSinceMs = this.#accompaniedMs = context.clock.steadyMs()
    this.renew()
  }

  /** Whether another process has signed with this key during the last few heartbeats. */
  get hasClone(): boolean {
    return this.#context.clock.steadyMs() - this.#cloneSeenMs < 3 * heartbeatMs
  }

  /** Publishes the status soon if it has changed. */
  refresh(): void {
    if (this.#isClosed) return
    const { clock, log } = this.#context
    const delayMs = Math.max(debounceMs, this.#readMs + minIntervalMs - clock.steadyMs())
    this.#timers.once('read', delayMs, () => {
      this.#readMs = clock.steadyMs()
      this.#timers.once('heartbeat', heartbeatMs, () => this.renew())
      this.report().catch((error: unknown) => {
        if (!this.#isClosed) log('status-failed', { error: errorMessage(error) })
      })
    })
  }

  /** Publishes the status soon, changed or not. */
  renew(): void {
    this.#isDue = true
    this.refresh()
  }

  /**
   * Whether another process signed a record with this key. A clone's record may have the number of
   * one signed here, or a lower one. False if it is older than all that this process remembers.
   */
  isForeign({ key, seq, signature }: StatusRecord): boolean {
    if (!equal(key, this.#source.pair.key)) return false
    const own = this.#signatures.get(seq)
    if (own !== undefined) return !equal(own, signature)
    const [oldest = this.#seq] = this.#signatures.keys()
    return seq > oldest
  }

  /**
   * Takes a verified record. Supersedes one that this key signed elsewhere or earlier, for example
   * while its clock was ahead.
   */
  observe(record: StatusRecord): void {
    if (!this.isForeign(record)) return
    this.#seq = Math.max(this.#seq, record.seq)
    const nowMs = this.#context.clock.steadyMs()
    // A record from before this start may come from the same home, since moved or restored.
    if (nowMs - record.ageMs > this.#startedMs + transitMs) {
      const text = 'another machine uses this node key: run ota-node reset-identity on the copy'
      if (!this.hasClone) this.#context.log('alarm', { code: 'SLOT_CLASH', text })
      this.#cloneSeenMs = nowMs
      this.refresh()
    }
    // Two machines with the same key would otherwise answer each other without end.
    if (nowMs - this.#supersededMs < MINUTE) {
      // If their second records crossed, the clone has ignored this one for its lower number.
      if (this.#mayRepeatConfirm) this.renew()
      this.#mayRepeatConfirm = false
      return
    }
    this.#supersededMs = nowMs
    this.#body = null
    this.refresh()
    this.#timers.once('confirm', confirmMs, () => {
      this.#mayRepeatConfirm = true
      this.renew()
    })
  }

  close(): void {
    this.#isClosed = true
    this.#timers.close()
  }

  /** Publishes the status now if it has changed or is due. Returns whether it had changed. */
  async report(isDue = false): Promise<boolean> {
    const report = await this.#source.read()
    // These differ at every reading, and are no news by themselves.
    const body = encodeStatusReport({
      ...report,
      pace: undefined,
      observation: undefined,
      figures: undefined
    })
    const isChanged = this.#body === null || !equal(body, this.#body)
    if (this.#isClosed || !(isChanged || isDue || this.#isDue)) return false
    this.#isDue = false
    this.#body = body
    this.#last = report
    this.#publish(this.#sign(report, false), isChanged)
    return isChanged
  }

  /**
   * Publishes the last status again as the final one. It reads nothing, since all is closing.
   * `earlier` is what peers hold, which comes from the previous daemon until the first report.
   */
  leave(earlier: StatusReport | null = null): void {
    const last = this.#last ?? earlier
    if (last !== null && !this.#isClosed) this.#publish(this.#sign(last, true), true)
    this.close()
  }

  #updateListened({ isAlone }: StatusReport): number {
    const nowMs = this.#context.clock.steadyMs()
    if (nowMs - this.#accompaniedMs > aloneMaxMs) this.#listensSinceMs = nowMs
    if (isAlone !== true) this.#accompaniedMs = nowMs
    return Math.floor(nowMs - this.#listensSinceMs)
  }

  #sign(report: StatusReport, hasStopped: boolean): StatusRecord {
    const { clock, network } = this.#context
    const { pair, systemMs } = this.#source
    const server = systemMs && {
      hasStopped,
      clockMs: Math.max(0, Math.floor(systemMs())),
      listenedMs: this.#updateListened(report)
    }
    const body = encodeStatusReport({ ...report, ...server })
    this.#seq = Math.max(this.#seq + 1, Math.floor(clock.wallMs()))
    const signed = { key: pair.key, seq: this.#seq, body }
    const signature = sign(statusSigningInput(network, signed), pair)
    this.#signatures.set(this.#seq, signature)
    evictOldest(this.#signatures, signaturesMax)
    return { ...signed, signature, ageMs: 0 }
  }
}
