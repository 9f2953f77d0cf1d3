import { setTimeout as sleep } from 'node:timers/promises'
import { OtaError } from '../../core/base/errors.ts'
import { inBackground } from '../../core/base/resource.ts'
import { noop } from '../../core/base/noop.ts'
import { callDaemon, streamDaemonEvents } from '../../net/control/client.ts'
import { socketPath } from '../../host/launcher/unix-socket.ts'
import { requireLinux } from '../../host/system/packaged-host.ts'
import { EventStream } from './event-stream.ts'
import type { ConnectOptions, NodeEvent, NodeLink, NodeStatus, NodeWhy } from './connect-types.ts'

const reconnectDelayMs = 500

/**
 * Connects to the node that runs this program through its home's control socket, and reconnects
 * when the daemon restarts. Throws `USAGE` if `home` is empty, and `UNSUPPORTED` except on Linux.
 */
export function connect({ home, signal }: ConnectOptions): NodeLink {
  if (home === '') throw new OtaError('USAGE', 'connect needs the home of a node')
  requireLinux('connect', 'it talks to ota-node; use subscribe or upswell/updater instead')
  const events = new EventStream<NodeEvent>()
  const closing = new AbortController()
  // Resolved on each use, because the home may be created or moved later.
  const socket = (): string => socketPath(`${home}/run`, 'ctl.sock')
  const get = (path: string): Promise<object> => callDaemon(socket(), { method: 'GET', path })
  const command = async (name: string, args: Readonly<Record<string, string>>): Promise<string> => {
    const call = { method: 'POST', path: `/command/${name}`, args } as const
    const { message } = (await callDaemon(socket(), call)) as { readonly message?: unknown }
    return typeof message === 'string' ? message : ''
  }
  const close = (): void => {
    closing.abort()
    events.end()
  }
  listen(socket, events, closing.signal).catch(inBackground)
  if (signal?.aborted === true) close()
  signal?.addEventListener('abort', close, { once: true })
  return {
    // A test checks that the daemon's response matches this type.
    status: async () => (await get('/status')) as NodeStatus,
    why: async (release = '') => (await get(`/why/${encodeURIComponent(release)}`)) as NodeWhy,
    on: (tag, listener) => events.on(tag, listener),
    once: (tag) => events.once(tag),
    apply: (release = '') => command('apply', release === '' ? {} : { release }),
    hold: async ({ untilMs, reason = '' } = {}) =>
      await command('hold', { reason, ...(untilMs !== undefined && { until: String(untilMs) }) }),
    unhold: () => command('unhold', {}),
    vote: (release, choice, reason = '') => command('vote', { release, choice, reason }),
    close,
    [Symbol.asyncIterator]: () => events.iterate()
  }
}

async function listen(
  socket: () => string,
  events: EventStream<NodeEvent>,
  signal: AbortSignal
): Promise<void> {
  let up = false
  const setConnected = (isConnected: boolean): void => {
    if (up !== isConnected) events.emit({ tag: 'link', up: isConnected })
    up = isConnected
  }
  const listener = {
    onOpen: () => setConnected(true),
    onEvent: (event: string, facts: object) => {
      const nodeEvent = toNodeEvent(event, new Map<string, unknown>(Object.entries(facts)))
      if (nodeEvent !== null) events.emit(nodeEvent)
    }
  }
  while (!signal.aborted) {
    await streamDaemonEvents(socket(), listener, signal)
    setConnected(false)
    // This timer keeps the process alive for callers that wait for events.
    await sleep(reconnectDelayMs, undefined, { signal }).catch(noop)
  }
}

/** Converts a daemon event to its public form; null for internal events. */
function toNodeEvent(event: string, facts: ReadonlyMap<string, unknown>): NodeEvent | null {
  const text = (key: string): string => {
    const value = facts.get(key)
    return typeof value === 'string' ? value : ''
  }
  const count = (key: string): number => Number(facts.get(key) ?? 0)
  const release = text('release')
  switch (event) {
    case 'edge':
      return { tag: 'state', state: text('state'), release: release || null }
    case 'progress': {
      const msLeft = facts.get('msLeft') === null ? null : count('msLeft')
      const [bytes, bytesNeeded] = [count('bytes'), count('bytesNeeded')]
      const [rate, peers] = [count('rate'), count('peers')]
      return { tag: 'progress', release, bytes, bytesNeeded, rate, peers, msLeft }
    }
    case 'report':
      return { tag: 'report', release, result: text('result'), reason: text('reason') || null }
    case 'rollout':
      return {
        tag: 'rollout',
        release: release || null,
        phase: text('phase'),
        stage: count('stage')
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
