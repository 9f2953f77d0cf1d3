/** One webhook request, signed as the Standard Webhooks specification describes. */
import { createHmac } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { fromText, type Bytes } from '../../core/base/bytes.ts'
import { OtaError } from '../../core/base/errors.ts'
import { VERSION } from '../../core/base/package-version.ts'
import { SECOND } from '../../core/base/units.ts'
import { sendRequest } from '../../net/dial/http-request.ts'
import { retryDelayMs } from '../../net/feed/mirror/http-response.ts'
import type { FleetEvent } from './events.ts'
import { webhookBody, type WebhookFormat } from './webhook-formats.ts'

const requestTimeoutMs = 10 * SECOND
const maxResponseLength = 2_048

export interface WebhookTarget {
  readonly url: URL
  readonly format: WebhookFormat
  /** The signing key, or null to send unsigned requests. */
  readonly key: Bytes | null
}

export interface WebhookResponse {
  readonly status: number
  /** The start of the body, if the request was refused. */
  readonly body: string
  readonly retryAfterMs: number | null
}

/** Returns the signing key of a secret: `whsec_` followed by base64, or any other text as it is. */
export function signingKey(secret: string): Bytes {
  if (!secret.startsWith('whsec_')) return fromText(secret)
  const base64 = secret.slice('whsec_'.length)
  if (/^[A-Za-z\d+/]{2,}={0,2}$/.test(base64)) return Buffer.from(base64, 'base64')
  throw new OtaError('USAGE', 'the webhook secret starts with whsec_, but the rest is not base64')
}

export async function postEvent(
  { url, format, key }: WebhookTarget,
  event: FleetEvent,
  nowMs: number
): Promise<WebhookResponse> {
  const payload = webhookBody(format, event)
  const response = await sendRequest(url, {
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      'user-agent': `upswell/${VERSION}`,
      ...(key === null ? {} : signatureHeaders(key, event.id, payload, nowMs))
    },
    body: payload,
    env: process.env,
    signal: AbortSignal.timeout(requestTimeoutMs)
  })
  const { statusCode = 0 } = response
  const body = statusCode > 299 || format === 'teams' ? await readStart(response) : ''
  response.destroy()
  // A Teams connector answers 200 and reports the real status in the body.
  const [, reported] = /Teams endpoint returned HTTP error (\d{3})/.exec(body) ?? []
  const status = reported === undefined ? statusCode : Number(reported)
  return { status, body, retryAfterMs: retryDelayMs(response, nowMs) }
}

function signatureHeaders(
  key: Bytes,
  id: string,
  payload: string,
  nowMs: number
): Record<string, string> {
  const timestamp = Math.floor(nowMs / SECOND)
  const mac = createHmac('sha256', key).update(`${id}.${timestamp}.${payload}`).digest('base64')
  return { 'webhook-id': id, 'webhook-timestamp': `${timestamp}`, 'webhook-signature': `v1,${mac}` }
}

/** The status decides the outcome, so a body that breaks off is returned as far as it came. */
async function readStart(response: IncomingMessage): Promise<string> {
  if (response.destroyed) return ''
  let text = ''
  response.setEncoding('utf8').on('data', (chunk: string) => {
    text += chunk
    if (text.length >= maxResponseLength) response.destroy()
  })
  await new Promise((resolve) => response.on('error', resolve).on('close', resolve))
  return text.slice(0, maxResponseLength)
}
