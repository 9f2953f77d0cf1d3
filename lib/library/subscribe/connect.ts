import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import { inBackground } from '../../core/base/resource.ts'
import { noop } from '../../core/base/noop.ts'
import { callDaemon, streamDaemonEvents } from '../../net/control/client.ts'
import { socketPath } from '../../host/launcher/socket-path.ts'
import { requireLinux } from '../../host/system/linux-only.ts'
import { EventStream } from './event-stream.ts'
import type { VoteChoice } from './subscribe-types.ts'
import type { ConnectOptions, NodeEvent, NodeLink, NodeStatus, NodeWhy } from './connect-types.ts'

const reconnectDelayMs = 500

/**
 * Connects to the node that runs this program through its home's control socket, and reconnects
 * when the daemon restarts. Throws `USAGE` if `home` is empty, and `UNSUPPORTED` except on Linux.
 */
export function connect({ home, signal }: ConnectOptions): NodeLink {
  if (home === '') throw new OtaError('USAGE', 'connect needs the home of a node')
  requireLinux('connect', 'it talks to ota-node; use subscribe or upswell/updater instead')
  const link = new DaemonLink(home)
  if (signal?.aborted === true) link.close()
  signal?.addEventListener('abort', () => link.close(), { once: true })
  return link
}

class DaemonLink implements NodeLink {
  readonly #home: string
  readonly #events = new EventStream<NodeEvent>()
  readonly #abort = new AbortController()

  constructor(home: string) {
    this.#home = home
    this.#listen().catch(inBackground)
  }

  async status(): Promise<NodeStatus> {
    // A test checks that the daemon's response matches this type.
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
    return await this.#command('apply', release === '' ? {} : { release })
  }

  async hold(options: { untilMs?: number; reason?: string } = {}): Promise<string> {
    const { untilMs, reason = '' } = options
    return await this.#command('hold', {
      reason,
      ...(untilMs === undefined ? {} : { until: String(untilMs) })
    })
  }

  async unhold(): Promise<string> {
    return await this.#command('unhold', {})
  }

  async vote(release: string, choice: VoteChoice, reason = ''): Promise<string> {
    return await this.#command('vote', { release, choice, reason })
  }

  close(): void {
    this.#abort.abort()
    this.#events.end()
  }

  [Symbol.asyncIterator](): AsyncIterator<NodeEvent, undefined> {
    return this.#events.iterate()
  }

  /** Resolved on each use, because the home may be created or moved later. */
  get #socket(): string {
    return socketPath(`${this.#home}/run`, 'ctl.sock')
  }

  async #command(name: string, args: Readonly<Record<string, string>>): Promise<string> {
    const call = { method: 'POST', path: `/command/${name}`, args } as const
    const { message } = (await callDaemon(this.#socket, call)) as { readonly message?: unknown }
    return typeof message === 'string' ? message : ''
  }

  async #listen(): Promise<void> {
    const { signal } = this.#abort
    let up = false
    const setConnected = (isConnected: boolean): void => {
      if (up !== isConnected) this.#events.emit({ tag: 'link', up: isConnected })
      up = isConnected
    }
    const listener = {
      onOpen: () => setConnected(true),
      onEvent: (event: string, facts: object) => {
        const nodeEvent = toNodeEvent(event, new Map<string, unknown>(Object.entries(facts)))
        if (nodeEvent !== null) this.#events.emit(nodeEvent)
      }
    }
    while (!signal.aborted) {
      await streamDaemonEvents(this.#socket, listener, signal)
      setConnected(false)
      // This timer keeps the process alive for callers that wait for events.
      await sleep(reconnectDelayMs, undefined, { signal }).catch(noop)
    }
  }
}

type Facts = ReadonlyMap<string, unknown>

/** Converts a daemon event to its public form; null for internal events. */
function toNodeEvent(event: string, facts: Facts): NodeEvent | null {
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
