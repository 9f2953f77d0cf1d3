import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { isIP, type AddressInfo } from 'node:net'
import { errorMessage, OtaError } from '../../core/base/errors.ts'
import type { DashboardData } from '../fleet/types.ts'
import { contentSecurityPolicy, loadAssets, type Asset } from './assets.ts'
import { formatFleetMetrics } from './metrics.ts'

export interface ServerOptions {
  readonly host: string
  readonly port: number
  /** Names accepted in the Host header, besides `localhost` and `host`. */
  readonly allowedHosts: readonly string[]
  readonly read: () => DashboardData
}

export interface DashboardServer {
  readonly url: string
  readonly isLoopback: boolean
  close(): Promise<void>
}

const headers = {
  allow: 'GET, HEAD',
  'cache-control': 'no-store',
  'content-security-policy': contentSecurityPolicy,
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff'
}

/** Serves the page, `/api/fleet` and `/metrics`. Throws `CONFIG_INVALID` if it cannot listen. */
export async function serveDashboard(options: ServerOptions): Promise<DashboardServer> {
  const assets = await loadAssets()
  const server = createServer()
  try {
    await once(server.listen(options.port, options.host), 'listening')
  } catch (cause) {
    throw new OtaError('CONFIG_INVALID', `cannot serve the dashboard: ${errorMessage(cause)}`, {
      hint: 'choose another address with --listen HOST:PORT',
      cause
    })
  }
  const { address, port } = server.address() as AddressInfo
  const isLoopback = address === '::1' || address.startsWith('127.')
  const names = ['localhost', '127.0.0.1', '::1', address, options.host, ...options.allowedHosts]
  server.on('request', (request, response) => {
    const name = hostName(request)
    // DNS rebinding needs a name, so a public listener accepts any address, for example behind NAT.
    const isAllowed =
      names.some((allowed) => allowed.toLowerCase() === name) || (!isLoopback && isIP(name) !== 0)
    const {
      status = 200,
      type,
      body
    } = isAllowed
      ? respond(request, assets, options.read)
      : refusal(403, 'unknown host name; allow it with --allow-host NAME')
    response.writeHead(status, { ...headers, 'content-type': `${type}; charset=utf-8` }).end(body)
  })
  const shown = address === '0.0.0.0' || address === '::' ? '127.0.0.1' : address
  return {
    url: `http://${isIP(shown) === 6 ? `[${shown}]` : shown}:${port}/`,
    isLoopback,
    async close() {
      const closed = new Promise((resolve) => server.close(resolve))
      server.closeAllConnections()
      await closed
    }
  }
}

type Reply = Asset & { readonly status?: number }

function respond(
  { method, url = '' }: IncomingMessage,
  assets: ReadonlyMap<string, Asset>,
  read: ServerOptions['read']
): Reply {
  if (method !== 'GET' && method !== 'HEAD') return refusal(405, 'the dashboard is read-only')
  const [path = ''] = url.split('?')
  if (path === '/api/fleet') return { type: 'application/json', body: JSON.stringify(read()) }
  if (path === '/metrics')
    return { type: 'text/plain; version=0.0.4', body: formatFleetMetrics(read()) }
  return assets.get(path) ?? refusal(404, 'not found')
}

function refusal(status: number, text: string): Reply {
  return { status, type: 'text/plain', body: `${text}\n` }
}

/** Ignores the port, which differs behind a tunnel. */
function hostName(request: IncomingMessage): string {
  const match = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::\d+)?$/i.exec(request.headers.host ?? '')
  return (match?.[1] ?? match?.[2] ?? '').toLowerCase()
}
