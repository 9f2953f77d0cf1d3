import { createHash } from 'node:crypto'
import { backoffMs } from '../../core/base/backoff.ts'
import { fromText, toText, type Bytes } from '../../core/base/bytes.ts'
import { errorMessage } from '../../core/base/errors.ts'
import { formatDuration } from '../../core/base/quantities.ts'
import { SerialQueue } from '../../core/base/queue.ts'
import { sleep } from '../../core/base/sleep.ts'
import { MINUTE, SECOND } from '../../core/base/units.ts'
import type { PublisherContext } from '../context.ts'
import type { FleetEvent } from './events.ts'
import { formatOfRefusal, formatOfUrl, type WebhookFormat } from './webhook-formats.ts'
import { postEvent, type WebhookResponse, type WebhookTarget } from './webhook-request.ts'

const retryBackoff = { leastMs: SECOND, mostMs: 5 * MINUTE }
const storedIdsMax = 1_000
/** Slack allows one message a second, and the other services more. */
const chatIntervalMs = SECOND

type WebhookDeps = Pick<PublisherContext, 'clock' | 'disk' | 'paths'> & {
  readonly warn: (text: string) => void
}

export interface WebhookOptions {
  readonly url: URL
  /** Null chooses by the URL, or else by how the receiver refuses `json`. */
  readonly format: WebhookFormat | null
  readonly key: Bytes | null
}

type Outcome = 'delivered' | 'stopped' | { readonly failure: string }

/** Posts each event until it is accepted or outdated. Delivered ids are stored, so a restart repeats none. */
export class Webhook {
  readonly #deps: WebhookDeps
  readonly #isFormatFixed: boolean
  readonly #path: string
  readonly #delivered = new Set<string>()
  readonly #pending = new Map<string, Promise<void>>()
  readonly #requests = new SerialQueue()
  readonly #writes = new SerialQueue()
  readonly #closing = new AbortController()
  #target: WebhookTarget
  /** The steady time before which no request is sent. */
  #notBeforeMs = 0
  /** The time of the newest delivered event on each topic. */
  readonly #newestMs = new Map<string, number>()

  private constructor(deps: WebhookDeps, { url, format, key }: WebhookOptions) {
    this.#deps = deps
    this.#target = { url, format: format ?? formatOfUrl(url), key }
    this.#isFormatFixed = format !== null || this.#target.format !== 'json'
    const digest = createHash('sha256').update(url.href).digest('hex')
    this.#path = `${deps.paths.home}/webhook-${digest.slice(0, 16)}`
  }

  static async open(deps: WebhookDeps, options: WebhookOptions): Promise<Webhook> {
    const webhook = new Webhook(deps, options)
    const stored = await deps.disk.read(webhook.#path)
    if (stored !== null) for (const id of toText(stored).split('\n')) webhook.#delivered.add(id)
    return webhook
  }

  /** Returns false, and does nothing, for an event that was sent before. */
  send(event: FleetEvent): boolean {
    const { id } = event
    if (this.#delivered.has(id) || this.#pending.has(id)) return false
    const delivery = this.#deliver(event)
      .catch((error: unknown) => this.#deps.warn(`webhook: ${errorMessage(error)}`))
      .finally(() => this.#pending.delete(id))
    this.#pending.set(id, delivery)
    return true
  }

  /** Posts an event without retrying or recording it. Returns why that failed, or null. */
  async sendOnce(event: FleetEvent): Promise<string | null> {
    const outcome = await this.#try(event)
    if (outcome === 'delivered') return null
    return outcome === 'stopped' ? 'it does not exist' : outcome.failure
  }

  /** Stops retrying, and waits for the request in flight. */
  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all(this.#pending.values())
  }

  /** Backs off outside the queue, so that an event that is always refused delays no other. */
  async #deliver(event: FleetEvent): Promise<void> {
    const { clock, disk } = this.#deps
    for (let tries = 1; ; tries++) {
      const outcome = await this.#try(event)
      if (outcome === 'delivered') break
      if (outcome === 'stopped') return
      const delayMs = backoffMs(tries, retryBackoff)
      this.#warn(`failed: ${outcome.failure}; retrying in ${formatDuration(delayMs)}`)
      await sleep(clock, delayMs, this.#closing.signal)
    }
    const ids = [...this.#delivered.add(event.id)].slice(-storedIdsMax)
    await this.#writes.run(() => disk.writeDurable(this.#path, fromText(ids.join('\n'))))
  }

  async #try(event: FleetEvent): Promise<Outcome> {
    return await this.#requests
      .run(() => this.#attempt(event))
      .catch((error: unknown) => ({ failure: errorMessage(error) }))
  }

  /** Waits out `Retry-After` inside the queue, since it applies to every event. */
  async #attempt(event: FleetEvent): Promise<Outcome> {
    // A newer event has overtaken it, and an all-clear must not follow the alarm that has replaced it.
    if (event.atMs < (this.#newestMs.get(topicOf(event)) ?? 0)) return 'delivered'
    let target = this.#target
    for (;;) {
      const response = await this.#post(target, event)
      if (response === null) return 'stopped'
      const { status, body, retryAfterMs } = response
      if (status >= 200 && status <= 299) {
        this.#target = target
        for (const topic of [topicOf(event), ...(event.problems ? ['problems'] : [])])
          this.#newestMs.set(topic, Math.max(event.atMs, this.#newestMs.get(topic) ?? 0))
        return 'delivered'
      }
      const failure = describeRefusal(response)
      const maySwitch = !this.#isFormatFixed && target.format === 'json'
      const format = maySwitch ? formatOfRefusal(target.url, status, body) : null
      if (retryAfterMs !== null) {
        this.#warn(`failed: ${failure}; retrying in ${formatDuration(retryAfterMs)}`)
      } else if (format !== null) {
        this.#warn(`refused the JSON event: ${failure}; trying --webhook-format ${format}`)
        target = { ...target, format }
      } else if (target.format === 'discord' && status === 404) {
        // Discord blocks addresses that keep calling a deleted webhook.
        this.#warn('does not exist; no more events will be sent')
        this.#closing.abort()
      } else return { failure }
    }
  }

  /** Returns null if the webhook was closed first. */
  async #post(target: WebhookTarget, event: FleetEvent): Promise<WebhookResponse | null> {
    const { clock } = this.#deps
    const { signal } = this.#closing
    const waitMs = this.#notBeforeMs - clock.steadyMs()
    if (waitMs > 0) await sleep(clock, waitMs, signal)
    if (signal.aborted) return null
    const response = await postEvent(target, event, clock.wallMs())
    const intervalMs = target.format === 'json' ? 0 : chatIntervalMs
    this.#notBeforeMs = clock.steadyMs() + (response.retryAfterMs ?? intervalMs)
    return response
  }

  /** Names only the host, because the path of a webhook URL is usually its secret. */
  #warn(text: string): void {
    this.#deps.warn(`webhook to ${this.#target.url.host} ${text}`)
  }
}

/**
 * An event outdates the earlier ones on its topic. That is its channel or, without one, its name up to the
 * first dash: `problems-ended` has the topic `problems`.
 */
function topicOf({ event, channel }: FleetEvent): string {
  return channel === undefined ? event.replace(/-.*/, '') : `channel ${channel}`
}

/** Quotes only an error code such as Slack's, because other bodies can repeat the URL. */
function describeRefusal({ status, body }: WebhookResponse): string {
  return `HTTP status ${status}${/^[a-z]+(?:_[a-z]+){1,5}$/.test(body) ? ` (${body})` : ''}`
}
