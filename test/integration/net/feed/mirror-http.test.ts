// Mirrors behind ordinary web servers, object stores and proxies.
import test, { type TestContext } from 'brittle'
import { execFileSync } from 'node:child_process'
import { createServer, type OutgoingHttpHeaders, type Server } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import { gzipSync } from 'node:zlib'
import { isOtaError, type OtaError } from '../../../../lib/core/base/errors.ts'
import { DAY, MINUTE } from '../../../../lib/core/base/units.ts'
import { MirrorClient } from '../../../../lib/net/feed/mirror/mirror-client.ts'
import { proxyFor } from '../../../../lib/core/base/proxy-settings.ts'
import { createMirrorTransport } from '../../../../lib/net/feed/mirror/transport.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { disk } from '../../../support/core/artifact/trees.ts'
import { release, spec } from '../../../support/net/feed/releases.ts'
import { client, createMirror, fetchInto, files, network, serve } from './mirror-server.ts'
import { MirrorSet } from '../../../../lib/net/feed/mirror/mirror-set.ts'
import { realRandom } from '../../../../lib/host/system/random.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { listenOnFreePort } from '../../../support/ports.ts'

const content = Uint8Array.of(0x3c, 0, 1, 2)

function mirrorAt(url: string, signal = new AbortController().signal): MirrorClient {
  return new MirrorClient(url, createMirrorTransport({ clock: realClock(), disk, signal }, url))
}

async function answering(
  t: TestContext,
  status: number,
  headers: OutgoingHttpHeaders = {},
  body: string | Uint8Array = ''
) {
  const { url } = await serve(
    t,
    async (_, response) => void response.writeHead(status, headers).end(Buffer.from(body))
  )
  return mirrorAt(url)
}

async function failureOf(mirror: MirrorClient): Promise<OtaError> {
  const result = await mirror.index().catch((error: unknown) => error)
  if (isOtaError(result)) return result
  throw new Error('expected an OtaError', { cause: result })
}

async function useProxy(t: TestContext, proxy: Server): Promise<void> {
  const port = await listenOnFreePort(proxy)
  const address = `ana:secret@127.0.0.1:${port}`
  Object.assign(process.env, { http_proxy: address, https_proxy: address, no_proxy: 'other.test' })
  t.teardown(() => {
    process.env['no_proxy'] = '*'
    proxy.close()
  })
}

test('same-origin redirects keep the range and the login', async (t) => {
  const built = await release(await t.tmp(), spec(1, 100_000))
  const handler = files(await createMirror(t, [built]), { login: 'a:b' })
  const { url } = await serve(t, async (request, response) => {
    if (request.url?.startsWith('/old/') !== true) return await handler(request, response)
    response.writeHead(301, { location: request.url.replace('/old/', '/files/') }).end()
  })
  const node = await client(t, url.replace('//', '//a:b@').replace('/files', '/old'))
  await fetchInto(t, node, built)
  t.is(node.mirrors.views()[0]?.dropped, null)
})

test('redirect loops and other origins are refused', async (t) => {
  const other = await serve(t, async (_, response) => void response.end())
  for (const location of ['/again', other.url, 'http://']) {
    t.is((await failureOf(await answering(t, 302, { location }))).code, 'UNSUPPORTED')
  }
  t.is(other.requests, 0)
})

test('a 403 or a web page means that the file is missing', async (t) => {
  const html = { 'content-type': 'text/html' }
  for (const mirror of [
    await answering(t, 403),
    await answering(t, 200, html, 'Not found'),
    await answering(t, 200, {}, '\ufeff\n<!doctype html>'.padEnd(200_000)),
    await answering(t, 200, { ...html, 'content-encoding': 'gzip' }, gzipSync('<html>'))
  ]) {
    t.is(await mirror.statement(network), null)
  }
  t.alike(await (await answering(t, 200, html, content)).statement(network), content, 'wrong type')
  t.is((await failureOf(await answering(t, 403))).facts['retryAfterMs'], MINUTE)
})

test('Retry-After sets the suspension, up to a day', async (t) => {
  const date = new Date(DAY).toUTCString()
  for (const [value, delayMs] of [
    ['900', 15 * MINUTE],
    [new Date(DAY + 5 * MINUTE).toUTCString(), 5 * MINUTE],
    ['99999999', DAY],
    ['soon', MINUTE]
  ] as const) {
    const error = await failureOf(await answering(t, 429, { 'retry-after': value, date }))
    const clock = { ...realClock(), steadyMs: () => 0 }
    const mirrors = new MirrorSet(
      { clock, random: realRandom(), disk, log: noop },
      { urls: ['/mirror'], network }
    )
    mirrors.drop(mirrors.pick({ key: network, blocks: 1, bytes: 1 })!, error)
    t.is(mirrors.views()[0]?.dropped?.untilMs, delayMs, value)
  }
})

test('HTTP goes to the proxy, and HTTPS is tunnelled and verified', async (t) => {
  const args = 'req -x509 -newkey ed25519 -nodes -subj /CN=mirror.test -keyout -'.split(' ')
  const pem = execFileSync('openssl', args, { stdio: 'pipe' })
  const tls = createTlsServer({ key: pem, cert: pem })
  const seen: string[] = []
  const proxy = createServer(({ url = '', headers }, response) => {
    seen.push(`${new URL(url).origin} ${headers['proxy-authorization']}`)
    response.end(content)
  }).on('connect', ({ url, headers }, socket) => {
    seen.push(`${url} ${headers['proxy-authorization']}`)
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    tls.emit('connection', socket)
  })
  await useProxy(t, proxy)
  t.alike(await mirrorAt('http://mirror.test').statement(network), content)
  const { message } = await failureOf(mirrorAt('https://mirror.test'))
  t.ok(/through the proxy 127.*SELF_SIGNED/.test(message), message)
  const login = `Basic ${btoa('ana:secret')}`
  t.alike(seen, [`http://mirror.test ${login}`, `mirror.test:443 ${login}`])
})

test('a request to a silent proxy can be cancelled', async (t) => {
  const stop = new AbortController()
  const proxy = createServer().on('connect', (_, socket) => {
    t.teardown(() => void socket.destroy())
    stop.abort()
  })
  await useProxy(t, proxy)
  t.is(
    (await failureOf(mirrorAt('https://mirror.test', stop.signal))).message,
    'the request was cancelled'
  )
})

test('NO_PROXY matches domains, ports and address ranges', async (t) => {
  for (const [host, NO_PROXY, isDirect] of [
    ['a.corp.test', 'x.test, CORP.test', true],
    ['corp.test', '.corp.test', true],
    ['notcorp.test', 'corp.test', false],
    ['corp.test', 'corp.test:80', true],
    ['corp.test:81', 'corp.test:80', false],
    ['192.0.2.7', '2001:db8::/32,192.0.2.0/24', true],
    ['[::1]', '::1', true],
    ['corp.test', '', false]
  ] as const) {
    const proxy = proxyFor(new URL(`http://${host}`), { HTTP_PROXY: 'proxy.test:3128', NO_PROXY })
    t.is(proxy?.href, isDirect ? undefined : 'http://proxy.test:3128/', `${host} in ${NO_PROXY}`)
  }
  await t.exception(
    () => proxyFor(new URL('https://a.test'), { https_proxy: 'socks5://b.test' }),
    /HTTPS_PROXY/
  )
})
