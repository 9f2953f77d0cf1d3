/** Opens the TCP connections to peers, mirrors and webhooks, directly or through an HTTP proxy. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import { errorCode, errorMessage, isOtaError, OtaError } from '../../core/base/errors.ts'
import { noop } from '../../core/base/noop.ts'
import {
  portOf,
  proxyVariable,
  withoutBrackets,
  type Environment
} from '../../core/base/proxy-settings.ts'
import { basicAuthorization } from '../../core/base/url-login.ts'
import { connectHost } from './connect.ts'

export interface DialOptions {
  /** The result of `proxyFor`. */
  readonly proxy: URL | null
  /** Names the files of private certificate authorities. */
  readonly env: Environment
  /** Gives up the attempt. It does not close a connection that has been returned. */
  readonly signal: AbortSignal
}

const causes: Readonly<Record<string, string>> = {
  ABORT_ERR: 'no answer',
  ETIMEDOUT: 'no answer',
  ECONNREFUSED: 'the connection was refused',
  ENOTFOUND: 'the host name was not found',
  EAI_AGAIN: 'the host name could not be resolved',
  ENETUNREACH: 'this machine has no route to it',
  EHOSTUNREACH: 'the host is unreachable'
}

/** A plain connection to the host and port of `url`, whatever its scheme. */
export async function dial(url: URL, options: DialOptions): Promise<Socket> {
  const { proxy, signal } = options
  if (proxy === null) return await connectHost(withoutBrackets(url.hostname), portOf(url), signal)
  const socket = await dialServer(proxy, { ...options, proxy: null })
  return await openTunnel(socket, url, proxy, signal)
}

/** Like `dial`, with TLS for an `https:` URL. */
export async function dialServer(url: URL, options: DialOptions): Promise<Socket> {
  if (url.protocol !== 'https:') return await dial(url, options)
  const { startTls } = await import('./tls.ts')
  return await startTls(await dial(url, options), withoutBrackets(url.hostname), options)
}

/** The cause of a failed dial or request, in words. */
export function describeFailure(cause: unknown): string {
  const code = isOtaError(cause) ? null : errorCode(cause)
  if (code !== null && /SELF_SIGNED|UNABLE_TO_(?:GET_ISSUER|VERIFY_LEAF)/.test(code))
    return `${code}; for a private certificate authority, set NODE_EXTRA_CA_CERTS`
  return causes[code ?? ''] ?? code ?? errorMessage(cause)
}

export function proxyHeaders(proxy: URL): Record<string, string> {
  const login = basicAuthorization(proxy)
  return login === null ? {} : { 'proxy-authorization': login }
}

/** The error for a proxy's answer, with advice. Its code is `NO_PERMISSION` for a refused login. */
export function proxyRefusal(proxy: URL, url: URL, response: IncomingMessage): OtaError {
  const { statusCode: status = 0, headers } = response
  const text = `it answered ${status}`
  // Tinyproxy answers a wrong password with 401.
  if (status === 407 || status === 401) {
    const advice = loginAdvice(proxy, url, headers['proxy-authenticate'])
    return new OtaError('NO_PERMISSION', `${text}; ${advice}`)
  }
  const advice = status === 403 && portOf(url) !== 443 ? '; many proxies allow only port 443' : ''
  return new OtaError('NO_PEERS', text + advice)
}

function loginAdvice(proxy: URL, url: URL, challenges = 'Basic'): string {
  if (!/(?:^|,)\s*basic\b/i.test(challenges))
    return 'it does not offer Basic authentication, and no other kind is supported'
  if (basicAuthorization(proxy) === null) return 'give the proxy as http://USER:PASSWORD@HOST:PORT'
  return `check the user and password in ${proxyVariable(url)}`
}

/** The proxy resolves the target's name, since a machine behind one often cannot. */
async function openTunnel(
  socket: Socket,
  url: URL,
  proxy: URL,
  signal: AbortSignal
): Promise<Socket> {
  const { request } = await import('node:http')
  const path = `${url.hostname}:${portOf(url)}`
  const headers = { host: path, connection: 'keep-alive', ...proxyHeaders(proxy) }
  const tunnel = request({ method: 'CONNECT', path, headers, createConnection: () => socket })
  tunnel.on('error', noop).end()
  try {
    // Neither a peer nor a web server sends first, so no bytes follow the response.
    const [response] = (await once(tunnel, 'connect', { signal })) as [IncomingMessage]
    const { statusCode = 0 } = response
    if (statusCode >= 200 && statusCode < 300) return socket
    throw proxyRefusal(proxy, url, response)
  } catch (error) {
    tunnel.destroy()
    socket.destroy()
    throw error
  }
}
