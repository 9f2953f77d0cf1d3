/** Sends an HTTP request over a connection from `dial.ts`. */
import { Agent, request, type ClientRequestArgs, type IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import {
  authorityFiles,
  ignoredProxyNote,
  proxyFor,
  type Environment
} from '../../core/base/proxy-settings.ts'
import { SECOND } from '../../core/base/units.ts'
import { basicAuthorization } from '../../core/base/url-login.ts'
import { describeFailure, dialServer, proxyHeaders, proxyRefusal } from './dial.ts'

export interface HttpRequest {
  readonly method?: 'GET' | 'POST'
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  /** The proxy settings and certificate authorities. */
  readonly env: Environment
  /** Ends the request, also while its response is being read. */
  readonly signal: AbortSignal
}

interface Route {
  /** Requests with the same name may share a connection. */
  readonly name: string
  readonly open: () => Promise<Socket>
}

type RoutedArgs = ClientRequestArgs & { readonly route: Route }

/** Keeps idle connections for reuse, as Node's default agent does. */
class RouteAgent extends Agent {
  override getName({ route }: RoutedArgs): string {
    return route.name
  }

  override createConnection(
    { route }: RoutedArgs,
    onOpened: (error: Error | null, socket: Socket) => void = noop
  ): undefined {
    const fail = onOpened as (error: unknown) => void
    route.open().then((socket) => onOpened(null, socket.setNoDelay(true)), fail)
  }
}

const agent = new RouteAgent({ keepAlive: true, timeout: 5 * SECOND })

/**
 * A login in `url` is sent as Basic authentication. Throws `NO_PEERS` if no response arrives,
 * `NO_PERMISSION` if the proxy refuses its login, and `CONFIG_INVALID` for a bad proxy setting.
 */
export async function sendRequest(url: URL, options: HttpRequest): Promise<IncomingMessage> {
  const proxy = proxyFor(url, options.env)
  try {
    const response = await send(url, proxy, options)
    if (proxy === null || response.statusCode !== 407) return response
    response.destroy()
    throw proxyRefusal(proxy, url, response)
  } catch (cause) {
    const route = proxy === null ? '' : ` through the proxy ${proxy.host}`
    const reason = describeFailure(cause) + ignoredProxyNote(url, options.env)
    const code = isOtaError(cause) ? cause.code : 'NO_PEERS'
    throw new OtaError(code, `the server is unreachable${route}: ${reason}`, { cause })
  }
}

function send(url: URL, proxy: URL | null, options: HttpRequest): Promise<IncomingMessage> {
  const { method = 'GET', body, env, signal } = options
  // Many proxies tunnel only to port 443, so they are given plain HTTP to forward.
  const forwarder = url.protocol === 'http:' ? proxy : null
  const route: Route = {
    name: JSON.stringify([url.origin, proxy?.href, authorityFiles(env)]),
    open: () =>
      dialServer(forwarder ?? url, { proxy: forwarder === null ? proxy : null, env, signal })
  }
  const authorization = basicAuthorization(url)
  const headers = {
    host: url.host,
    ...(authorization !== null && { authorization }),
    ...(forwarder !== null && proxyHeaders(forwarder)),
    ...options.headers
  }
  const path = `${forwarder === null ? '' : url.origin}${url.pathname}${url.search}`
  const args: RoutedArgs = { method, path, headers, agent, route }
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const sent = request(args, resolve).on('error', reject).end(body)
    // The `signal` option would also close a connection that has been returned to the pool.
    signal.addEventListener('abort', () => sent.destroy(), { once: true })
  })
}
