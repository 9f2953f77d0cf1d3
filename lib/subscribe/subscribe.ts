import { OtaError, type Facts } from '../base/errors.ts'
import { inBackground } from '../base/life.ts'
import { realClock } from '../host/clock.ts'
import { realDice } from '../host/dice.ts'
import { realDisk } from '../host/disk.ts'
import type { ParamValue } from '../records/ota-json/types.ts'
import { parseJoin } from '../trust/join.ts'
import { toName } from '../trust/names.ts'
import { Events } from './events.ts'
import { Follower } from './follower.ts'
import type { Machine } from './parts.ts'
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
} from './subscription.ts'

/**
 * Follows one network: opening begins at once, and what goes wrong is told by `ready()` and by the
 * first iteration. Throws `USAGE` for a join string that cannot be read.
 */
export function subscribe(options: SubscribeOptions): Subscription {
  return new Subscribed(options)
}

class Subscribed implements Subscription {
  readonly network: string
  readonly #events = new Events()
  readonly #follower: Follower
  readonly #opened: Promise<void>
  readonly #ending = new AbortController()

  constructor(options: SubscribeOptions) {
    this.network = toName(parseJoin(options.network).network)
    if (options.folder === '') throw new OtaError('USAGE', 'subscribe needs a folder')
    const platform = options.platform ?? `${process.platform}-${process.arch}`
    const given = { platform, events: this.#events }
    this.#follower = new Follower(machineOf(options), options, given)
    this.#opened = this.#follower.ready()
    this.#opened.catch((error: unknown) => this.#events.end(error))
    this.#endWith(options.signal)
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
    return this.#follower.releases()
  }

  peers(): readonly PeerInfo[] {
    return this.#follower.peers()
  }

  params(): Readonly<Record<string, ParamValue>> {
    return this.#follower.params()
  }

  freshness(): Freshness {
    return this.#follower.freshness()
  }

  async fetch(release: string, folder: string, options: FetchOptions = {}): Promise<void> {
    const mine = this.#ending.signal
    const signal = options.signal === undefined ? mine : AbortSignal.any([options.signal, mine])
    await this.#follower.fetch(release, folder, { ...options, signal })
  }

  running(release: string | null): void {
    this.#follower.running(release)
  }

  runs(): string | null {
    return this.#follower.runs()
  }

  eras(): readonly EraInfo[] {
    return this.#follower.eras()
  }

  count(counter: string, value: number): void {
    this.#follower.count(counter, value)
  }

  async vote(release: string, choice: VoteChoice, reason = ''): Promise<boolean> {
    return await this.#follower.vote(release, choice, reason)
  }

  failed(release: string, cause: FailureCause): void {
    this.#follower.failed(release, cause)
  }

  async suspend(): Promise<void> {
    await this.#follower.sleep(true)
  }

  async resume(): Promise<void> {
    await this.#follower.sleep(false)
  }

  async close(): Promise<void> {
    this.#ending.abort()
    this.#events.end()
    await this.#follower.close()
  }

  [Symbol.asyncIterator](): AsyncIterator<SubscriptionEvent, undefined> {
    return this.#events.iterate()
  }

  #endWith(signal: AbortSignal | undefined): void {
    if (signal === undefined) return
    const end = (): void => {
      this.close().catch(inBackground)
    }
    if (signal.aborted) end()
    else signal.addEventListener('abort', end, { once: true, signal: this.#ending.signal })
  }
}

function machineOf({ log }: SubscribeOptions): Machine {
  const tell = (event: string, facts?: Facts): void => log?.(event, facts)
  return { clock: realClock(), dice: realDice(), disk: realDisk(), log: tell }
}
