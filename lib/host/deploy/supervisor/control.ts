import type { Clock } from '../../../core/base/ports.ts'
import type { SlotName } from '../../../core/cutover/state.ts'
import type { AppMessage } from '../../launcher/process/control-stream.ts'
import type { LauncherEvent } from '../../launcher/types.ts'
import { type LauncherClient, unlessRefused } from '../../launcher/client.ts'

/** The result of a request; `unsent` if the app no longer reads its stream. */
export type AppReply = AppMessage | 'silence' | 'unsent'

interface PendingRequest {
  readonly slot: SlotName
  readonly isAnswer: (message: AppMessage) => boolean
  readonly end: (reply: AppReply) => void
}

export interface AppRequest {
  /** `OTA=verb` or `OTA=verb:argument`. */
  readonly line: string
  readonly isAnswer: (message: AppMessage) => boolean
  readonly timeoutMs: number
}

const frozenMs = 1_000
const paramsMs = 10_000

/** Sends requests to level 2 apps through the launcher, which holds their control streams. */
export class AppControl {
  readonly #clock: Clock
  readonly #client: LauncherClient
  readonly #pending = new Set<PendingRequest>()

  constructor(clock: Clock, client: LauncherClient) {
    this.#clock = clock
    this.#client = client
  }

  /** Sends a line and waits for the first matching message. */
  async ask(slot: SlotName, { line, isAnswer, timeoutMs }: AppRequest): Promise<AppReply> {
    return await new Promise((resolve) => {
      const cancel = this.#clock.after(timeoutMs, () => pending.end('silence'))
      const pending: PendingRequest = {
        slot,
        isAnswer,
        end: (reply) => {
          if (!this.#pending.delete(pending)) return
          cancel()
          resolve(reply)
        }
      }
      this.#pending.add(pending)
      this.#send(slot, line).then(
        (isSent) => isSent || pending.end('unsent'),
        () => pending.end('unsent')
      )
    })
  }

  /** Resolves the pending requests that a message answers. */
  onMessage(slot: SlotName, message: AppMessage): void {
    for (const pending of this.#pending) {
      if (pending.slot === slot && pending.isAnswer(message)) pending.end(message)
    }
  }

  /** Fails the pending requests of a slot whose stream or process is gone. */
  lost(slot: SlotName): void {
    for (const pending of this.#pending) if (pending.slot === slot) pending.end('unsent')
  }

  /** Asks the app to pause its writes. It resumes by itself after a second. */
  async freeze(slot: SlotName): Promise<boolean> {
    const isAnswer = isState('frozen')
    const reply = await this.ask(slot, { line: 'OTA=freeze', isAnswer, timeoutMs: frozenMs })
    return typeof reply === 'object'
  }

  async thaw(slot: SlotName): Promise<void> {
    await this.#send(slot, 'OTA=thaw')
  }

  /** Applies new parameters. Returns the failure reason, or null. */
  async params(slot: SlotName, folder: string): Promise<string | null> {
    const isAnswer = isTag('params')
    const line = `OTA=params:${folder}`
    return failureReason(await this.ask(slot, { line, isAnswer, timeoutMs: paramsMs }))
  }

  /** Restarts parts of the app. Returns the failure reason, or null. */
  async restart(
    slot: SlotName,
    parts: readonly string[],
    timeoutMs: number
  ): Promise<string | null> {
    const line = `OTA=restart:${parts.join(',')}`
    return failureReason(await this.ask(slot, { line, isAnswer: isTag('restarted'), timeoutMs }))
  }

  /** Sends a line that needs no answer. Returns false if it was not delivered. */
  async sendLine(slot: SlotName, line: string): Promise<boolean> {
    return (await unlessRefused(this.#send(slot, line))) ?? false
  }

  close(): void {
    for (const pending of this.#pending) pending.end('unsent')
  }

  async #send(slot: SlotName, line: string): Promise<boolean> {
    return (await this.#client.request('send', { slot, line })).sent
  }
}

/** Matches a message that reports this state. */
export function isState(
  state: (AppMessage & { tag: 'state' })['state']
): (message: AppMessage) => boolean {
  return (message) => message.tag === 'state' && message.state === state
}

function isTag(tag: AppMessage['tag']): (message: AppMessage) => boolean {
  return (message) => message.tag === tag
}

function failureReason(reply: AppReply): string | null {
  if (reply === 'silence') return 'no answer'
  if (reply === 'unsent') return 'the app does not read its control stream'
  return 'reason' in reply ? reply.reason : 'no answer'
}

/** Whether a waiting process reports that it is ready to take over. */
export function isLoaded(event: LauncherEvent): boolean {
  if (event.what !== 'said' || event.said.tag !== 'state') return false
  return event.said.state === 'idle' || event.said.state === 'synced'
}
