/** Builds the public `Subscription` object around a `SubscriptionNode`, its event stream and its metrics. */

import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { inBackground } from '../../core/base/resource.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import type { FolderOwner } from '../../host/system/folder-owner.ts'
import { EventStream } from './event-stream.ts'
import { failureMessage } from './failure-notes.ts'
import { SubscriptionMetrics } from './metrics/subscription-metrics.ts'
import type { SubscriptionIo } from './components.ts'
import type { Subscription, SubscribeOptions } from './subscribe-types.ts'
import { subscribeOptionNames, checkOptionNames } from './option-names.ts'

/** `subscribe` with injected I/O, whose types the public declarations must not import. */
export function openSubscription(
  io: SubscriptionIo,
  options: SubscribeOptions,
  owner?: FolderOwner
): Subscription {
  const network = toZ32(parseJoin(options.network).network)
  if (options.folder === '') throw new OtaError('USAGE', 'subscribe needs a folder')
  // Programs share one object with `check`, and a subscription waits without limit anyway.
  checkOptionNames(options, [...subscribeOptionNames, 'timeoutMs'])
  const events = new EventStream()
  const metrics = new SubscriptionMetrics(io, options, events)
  const { node } = metrics
  const open = async (): Promise<void> => {
    owner?.require()
    await node.ready().catch((error: unknown) => {
      throw owner?.explain(error) ?? error
    })
  }
  const opened = open()
  opened.catch((error: unknown) => events.end(error))
  const closing = new AbortController()
  const close = async (): Promise<void> => {
    closing.abort()
    events.end()
    await metrics.close()
  }
  const onAbort = (): void => void close().catch(inBackground)
  if (options.signal?.aborted === true) onAbort()
  else options.signal?.addEventListener('abort', onAbort, { once: true, signal: closing.signal })
  return {
    network,
    ready: () => opened,
    on: (tag, listener) => events.on(tag, listener),
    once: (tag) => events.once(tag),
    releases: () => node.releases(),
    peers: () => node.peers(),
    params: () => node.params(),
    notices: () => node.notices(),
    freshness: () => node.freshness(),
    async fetch(release, folder, { reuse, signal: given } = {}) {
      const signal = given === undefined ? closing.signal : AbortSignal.any([given, closing.signal])
      try {
        await node.fetch(release, folder, { reuse: reuse ?? [], signal })
      } catch (error) {
        if (isOtaError(error, 'HEALTH_FAILED') && !closing.signal.aborted)
          node.failed(release, 'health', failureMessage(error))
        throw error
      }
    },
    running: (release) => node.running(release),
    runs: () => node.runs(),
    eras: () => node.eras(),
    count: (counter, value) => node.count(counter, value),
    vote: (release, choice, reason = '') => node.vote(release, choice, reason),
    failed: (release, cause, message) => node.failed(release, cause, failureMessage(message)),
    metric: (name, value) => metrics.add(name, value),
    suspend: () => node.setSuspended(true),
    resume: () => node.setSuspended(false),
    close,
    [Symbol.asyncIterator]: () => events.iterate()
  }
}
