/** GET requests with redirects and content decoding. Loaded on the first request. */
import type { IncomingMessage } from 'node:http'
import { pipeline, type Readable } from 'node:stream'
import { createBrotliDecompress, createUnzip } from 'node:zlib'
import { OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { sendRequest, type HttpRequest } from '../../dial/http-request.ts'

const maxRedirects = 5
const redirectStatuses: readonly unknown[] = [301, 302, 303, 307, 308]

/**
 * Follows redirects within the origin and from HTTP to HTTPS on the same host. Any other throws
 * `UNSUPPORTED`: a mirror must not direct requests or credentials to another service.
 */
export async function httpGet(address: string, options: HttpRequest): Promise<IncomingMessage> {
  let url = new URL(address)
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const response = await sendRequest(url, options)
    const { location } = response.headers
    if (!redirectStatuses.includes(response.statusCode) || location === undefined) return response
    response.destroy()
    const next = URL.canParse(location, url.href) ? new URL(location, url) : null
    if (next === null || ![url.origin, `https://${url.host}`].includes(next.origin)) {
      const target = next?.origin.slice(0, 200) ?? 'an invalid address'
      throw new OtaError(
        'UNSUPPORTED',
        `it redirects to ${target}; only same-origin redirects are followed`
      )
    }
    url = next
  }
  throw new OtaError('UNSUPPORTED', `it redirects more than ${maxRedirects} times`)
}

/** The decoded body. Some servers compress it although the request asked them not to. */
export function decodedBody(response: IncomingMessage): Readable {
  const encoding = response.headers['content-encoding']?.toLowerCase() ?? ''
  if (encoding === 'br') return pipeline(response, createBrotliDecompress(), noop)
  const isZipped = ['gzip', 'x-gzip', 'deflate'].includes(encoding)
  return isZipped ? pipeline(response, createUnzip(), noop) : response
}
