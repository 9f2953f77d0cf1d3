import { readFileSync } from 'node:fs'

/** An era's status, as given in the node's era list and on the control stream. */
export type EraStatus = 'announced' | 'dated' | 'active' | 'off'

/** Lets an app switch behaviour when a network-wide era begins. */
export interface Era {
  /** The most recently activated era, or null. */
  current(): string | null
  /** Whether the era is active. */
  has(name: string): boolean
  /** Names of the active eras, in order of activation. */
  readonly active: readonly string[]
  /** When an announced era begins: `time:N` (unix ms) or `height:N`; null if not yet scheduled. */
  date(name: string): string | null
  /**
   * Calls `fn` once with each era's name when it begins (`switch`) or first becomes known
   * (`announced`). Returns a function that unsubscribes.
   */
  on(event: 'switch' | 'announced', fn: (name: string) => void): () => void
  /**
   * Reports a counter, such as the height of the next block. An era scheduled for that value begins
   * before this returns, so every node switches at the same block.
   */
  count(counter: string, value: number): void
}

/** Tracks eras from the node's messages. */
export class EraTracker implements Era {
  readonly #reportCounter: (counter: string, value: number) => void
  readonly #active: string[] = []
  readonly #dates = new Map<string, string | null>()
  readonly #listeners = { switch: new Set<Listener>(), announced: new Set<Listener>() }

  /** `list` is the content of the node's era file at startup. */
  constructor(list: string, reportCounter: (counter: string, value: number) => void) {
    this.#reportCounter = reportCounter
    for (const line of list.split('\n')) {
      const [status = '', name = '', date = ''] = line.split(' ')
      if (name !== '' && isListedStatus(status)) this.update(status, name, date)
    }
  }

  get active(): readonly string[] {
    return [...this.#active]
  }

  current(): string | null {
    return this.#active.at(-1) ?? null
  }

  has(name: string): boolean {
    return this.#active.includes(name)
  }

  date(name: string): string | null {
    return this.#dates.get(name) ?? null
  }

  on(event: 'switch' | 'announced', fn: Listener): () => void {
    this.#listeners[event].add(fn)
    return () => this.#listeners[event].delete(fn)
  }

  count(counter: string, value: number): void {
    for (const [name, date] of this.#dates) {
      const [source, threshold] = date?.split(':') ?? []
      const usesCounter = source === counter && counter !== 'time'
      if (usesCounter && value >= Number(threshold)) this.update('active', name, '')
    }
    this.#reportCounter(counter, value)
  }

  /** Applies a status message. Idempotent; an active era never ends. */
  update(status: EraStatus, name: string, date: string): void {
    if (this.has(name)) return
    if (status === 'active') {
      this.#dates.delete(name)
      this.#active.push(name)
      for (const fn of this.#listeners.switch) fn(name)
      return
    }
    const isNew = !this.#dates.has(name)
    if (status === 'off') this.#dates.delete(name)
    else this.#dates.set(name, date === '' ? null : date)
    if (isNew && status !== 'off') for (const fn of this.#listeners.announced) fn(name)
  }
}

type Listener = (name: string) => void

function isListedStatus(text: string): text is EraStatus {
  return text === 'announced' || text === 'dated' || text === 'active'
}

/** Reads the node's era file; empty if the process is unsupervised or the file is unreadable. */
export function readEras(env: NodeJS.ProcessEnv): string {
  const path = env['OTA_ERAS'] ?? ''
  if (path === '') return ''
  try {
    return readFileSync(path, 'utf8')
  } catch (error) {
    if (error instanceof Error && 'code' in error) return ''
    throw error
  }
}
