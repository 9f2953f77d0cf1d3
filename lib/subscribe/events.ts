import { OtaError } from '../base/errors.ts'
import type { SubscriptionEvent } from './subscription.ts'

/** Events kept for an iteration that is slower than the network; the oldest go first. */
const keptMax = 1_024

/** Anything that says by its tag what it is. */
interface Tagged {
  readonly tag: string
}
type Of<E extends Tagged, T> = Extract<E, { readonly tag: T }>
type Listener<E> = (event: E) => void

/**
 * Brings events to listeners and to iterations. What happens before anybody iterates is kept, so
 * that the first iteration misses nothing; it begins with `subscribe`, later ones with themselves.
 */
export class Events<E extends Tagged = SubscriptionEvent> {
  readonly #listeners = new Map<string, Set<Listener<E>>>()
  readonly #queues = new Set<Queue<E>>()
  /** Of the first iteration, from the beginning; null once it was handed out. */
  #first: Queue<E> | null
  #ended = false
  readonly #forget = (queue: Queue<E>): void => {
    this.#queues.delete(queue)
  }

  constructor() {
    this.#first = new Queue(this.#forget)
    this.#queues.add(this.#first)
  }

  emit(event: E): void {
    if (this.#ended) return
    for (const queue of this.#queues) queue.push(event)
    for (const listener of this.#listeners.get(event.tag) ?? []) call(listener, event)
  }

  on<T extends E['tag']>(tag: T, listener: (event: Of<E, T>) => void): () => void {
    // A wrapper of its own, so that one function given twice is called twice and ended apart.
    const mine: Listener<E> = (event) => {
      if (isOf(event, tag)) listener(event)
    }
    const all = this.#listeners.get(tag) ?? new Set()
    this.#listeners.set(tag, all.add(mine))
    return () => {
      all.delete(mine)
    }
  }

  /** The next event with this tag. Rejects with `USAGE` when the end comes first, or its error. */
  async once<T extends E['tag']>(tag: T): Promise<Of<E, T>> {
    const queue = new Queue<E>(this.#forget)
    if (this.#ended) queue.end(null)
    else this.#queues.add(queue)
    try {
      for (;;) {
        const { value, done } = await queue.next()
        if (done === true) throw new OtaError('USAGE', `it was closed before any "${tag}" came`)
        if (isOf(value, tag)) return value
      }
    } finally {
      await queue.return()
    }
  }

  /** No more events: iterations give what is left, then end, or throw `error` if there is one. */
  end(error: unknown = null): void {
    this.#ended = true
    for (const queue of this.#queues) queue.end(error)
    this.#queues.clear()
  }

  iterate(): AsyncIterator<E, undefined> {
    const queue = this.#first ?? new Queue(this.#forget)
    this.#first = null
    if (this.#ended) queue.end(null)
    else this.#queues.add(queue)
    return queue
  }
}

class Queue<E> implements AsyncIterator<E, undefined> {
  readonly #kept: E[] = []
  readonly #waiting: Waiting<E>[] = []
  readonly #onReturn: (queue: Queue<E>) => void
  #ended: { readonly error: unknown } | null = null

  constructor(onReturn: (queue: Queue<E>) => void) {
    this.#onReturn = onReturn
  }

  push(event: E): void {
    const waiting = this.#waiting.shift()
    if (waiting !== undefined) waiting.resolve({ done: false, value: event })
    else {
      this.#kept.push(event)
      if (this.#kept.length > keptMax) this.#kept.shift()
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
    const event = this.#kept.shift()
    if (event !== undefined) return Promise.resolve({ done: false, value: event })
    if (this.#ended === null) {
      return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }))
    }
    const { error } = this.#ended
    // The error is told once; who asks again learns that it is over.
    this.#ended = { error: null }
    if (error !== null) return Promise.reject(error)
    return Promise.resolve({ done: true, value: undefined })
  }

  return(): Promise<IteratorResult<E, undefined>> {
    this.#kept.length = 0
    this.end(null)
    this.#onReturn(this)
    return Promise.resolve({ done: true, value: undefined })
  }
}

interface Waiting<E> {
  resolve(result: IteratorResult<E, undefined>): void
  reject(error: unknown): void
}

function isOf<E extends Tagged, T extends E['tag']>(event: E, tag: T): event is Of<E, T> {
  return event.tag === tag
}

/** One listener that throws must not keep the others from hearing; its error is the app's own. */
function call<E>(listener: Listener<E>, event: E): void {
  try {
    listener(event)
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}
