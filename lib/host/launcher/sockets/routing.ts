/**
 * What both proxies do in a handover: drain the old process, queue clients while none serves, and split
 * traffic between two.
 */
import { readLimit } from '../../system/proc.ts'

// Time limits for draining a process's connections. While no process serves, new clients wait for
// the drain to end, so the limits for that time count from the arrival of the first of them.

/** After a client has waited this long, connections that would never end by themselves are closed. */
export const busyCloseMs = 3_000

/** A request that lasts longer counts as long: a handover with a pause first waits for it to end. */
export const longRequestMs = 2_000

/** Before a pause, the wait for long requests, during which every client is still served. */
export interface RequestWait {
  readonly forMs: number
  /** Replaces the drain's `stallMaxMs` if long requests keep overlapping, and each ends within `forMs`. */
  readonly stallMaxMs: number
}

export interface DrainLimits {
  readonly drainMaxMs: number
  /** How long the drain may keep a new client waiting. Absent: only `drainMaxMs` applies. */
  readonly stallMaxMs?: number | undefined
}

/** Time until everything still open is cut. `stalledMs` is null while no client waits. */
export function drainLeftMs(
  { drainMaxMs, stallMaxMs = Infinity }: DrainLimits,
  elapsedMs: number,
  stalledMs: number | null
): number {
  return Math.min(drainMaxMs - elapsedMs, stalledMs === null ? Infinity : stallMaxMs - stalledMs)
}

export interface DrainTimeouts extends DrainLimits {
  readonly lingerMs: number
}

/** Lets a drain send the app its stop signal while connections are still open. */
export interface EarlyStop {
  /** Resolves once it is sent. The app gets the drain's `leftMs` in addition to its grace period. */
  readonly signal: (leftMs: number) => Promise<void> | void
  /** For how long after `drainMaxMs` the app may go on closing those connections. */
  readonly extraMs: number
}

/** Shortens the timeouts to fit in `allMs`. */
export function capTimeouts(
  { lingerMs, drainMaxMs, ...rest }: DrainTimeouts,
  allMs: number
): DrainTimeouts {
  const linger = Math.min(lingerMs, allMs)
  return { ...rest, lingerMs: linger, drainMaxMs: Math.min(drainMaxMs, allMs - linger) }
}

/** How long a client waits for a process that serves. */
export const queueMaxMs = 60_000

const openFilesMax = readLimit('self', 'open files')?.soft ?? Infinity
/**
 * Enough for a minute at 500 requests a second. Each waiting client has a descriptor, and without
 * spare ones the launcher could neither start the app nor connect to it.
 */
export const queueLengthMax = Math.min(32_768, Math.max(openFilesMax / 2, openFilesMax - 1_024))

/** `refused`: the app did not accept the connection. `answered` includes every other end. */
export type SendResult = 'answered' | 'refused'

export interface WaitQueueOptions<Item> {
  /** False while no process serves. */
  readonly isServed: (item: Item) => boolean
  /** The item has left the queue, and may be added again. */
  readonly send: (item: Item, done: (result: SendResult) => void) => void
  /** Called now and then while no process serves. Returns true if it has disposed of the item. */
  readonly expire: (item: Item) => boolean
}

/** An item without an answer makes room for the next one after this time. */
const answerMs = 1_000
const pollMs = 20
const expiryMs = 200
/** How many queued items the app gets at once. The maximum is below the listen backlog of common servers. */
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
  readonly #unanswered = new Set<{ readonly sentMs: number; isRefused: boolean }>()
  #concurrency = concurrency.least
  #timer: NodeJS.Timeout | undefined
  #polls = 0
  #isScheduled = false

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

  /**
   * Sends as many items as the app may have now. Node accepts one connection in each turn of its event
   * loop, so sending more than one item in a turn would let new clients overflow the listen backlog.
   */
  flush(): void {
    if (this.#isScheduled) return
    this.#isScheduled = true
    setImmediate(() => {
      this.#isScheduled = false
      const { oldest } = this
      if (oldest === undefined || this.#unanswered.size >= this.#concurrency) return
      if (!this.#options.isServed(oldest)) return
      this.#send(oldest)
      this.flush()
    })
  }

  #send(item: Item): void {
    const sent = { sentMs: performance.now(), isRefused: false }
    this.#unanswered.add(sent)
    this.#items.delete(item)
    this.#options.send(item, (result) => {
      // It keeps its place until the next poll, so that the attempts do not spin.
      sent.isRefused = result === 'refused'
      if (sent.isRefused || !this.#unanswered.delete(sent)) return
      this.#adapt(performance.now() - sent.sentMs < answerMs / 2)
      this.isCatchingUp = this.#items.size > 0
      this.flush()
    })
  }

  #adapt(isPrompt: boolean): void {
    const next = this.#concurrency + (isPrompt ? 1 : -1)
    this.#concurrency = Math.min(concurrency.most, Math.max(concurrency.least, next))
  }

  #poll(): void {
    const { isServed, expire } = this.#options
    const { oldest } = this
    let isWaiting = oldest !== undefined && !isServed(oldest)
    for (const sent of this.#unanswered) {
      if (!sent.isRefused && performance.now() - sent.sentMs < answerMs) continue
      isWaiting ||= sent.isRefused
      this.#unanswered.delete(sent)
      this.#adapt(false)
      this.isCatchingUp = false
    }
    if (isWaiting && ++this.#polls % (expiryMs / pollMs) === 0) {
      for (const item of this.#items) if (expire(item)) this.#items.delete(item)
    }
    this.flush()
    if (this.#items.size + this.#unanswered.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#concurrency = concurrency.least
    this.isCatchingUp = false
  }
}

/** Divides traffic at random between two destinations. */
export interface Split<T> {
  /** Receives `share` of the traffic. */
  readonly chosen: T
  readonly other: T
  readonly share: number
  /** If set, the choice depends only on this seed and the client's address. */
  readonly stickySeed: string | null
}

/** With a sticky split, raising the share moves clients only towards `chosen`. */
export function pickSide<T>(split: Split<T>, clientAddress: string): T {
  const { stickySeed, share } = split
  const draw =
    stickySeed === null
      ? Math.random()
      : hashToUnit(stickySeed + clientAddress.replace(/^::ffff:/, ''))
  return draw < share ? split.chosen : split.other
}

/** A multiply-xorshift hash into [0, 1). A cryptographic one would cost more than a request. */
function hashToUnit(text: string): number {
  let hash = 0
  for (let index = 0; index < text.length; index++) hash = mix(hash + text.charCodeAt(index))
  return (mix(hash) >>> 0) / 2 ** 32
}

function mix(value: number): number {
  const product = Math.imul(value, 0x9e37_79b1)
  return product ^ (product >>> 15)
}
