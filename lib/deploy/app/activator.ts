import type { Clock, Log } from '../../base/ports.ts'
import { inBackground } from '../../base/resource.ts'
import type { Event } from '../../cutover/events.ts'
import type { SlotName } from '../../cutover/state.ts'
import { isState, type AppControl, type AppRequest } from './control.ts'
import type { RunSpec } from './runspec-format.ts'

const releaseMs = 10_000
const overlapTakeoverMs = 5_000
const resumeMs = 2_000

/** A process that can be made the active one. */
export interface Activatable {
  readonly spec: RunSpec
  readonly isHealthy: () => boolean
  /** Called when it is found healthy. */
  onHealthy: (() => void) | null
}

/** Activates and deactivates processes: by request at level 2, otherwise by their health. */
export class Activator {
  readonly #clock: Clock
  readonly #log: Log
  readonly #control: AppControl
  readonly #emit: (event: Event) => void
  #closed = false

  constructor(clock: Clock, log: Log, control: AppControl, emit: (event: Event) => void) {
    this.#clock = clock
    this.#log = log
    this.#control = control
    this.#emit = emit
  }

  /** Emits `primary` or `takeover-timeout`. Below level 2 a healthy process is active. */
  activate(slot: SlotName, verb: 'takeover' | 'resume', process: Activatable | null): void {
    const late = (): void => this.#emit({ tag: 'takeover-timeout', slot })
    const primary = (): void => this.#emit({ tag: 'primary', slot })
    if (process === null) {
      late()
      return
    }
    const { spec } = process
    const startMs = spec.handover === 'overlap' ? overlapTakeoverMs : spec.startTimeoutMs
    const timeoutMs = verb === 'resume' ? resumeMs : startMs
    if (spec.level === 2) {
      const question = { line: `OTA=${verb}`, isAnswer: isState('primary'), timeoutMs }
      this.#ask(slot, question, { answered: primary, late })
      return
    }
    const cancel = this.#clock.after(timeoutMs, () => {
      process.onHealthy = null
      late()
    })
    process.onHealthy = () => {
      process.onHealthy = null
      cancel()
      primary()
    }
    if (process.isHealthy()) process.onHealthy()
  }

  /** Emits `released` or `release-timeout`. Below level 2 only an `overlap` app can be released. */
  release(slot: SlotName, process: Activatable | null): void {
    const released = (): void => this.#emit({ tag: 'released', slot })
    const late = (): void => this.#emit({ tag: 'release-timeout', slot })
    if (process?.spec.level === 2) {
      const isAnswer = isState('released')
      const question = { line: 'OTA=release', isAnswer, timeoutMs: releaseMs }
      this.#ask(slot, question, { answered: released, late })
    } else if (process?.spec.handover === 'overlap') released()
    else late()
  }

  close(): void {
    this.#closed = true
  }

  #ask(
    slot: SlotName,
    question: AppRequest,
    { answered, late }: { readonly answered: () => void; readonly late: () => void }
  ): void {
    const ask = async (): Promise<void> => {
      const answer = await this.#control.ask(slot, question)
      if (this.#closed) return
      if (typeof answer === 'object') {
        answered()
        return
      }
      this.#log('app-did-not-answer', { slot, line: question.line, answer })
      late()
    }
    ask().catch(inBackground)
  }
}
