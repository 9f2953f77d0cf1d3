import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { inBackground } from '../../core/base/resource.ts'
import type { ParamValue } from '../../core/records/ota-json/types.ts'
import { parseJoin } from '../../core/trust/join-string.ts'
import { toZ32 } from '../../core/trust/z32.ts'
import { EventStream } from './event-stream.ts'
import { SubscriptionNode } from './subscription-node.ts'
import { createIo } from './components.ts'
import type {
  EraInfo,
  FailureCause,
  FetchOptions,
  Freshness,
  PeerInfo,
  ReleaseInfo,
  SubscribeOptions,
  Subscription,
  SubscriptionEvent,
  SubscriptionEventOf,
  SubscriptionEventTag,
  VoteChoice
} from './subscribe-types.ts'

/**
 * Subscribes to a network's releases. Opening starts immediately; errors surface through `ready()`
 * and the first iteration. Throws `USAGE` for an invalid join string.
 */
export function subscribe(options: SubscribeOptions): Subscription {
  return new NetworkSubscription(options)
}

class NetworkSubscription implements Subscription {
  readonly network: string
  readonly #events = new EventStream()
  readonly #node: SubscriptionNode
  readonly #opened: Promise<void>
  readonly #abort = new AbortController()

  constructor(options: SubscribeOptions) {
    this.network = toZ32(parseJoin(options.network).network)
    if (options.folder === '') throw new OtaError('USAGE', 'subscribe needs a folder')
    const platform = options.platform ?? `${process.platform}-${process.arch}`
    const deps = { platform, events: this.#events }
    this.#node = new SubscriptionNode(createIo(options), options, deps)
    this.#opened = this.#node.ready()
    this.#opened.catch((error: unknown) => this.#events.end(error))
    this.#closeOnAbort(options.signal)
  }

  ready(): Promise<void> {
    return this.#opened
  }

  on<T extends SubscriptionEventTag>(
    tag: T,
    listener: (event: SubscriptionEventOf<T>) => void
  ): () => void {
    return this.#events.on(tag, listener)
  }

  async once<T extends SubscriptionEventTag>(tag: T): Promise<SubscriptionEventOf<T>> {
    return await this.#events.once(tag)
  }

  releases(): readonly ReleaseInfo[] {
    return this.#node.releases()
  }

  peers(): readonly PeerInfo[] {
    return this.#node.peers()
  }

  params(): Readonly<Record<string, ParamValue>> {
    return this.#node.params()
  }

  freshness(): Freshness {
    return this.#node.freshness()
  }

  async fetch(release: string, folder: string, options: FetchOptions = {}): Promise<void> {
    const closeSignal = this.#abort.signal
    const signal =
      options.signal === undefined ? closeSignal : AbortSignal.any([options.signal, closeSignal])
    try {
      await this.#node.fetch(release, folder, { reuse: options.reuse ?? [], signal })
    } catch (error) {
      if (isOtaError(error, 'HEALTH_FAILED') && !closeSignal.aborted) this.failed(release, 'health')
      throw error
    }
  }

  running(release: string | null): void {
    this.#node.running(release)
  }

  runs(): string | null {
    return this.#node.runs()
  }

  eras(): readonly EraInfo[] {
    return this.#node.eras()
  }

  count(counter: string, value: number): void {
    this.#node.count(counter, value)
  }

  async vote(release: string, choice: VoteChoice, reason = ''): Promise<boolean> {
    return await this.#node.vote(release, choice, reason)
  }

  failed(release: string, cause: FailureCause): void {
    this.#node.failed(release, cause)
  }

  async suspend(): Promise<void> {
    await this.#node.setSuspended(true)
  }

  async resume(): Promise<void> {
    await this.#node.setSuspended(false)
  }

  async close(): Promise<void> {
    this.#abort.abort()
    this.#events.end()
    await this.#node.close()
  }

  [Symbol.asyncIterator](): AsyncIterator<SubscriptionEvent, undefined> {
    return this.#events.iterate()
  }

  #closeOnAbort(signal: AbortSignal | undefined): void {
    if (signal === undefined) return
    const end = (): void => {
      this.close().catch(inBackground)
    }
    if (signal.aborted) end()
    else signal.addEventListener('abort', end, { once: true, signal: this.#abort.signal })
  }
}
