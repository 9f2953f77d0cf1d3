import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { isIP, type AddressInfo } from 'node:net'
import { createHash } from 'node:crypto'
import { readdir, readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { errorMessage, OtaError } from '../../core/base/errors.ts'
import type { DashboardData } from '../fleet/types.ts'
import { formatFleetMetrics } from './metrics.ts'

interface Asset {
  readonly type: string
  readonly body: string
}

/** Import specifiers of the page, and the ES modules that they stand for. */
const libraries = {
  preact: 'preact',
  'preact/hooks': 'preact/hooks',
  uplot: 'uplot/dist/uPlot.esm.js'
}
const importMap = JSON.stringify({
  imports: Object.fromEntries(Object.keys(libraries).map((name) => [name, `./vendor/${name}.js`]))
})

const contentSecurityPolicy = [
  "default-src 'none'",
  `script-src 'self' 'sha256-${createHash('sha256').update(importMap).digest('base64')}'`,
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'"
].join('; ')

const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Upswell</title>
<link rel="icon" href="icon.svg">
<link rel="stylesheet" href="vendor/uplot.css">
<link rel="stylesheet" href="style.css">
<script type="importmap">${importMap}</script>
<script type="module" src="main.js"></script>
<body><noscript>This page needs JavaScript. Without it, use ota-publish nodes.</noscript></body>
</html>
`

const types: Readonly<Record<string, string>> = { '.css': 'text/css', '.svg': 'image/svg+xml' }

/** Every static response by URL path. Requests never reach the file system. */
async function loadAssets(): Promise<ReadonlyMap<string, Asset>> {
  const compiled = new URL('./page/', import.meta.url)
  // tsc does not copy other files to dist, but the package includes the sources.
  const sources = new URL('../../../../lib/publisher/dashboard/page/', import.meta.url)
  const assets = new Map<string, Asset>([['/', { type: 'text/html', body: html }]])
  const add = async (name: string, url: URL | string): Promise<void> => {
    const type = types[extname(name)] ?? 'text/javascript'
    assets.set(`/${name}`, { type, body: await readFile(new URL(url), 'utf8') })
  }
  for (const name of await readdir(compiled)) {
    if (name.endsWith('.js')) await add(name, new URL(name, compiled))
  }
  for (const name of ['style.css', 'icon.svg']) await add(name, new URL(name, sources))
  for (const [name, module] of Object.entries(libraries)) {
    await add(`vendor/${name}.js`, import.meta.resolve(module))
  }
  await add('vendor/uplot.css', import.meta.resolve('uplot/dist/uPlot.min.css'))
  return assets
}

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
    const reply = isAllowed
      ? respond(request, assets, options.read)
      : refusal(403, 'unknown host name; allow it with --allow-host NAME')
    const { status = 200, type, body } = reply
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
