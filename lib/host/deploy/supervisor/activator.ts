import type { Clock, Log } from '../../../core/base/ports.ts'
import { inBackground } from '../../../core/base/resource.ts'
import type { Event } from '../../../core/cutover/events.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import { isState, type AppControl, type AppRequest } from './control.ts'
import type { RunSpec } from '../spec/runspec-format.ts'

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

/**
 * Makes a process the active one in a handover, or has it give up that role. An app of integration level 2
 * has a control stream, and is asked there. For any other app, being healthy counts as being active.
 */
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
  activate(slot: SlotName, command: 'takeover' | 'resume', process: Activatable | null): void {
    const onTimeout = (): void => this.#emit({ tag: 'takeover-timeout', slot })
    const primary = (): void => this.#emit({ tag: 'primary', slot })
    if (process === null) return onTimeout()
    const { spec } = process
    const startMs = spec.handover === 'overlap' ? overlapTakeoverMs : spec.startTimeoutMs
    const timeoutMs = command === 'resume' ? resumeMs : startMs
    if (spec.level === 2) {
      const request = { line: `OTA=${command}`, isAnswer: isState('primary'), timeoutMs }
      return this.#request(slot, request, primary, onTimeout)
    }
    const cancel = this.#clock.after(timeoutMs, () => {
      process.onHealthy = null
      onTimeout()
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
    const onTimeout = (): void => this.#emit({ tag: 'release-timeout', slot })
    if (process?.spec.level === 2) {
      const isAnswer = isState('released')
      const request = { line: 'OTA=release', isAnswer, timeoutMs: releaseMs }
      this.#request(slot, request, released, onTimeout)
    } else if (process?.spec.handover === 'overlap') released()
    else onTimeout()
  }

  close(): void {
    this.#closed = true
  }

  #request(slot: SlotName, request: AppRequest, onReply: () => void, onTimeout: () => void): void {
    const send = async (): Promise<void> => {
      const answer = await this.#control.ask(slot, request)
      if (this.#closed) return
      if (typeof answer === 'object') return onReply()
      this.#log('app-did-not-answer', { slot, line: request.line, answer })
      onTimeout()
    }
    send().catch(inBackground)
  }
}
