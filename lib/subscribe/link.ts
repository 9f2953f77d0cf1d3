import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../base/errors.ts'
import { inBackground } from '../base/life.ts'
import { noop } from '../base/noop.ts'
import { callDaemon, hearDaemon } from '../control/client.ts'
import { socketPath } from '../host/launcher/socket-path.ts'
import { Events } from './events.ts'
import type { VoteChoice } from './subscription.ts'
import type { ConnectOptions, NodeEvent, NodeLink, NodeStatus, NodeWhy } from './link-types.ts'

/** A daemon that was replaced is back within a few of these. */
const againMs = 500

/**
 * Speaks with the node that runs this program, over the control socket of its home. It begins at
 * once and stays through restarts of the daemon. Throws `USAGE` without a home.
 */
export function connect({ home, signal }: ConnectOptions): NodeLink {
  if (home === '') throw new OtaError('USAGE', 'connect needs the home of a node')
  const link = new Link(home)
  if (signal?.aborted === true) link.close()
  signal?.addEventListener('abort', () => link.close(), { once: true })
  return link
}

class Link implements NodeLink {
  readonly #home: string
  readonly #events = new Events<NodeEvent>()
  readonly #ending = new AbortController()

  constructor(home: string) {
    this.#home = home
    this.#listen().catch(inBackground)
  }

  async status(): Promise<NodeStatus> {
    // The daemon's own answer; a test holds the two shapes together.
    return (await callDaemon(this.#socket, { method: 'GET', path: '/status' })) as NodeStatus
  }

  async why(release = ''): Promise<NodeWhy> {
    const path = `/why/${encodeURIComponent(release)}`
    return (await callDaemon(this.#socket, { method: 'GET', path })) as NodeWhy
  }

  on<T extends NodeEvent['tag']>(
    tag: T,
    listener: (event: Extract<NodeEvent, { readonly tag: T }>) => void
  ): () => void {
    return this.#events.on(tag, listener)
  }

  async once<T extends NodeEvent['tag']>(tag: T): Promise<Extract<NodeEvent, { readonly tag: T }>> {
    return await this.#events.once(tag)
  }

  async apply(release = ''): Promise<string> {
    return await this.#say('apply', release === '' ? {} : { release })
  }

  async hold(options: { untilMs?: number; reason?: string } = {}): Promise<string> {
    const { untilMs, reason = '' } = options
    return await this.#say('hold', {
      reason,
      ...(untilMs === undefined ? {} : { until: String(untilMs) })
    })
  }

  async unhold(): Promise<string> {
    return await this.#say('unhold', {})
  }

  async vote(release: string, choice: VoteChoice, reason = ''): Promise<string> {
    return await this.#say('vote', { release, choice, reason })
  }

  close(): void {
    this.#ending.abort()
    this.#events.end()
  }

  [Symbol.asyncIterator](): AsyncIterator<NodeEvent, undefined> {
    return this.#events.iterate()
  }

  /** Found anew each time: a home may be made, or moved, while this program runs. */
  get #socket(): string {
    return socketPath(`${this.#home}/run`, 'ctl.sock')
  }

  async #say(word: string, args: Readonly<Record<string, string>>): Promise<string> {
    const call = { method: 'POST', path: `/command/${word}`, args } as const
    const { message } = (await callDaemon(this.#socket, call)) as { readonly message?: unknown }
    return typeof message === 'string' ? message : ''
  }

  async #listen(): Promise<void> {
    const { signal } = this.#ending
    let up = false
    const tell = (now: boolean): void => {
      if (up !== now) this.#events.emit({ tag: 'link', up: now })
      up = now
    }
    const hearer = {
      onOpen: () => tell(true),
      onEvent: (event: string, facts: object) => {
        const told = eventOf(event, new Map<string, unknown>(Object.entries(facts)))
        if (told !== null) this.#events.emit(told)
      }
    }
    while (!signal.aborted) {
      await hearDaemon(this.#socket, hearer, signal)
      tell(false)
      // This timer keeps the process alive for callers that wait for events.
      await sleep(againMs, undefined, { signal }).catch(noop)
    }
  }
}

type Facts = ReadonlyMap<string, unknown>

/** The daemon's events that are for apps; others are its own matter. */
function eventOf(event: string, facts: Facts): NodeEvent | null {
  const text = (key: string): string => {
    const value = facts.get(key)
    return typeof value === 'string' ? value : ''
  }
  const count = (key: string): number => Number(facts.get(key) ?? 0)
  const release = text('release')
  switch (event) {
    case 'edge':
      return { tag: 'state', state: text('state'), release: release === '' ? null : release }
    case 'progress': {
      const msLeft = facts.get('msLeft') === null ? null : count('msLeft')
      const [bytes, bytesNeeded] = [count('bytes'), count('bytesNeeded')]
      const [rate, peers] = [count('rate'), count('peers')]
      return { tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft }
    }
    case 'report': {
      const reason = text('reason')
      const result = text('result')
      return { tag: 'report', release, result, reason: reason === '' ? null : reason }
    }
    case 'rollout': {
      const [phase, stage] = [text('phase'), count('stage')]
      return { tag: 'rollout', release: release === '' ? null : release, phase, stage }
    }
    case 'halted':
    case 'completed':
      return { tag: event, release }
    case 'era':
      return { tag: 'era', name: text('era'), phase: text('phase') }
    case 'alarm':
      return { tag: 'alarm', code: text('code'), text: text('text') }
    case 'over':
      return { tag: 'over', code: text('code') }
    default:
      return null
  }
}
