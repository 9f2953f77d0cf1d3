/** Keeps clients while no process serves, and then passes them on as fast as the app answers. */

/** How long a client waits for a process that serves. */
export const queueMaxMs = 60_000

/** `refused`: the app did not accept the connection. */
export type SendResult = 'answered' | 'refused'

export interface WaitQueueOptions<Item> {
  /** False while no process serves. */
  readonly isServed: (item: Item) => boolean
  /** The item has left the queue, and may be added again. */
  readonly send: (item: Item, done: (result: SendResult) => void) => void
  /** Called now and then while no process serves. Returns true if it has disposed of the item. */
  readonly expire: (item: Item) => boolean
  /** An item without an answer makes room for the next one after this time. */
  readonly answerMs: number
}

const pollMs = 20
const expiryMs = 200
/** How many items the app gets at once. The most is below the listen backlog of common servers. */
const concurrency = { least: 16, most: 256 }

/**
 * A minute of requests at once would overflow the app's listen backlog, and its health probe would
 * time out behind them. The concurrency therefore grows only while the app answers promptly.
 */
export class WaitQueue<Item> {
  /** The app is answering queued items, so it has more than its usual load. */
  isCatchingUp = false
  readonly #options: WaitQueueOptions<Item>
  readonly #items = new Set<Item>()
  readonly #unanswered = new Set<{ readonly sentMs: number }>()
  #concurrency = concurrency.least
  #timer: NodeJS.Timeout | undefined
  #polls = 0
  #isSending = false

  constructor(options: WaitQueueOptions<Item>) {
    this.#options = options
  }

  get size(): number {
    return this.#items.size
  }

  get oldest(): Item | undefined {
    return this.#items.values().next().value
  }

  add(item: Item): void {
    this.#items.add(item)
    this.#timer ??= setInterval(() => this.#poll(), pollMs)
  }

  /** Sends as many items as the app may have now. Returns false if no process serves. */
  flush(): boolean {
    const { oldest } = this
    if (oldest === undefined || this.#isSending) return true
    if (!this.#options.isServed(oldest)) return false
    this.#isSending = true
    // An item that is refused at once comes back, and must wait for the next poll.
    let left = Math.min(this.#items.size, concurrency.most)
    for (const item of this.#items) {
      if (left-- === 0 || this.#unanswered.size >= this.#concurrency) break
      this.#send(item)
    }
    this.#isSending = false
    return true
  }

  #send(item: Item): void {
    const sent = { sentMs: performance.now() }
    this.#unanswered.add(sent)
    this.#items.delete(item)
    this.#options.send(item, (result) => {
      if (!this.#unanswered.delete(sent) || result === 'refused') return
      this.#adapt(performance.now() - sent.sentMs < this.#options.answerMs / 2)
      this.isCatchingUp = this.#items.size > 0
      this.flush()
    })
  }

  #adapt(isPrompt: boolean): void {
    const next = this.#concurrency + (isPrompt ? 1 : -1)
    this.#concurrency = Math.min(concurrency.most, Math.max(concurrency.least, next))
  }

  #poll(): void {
    for (const sent of this.#unanswered) {
      if (performance.now() - sent.sentMs < this.#options.answerMs) break
      this.#unanswered.delete(sent)
      this.#adapt(false)
      this.isCatchingUp = false
    }
    if (!this.flush() && ++this.#polls % (expiryMs / pollMs) === 0) {
      for (const item of this.#items) if (this.#options.expire(item)) this.#items.delete(item)
    }
    if (this.#items.size + this.#unanswered.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#concurrency = concurrency.least
    this.isCatchingUp = false
  }
}
