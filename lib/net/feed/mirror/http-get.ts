/** GET requests with proxies, redirects and content decoding. Loaded on the first request. */
import type { Agent, IncomingMessage } from 'node:http'
import { pipeline, type Readable } from 'node:stream'
import { createBrotliDecompress, createUnzip } from 'node:zlib'
import { errorCode, errorMessage, OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { proxyFor } from '../../../core/base/proxy-settings.ts'

const maxRedirects = 5
const redirectStatuses: readonly unknown[] = [301, 302, 303, 307, 308]

interface RequestOptions {
  readonly headers: Readonly<Record<string, string>>
  readonly signal: AbortSignal
}

/**
 * Follows redirects within the origin and from HTTP to HTTPS on the same host. Any other throws
 * `UNSUPPORTED`: a mirror must not direct requests or credentials to another service.
 */
export async function httpGet(address: string, options: RequestOptions): Promise<IncomingMessage> {
  let url = new URL(address)
  for (let redirects = 0; redirects <= maxRedirects; redirects++) {
    const response = await send(url, options)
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

async function send(url: URL, { headers, signal }: RequestOptions): Promise<IncomingMessage> {
  const { get } = url.protocol === 'https:' ? await import('node:https') : await import('node:http')
  const proxy = proxyFor(url, process.env)
  const agent = proxy === null ? undefined : await proxyAgent(url, proxy, signal)
  signal.throwIfAborted()
  return await new Promise((resolve, reject) => {
    const request = get(url, { headers, agent }, resolve).on('error', (cause) => {
      const route = proxy === null ? '' : ` through the proxy ${proxy.host}`
      const reason = errorCode(cause) ?? errorMessage(cause)
      reject(new OtaError('NO_PEERS', `the server is unreachable${route}: ${reason}`, { cause }))
    })
    // The `signal` option would also close a connection that has been returned to the pool.
    signal.addEventListener('abort', () => request.destroy(), { once: true })
  })
}

/** The signal closes a connection to a proxy that has not answered yet. */
async function proxyAgent(url: URL, proxy: URL, signal: AbortSignal): Promise<Agent> {
  return url.protocol === 'https:'
    ? new (await import('https-proxy-agent')).HttpsProxyAgent(proxy, { signal })
    : new (await import('http-proxy-agent')).HttpProxyAgent(proxy, { signal })
}
