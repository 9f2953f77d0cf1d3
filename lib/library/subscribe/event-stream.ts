import { OtaError } from '../../core/base/errors.ts'
import type { SubscriptionEvent } from './subscribe-types.ts'

/** Buffer limit for a slow iterator. The oldest events are dropped first. */
const maxBuffered = 1_024

interface Tagged {
  readonly tag: string
}
type WithTag<E extends Tagged, T> = Extract<E, { readonly tag: T }>
type Listener<E> = (event: E) => void

/**
 * Delivers events to listeners and async iterators. The first iterator also receives the events
 * buffered since construction; later ones start from when they are created.
 */
export class EventStream<E extends Tagged = SubscriptionEvent> {
  readonly #listeners = new Map<string, Set<Listener<E>>>()
  readonly #queues = new Set<EventQueue<E>>()
  /** Buffer for the first iterator; null once it has been handed out. */
  #first: EventQueue<E> | null
  #ended = false

  constructor() {
    this.#first = this.#attach()
  }

  emit(event: E): void {
    if (this.#ended) return
    for (const queue of this.#queues) queue.push(event)
    for (const listener of this.#listeners.get(event.tag) ?? []) callListener(listener, event)
  }

  on<T extends E['tag']>(tag: T, listener: (event: WithTag<E, T>) => void): () => void {
    // Wrap it, so that a function registered twice is called and removed independently.
    const wrapper: Listener<E> = (event) => {
      if (hasTag(event, tag)) listener(event)
    }
    const listeners = this.#listeners.get(tag) ?? new Set()
    this.#listeners.set(tag, listeners.add(wrapper))
    return () => {
      listeners.delete(wrapper)
    }
  }

  /** The next event with this tag. If the stream ends first, rejects with its error or `USAGE`. */
  async once<T extends E['tag']>(tag: T): Promise<WithTag<E, T>> {
    const queue = this.#attach()
    try {
      for (;;) {
        const { value, done } = await queue.next()
        if (done === true)
          throw new OtaError('USAGE', `closed before a "${tag}" event was received`)
        if (hasTag(value, tag)) return value
      }
    } finally {
      await queue.return()
    }
  }

  /** Ends the stream. Iterators yield their buffered events, then finish or throw `error`. */
  end(error: unknown = null): void {
    this.#ended = true
    for (const queue of this.#queues) queue.end(error)
    this.#queues.clear()
  }

  iterate(): AsyncIterator<E, undefined> {
    const queue = this.#first ?? this.#attach()
    this.#first = null
    return queue
  }

  #attach(): EventQueue<E> {
    const queue: EventQueue<E> = new EventQueue(() => this.#queues.delete(queue))
    if (this.#ended) queue.end(null)
    else this.#queues.add(queue)
    return queue
  }
}

class EventQueue<E> implements AsyncIterator<E, undefined> {
  readonly #buffer: E[] = []
  readonly #waiting: PendingRead<E>[] = []
  readonly #onReturn: () => void
  #ended: { readonly error: unknown } | null = null

  constructor(onReturn: () => void) {
    this.#onReturn = onReturn
  }

  push(event: E): void {
    const waiting = this.#waiting.shift()
    if (waiting !== undefined) waiting.resolve({ done: false, value: event })
    else {
      this.#buffer.push(event)
      if (this.#buffer.length > maxBuffered) this.#buffer.shift()
    }
  }

  end(error: unknown): void {
    this.#ended ??= { error }
    for (const waiting of this.#waiting.splice(0)) {
      if (this.#ended.error === null) waiting.resolve({ done: true, value: undefined })
      else waiting.reject(this.#ended.error)
    }
  }

  next(): Promise<IteratorResult<E, undefined>> {
    const event = this.#buffer.shift()
    if (event !== undefined) return Promise.resolve({ done: false, value: event })
    if (this.#ended === null) {
      return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
    }
    const { error } = this.#ended
    // Throw the error once; later calls report completion.
    this.#ended = { error: null }
    if (error !== null) return Promise.reject(error)
    return Promise.resolve({ done: true, value: undefined })
  }

  return(): Promise<IteratorResult<E, undefined>> {
    this.#buffer.length = 0
    this.end(null)
    this.#onReturn()
    return Promise.resolve({ done: true, value: undefined })
  }
}

interface PendingRead<E> {
  resolve(result: IteratorResult<E, undefined>): void
  reject(error: unknown): void
}

function hasTag<E extends Tagged, T extends E['tag']>(event: E, tag: T): event is WithTag<E, T> {
  return event.tag === tag
}

/** Rethrows a listener's error asynchronously, so that the other listeners still run. */
function callListener<E>(listener: Listener<E>, event: E): void {
  try {
    listener(event)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}
