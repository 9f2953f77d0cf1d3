import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { request as httpRequest, type IncomingMessage } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { fromText, toText } from '../base/bytes.ts'
import { errorMessage } from '../base/errors.ts'
import { noop } from '../base/noop.ts'
import { formatDuration } from '../base/quantities.ts'
import { SerialQueue } from '../base/queue.ts'
import { sleep } from '../base/sleep.ts'
import { MINUTE, SECOND } from '../base/units.ts'
import type { PublisherContext } from '../publish/context.ts'
import type { FleetEvent } from './events.ts'

const requestTimeoutMs = 10 * SECOND
const retryMaxMs = 5 * MINUTE
const storedIdsMax = 1_000

type WebhookDeps = Pick<PublisherContext, 'clock' | 'disk' | 'paths'> & {
  readonly warn: (text: string) => void
}

/** Posts each event until it is accepted. Delivered ids are stored, so a restart repeats none. */
export class Webhook {
  readonly #deps: WebhookDeps
  readonly #url: URL
  readonly #path: string
  readonly #delivered = new Set<string>()
  readonly #pending = new Map<string, Promise<void>>()
  readonly #writes = new SerialQueue()
  readonly #closing = new AbortController()

  private constructor(deps: WebhookDeps, url: URL) {
    this.#deps = deps
    this.#url = url
    const digest = createHash('sha256').update(url.href).digest('hex')
    this.#path = `${deps.paths.home}/webhook-${digest.slice(0, 16)}`
  }

  static async open(deps: WebhookDeps, url: URL): Promise<Webhook> {
    const webhook = new Webhook(deps, url)
    const stored = await deps.disk.read(webhook.#path)
    if (stored !== null) for (const id of toText(stored).split('\n')) webhook.#delivered.add(id)
    return webhook
  }

  /** Ignores an event that was sent before. */
  send(event: FleetEvent): void {
    const { id } = event
    if (this.#delivered.has(id) || this.#pending.has(id)) return
    const delivery = this.#deliver(event)
      .catch((error: unknown) => this.#deps.warn(`webhook: ${errorMessage(error)}`))
      .finally(() => this.#pending.delete(id))
    this.#pending.set(id, delivery)
  }

  /** Stops retrying, and waits for requests in flight. */
  async close(): Promise<void> {
    this.#closing.abort()
    await Promise.all(this.#pending.values())
  }

  async #deliver(event: FleetEvent): Promise<void> {
    const { clock, disk, warn } = this.#deps
    const { signal } = this.#closing
    for (let delayMs = SECOND; ; delayMs = Math.min(retryMaxMs, 2 * delayMs)) {
      const failure = await post(this.#url, event).then(() => null, errorMessage)
      if (failure === null) break
      // The path of a webhook URL is usually its secret.
      warn(
        `webhook to ${this.#url.host} failed: ${failure}; retrying in ${formatDuration(delayMs)}`
      )
      await sleep(clock, delayMs, signal)
      if (signal.aborted) return
    }
    const ids = [...this.#delivered.add(event.id)].slice(-storedIdsMax)
    await this.#writes.run(() => disk.writeDurable(this.#path, fromText(ids.join('\n'))))
  }
}

async function post(url: URL, event: FleetEvent): Promise<void> {
  const request = (url.protocol === 'https:' ? httpsRequest : httpRequest)(url, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    signal: AbortSignal.timeout(requestTimeoutMs)
  })
  const [response] = (await once(request.end(JSON.stringify(event)), 'response')) as [
    IncomingMessage
  ]
  request.on('error', noop).destroy()
  const { statusCode = 0 } = response
  if (statusCode < 200 || statusCode > 299) throw new Error(`HTTP status ${statusCode}`)
}
