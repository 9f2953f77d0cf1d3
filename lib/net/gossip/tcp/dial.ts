/** Opens a TCP connection, directly or through an HTTP proxy. Loaded on the first dial. */
import { once } from 'node:events'
import type { IncomingMessage } from 'node:http'
import { connect, isIP, type Socket } from 'node:net'
import { fromText } from '../../../core/base/bytes.ts'
import { errorCode, errorMessage, isOtaError, OtaError } from '../../../core/base/errors.ts'
import { noop } from '../../../core/base/noop.ts'
import { proxyFor, withoutBrackets, type Environment } from '../../../core/base/proxy-settings.ts'
import { formatHostPort, isLoopback, type HostPort } from '../discovery/peer-address.ts'

interface DialOptions {
  /** `HTTPS_PROXY` and `NO_PROXY` are read from it. */
  readonly env: Environment
  /** Whether only this machine may be dialled. */
  readonly isLoopbackOnly: boolean
  /** Gives up the attempt. */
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

/** Throws an `OtaError` whose message gives the cause. */
export async function dialTcp(target: HostPort, options: DialOptions): Promise<Socket> {
  const { env, isLoopbackOnly, signal } = options
  const address = `https://${formatHostPort(target)}`
  if (!URL.canParse(address)) throw new OtaError('NO_PEERS', 'the host is not a valid address')
  const proxy = proxyFor(new URL(address), env)
  if (isLoopbackOnly && !isLoopback(withoutBrackets(proxy?.hostname ?? target.host))) {
    const what = proxy === null ? 'it' : `the proxy ${proxy.host}`
    throw new OtaError(
      'NO_PEERS',
      `the host setting allows only loopback, and ${what} is elsewhere`
    )
  }
  try {
    return await (proxy === null
      ? dialDirectly(target, signal)
      : dialThrough(proxy, target, signal))
  } catch (cause) {
    const code = isOtaError(cause) ? null : errorCode(cause)
    const reason = causes[code ?? ''] ?? code ?? errorMessage(cause)
    const text = proxy === null ? reason : `the proxy ${proxy.host}: ${reason}`
    throw new OtaError('NO_PEERS', text, { cause })
  }
}

/** For a host name, Node tries the IPv6 and IPv4 addresses in turn. */
async function dialDirectly({ host, port }: HostPort, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port, autoSelectFamily: true }).on('error', noop)
  try {
    await once(socket, 'connect', { signal })
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

/** The proxy resolves the target's name, since a machine behind one often cannot. */
async function dialThrough(proxy: URL, target: HostPort, signal: AbortSignal): Promise<Socket> {
  const isTls = proxy.protocol === 'https:'
  const { request } = isTls ? await import('node:https') : await import('node:http')
  signal.throwIfAborted()
  const [host, path] = [withoutBrackets(proxy.hostname), formatHostPort(target)]
  const tunnel = request({
    host,
    port: proxy.port || (isTls ? 443 : 80),
    // Otherwise the certificate would be checked against the Host header, which names the target.
    servername: isIP(host) === 0 ? host : '',
    method: 'CONNECT',
    path,
    headers: { host: path, connection: 'keep-alive', ...credentialsOf(proxy) },
    agent: false
  })
  tunnel.on('error', noop).end()
  try {
    // The listening peer sends nothing first, so no bytes follow the response.
    const [response, socket] = (await once(tunnel, 'connect', { signal })) as [
      IncomingMessage,
      Socket
    ]
    const { statusCode = 0 } = response
    if (statusCode >= 200 && statusCode < 300) return socket.on('error', noop)
    socket.destroy()
    throw new OtaError('NO_PEERS', `it answered ${statusCode}${adviceFor(statusCode, target)}`)
  } catch (error) {
    tunnel.destroy()
    throw error
  }
}

function credentialsOf({ username, password }: URL): Record<string, string> {
  if (username === '' && password === '') return {}
  const login = fromText(decodeURIComponent(`${username}:${password}`))
  return { 'proxy-authorization': `Basic ${btoa(String.fromCharCode(...login))}` }
}

function adviceFor(status: number, { port }: HostPort): string {
  if (status === 401) return '; check the user and password in HTTPS_PROXY'
  if (status === 407) return '; give the proxy as http://USER:PASSWORD@HOST:PORT'
  return status === 403 && port !== 443 ? '; many proxies allow only port 443' : ''
}
