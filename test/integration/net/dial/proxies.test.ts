// TCP peers, mirrors and the webhook behind the same proxy. Every socket is on loopback.
import { execFile, execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { createServer as createTlsServer } from 'node:https'
import type { Server, Socket } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import test, { type TestContext } from 'brittle'
import { errorMessage } from '../../../../lib/core/base/errors.ts'
import { noop } from '../../../../lib/core/base/noop.ts'
import { proxyFor, type Environment } from '../../../../lib/core/base/proxy-settings.ts'
import { privateAuthorities } from '../../../../lib/cli/shared/private-authorities.ts'
import { proxySettings } from '../../../../lib/cli/node/setup/prepare-home.ts'
import { authorityPath, dialEnvironment } from '../../../../lib/daemon/context/dial-environment.ts'
import { realClock } from '../../../../lib/host/system/clock.ts'
import { realDisk } from '../../../../lib/host/system/disk.ts'
import { sendRequest } from '../../../../lib/net/dial/http-request.ts'
import { createMirrorTransport } from '../../../../lib/net/feed/mirror/transport.ts'
import { dialTcp } from '../../../../lib/net/gossip/tcp/dial.ts'
import { currentEvents } from '../../../../lib/publisher/dashboard/events.ts'
import { postEvent } from '../../../../lib/publisher/dashboard/webhook-request.ts'
import { listenOnFreePort, reservePort } from '../../../support/ports.ts'
import { skipWithout } from '../../../support/programs.ts'
import { makeFleet } from '../../../support/publisher/dashboard/samples.ts'

const { signal } = new AbortController()
const closedPort = await reservePort()
const halted = makeFleet('halted')

async function listen(t: TestContext, server: Server): Promise<string> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket.on('error', noop)))
  t.teardown(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `127.0.0.1:${await listenOnFreePort(server)}`
}

const binary: RequestListener = (_, response) => void response.end(Uint8Array.of(0))

/** Answers for every host itself, and records the logins. With `challenge`, it refuses them. */
async function startProxy(t: TestContext, { challenge = '', origin = createServer(binary) } = {}) {
  const logins: string[] = []
  const record = ({ headers }: IncomingMessage): void =>
    void logins.push(atob(headers['proxy-authorization']?.slice('Basic '.length) ?? ''))
  const proxy = createServer((request, response) => {
    record(request)
    if (challenge === '') binary(request, response)
    else response.writeHead(407, { 'proxy-authenticate': challenge }).end()
  }).on('connect', (request: IncomingMessage, socket) => {
    record(request)
    const head = challenge === '' ? '200 OK' : `407 No\r\nProxy-Authenticate: ${challenge}`
    socket.write(`HTTP/1.1 ${head}\r\n\r\n`)
    if (challenge === '') origin.emit('connection', socket)
  })
  return { at: await listen(t, proxy), logins }
}

/** The outcome for a peer, a mirror and the webhook. */
async function dialAll(env: Environment, scheme = 'http', openPort?: number): Promise<string[]> {
  const port = openPort ?? closedPort
  const peer = async () =>
    (await dialTcp({ host: '127.0.0.1', port }, { env, isLoopbackOnly: true, signal })).end()
  const deps = { clock: realClock(), disk: realDisk(), signal, proxyEnv: env }
  const mirror = async () => {
    const range = await createMirrorTransport(deps, `${scheme}://127.0.0.1:${port}`)('index', 0, 1)
    await text(Readable.from(range!.pieces))
  }
  const webhook = async () => {
    const [before, url] = [process.env, new URL(`${scheme}://127.0.0.1:${port}/hook`)]
    process.env = { ...env }
    const event = currentEvents(halted, halted)[0]!
    await postEvent({ url, format: 'json', key: null }, event, 0).finally(
      () => (process.env = before)
    )
  }
  const outcomes = []
  for (const use of [peer, mirror, webhook])
    outcomes.push(await use().then(() => 'ok', errorMessage))
  return outcomes
}

const logins = {
  'CORP\\svc:pw': 'CORP\\svc:pw',
  'CORP%5Csvc:p%40ss': 'CORP\\svc:p@ss',
  'ana:100%': 'ana:100%',
  'ana:%zz%41': 'ana:%zzA',
  'ana:a:b;c$d^[e]': 'ana:a:b;c$d^[e]',
  'ana:%E4': 'ana:\xe4',
  'ana:ä': 'ana:\xc3\xa4',
  token: 'token:'
}

test('all three send the login that was written, also as setup saves it', async (t) => {
  const proxy = await startProxy(t)
  const more = { 'ana@corp.test:p/w#?': 'ana@corp.test:p/w#?' }
  for (const [written, sent] of Object.entries({ ...logins, ...more })) {
    const env = { ALL_PROXY: `${written}@${proxy.at}` }
    const saved = proxySettings(['http://hub.test'], env).proxy ?? null
    for (const one of [env, dialEnvironment('/none', { proxy: saved, noProxy: null })]) {
      t.alike(await dialAll(one), ['ok', 'ok', 'ok'])
      t.alike(proxy.logins.splice(0), [sent, sent, sent], written)
    }
  }
})

test('curl sends the same logins', async (t) => {
  if (skipWithout(t, 'curl')) return
  const proxy = await startProxy(t)
  for (const written of Object.keys(logins)) {
    const args = ['-q', '--noproxy', '', '-x', `http://${written}@${proxy.at}`, 'http://hub.test']
    await new Promise((resolve) => execFile('curl', args, resolve))
  }
  t.alike(proxy.logins, Object.values(logins))
})

test('the login of a mirror is read in the same way', async (t) => {
  const seen: unknown[] = []
  const server = createServer(({ headers }, response) => {
    seen.push(atob(headers.authorization?.slice('Basic '.length) ?? ''))
    response.writeHead(404).end()
  })
  const [at, deps] = [await listen(t, server), { clock: realClock(), disk: realDisk(), signal }]
  for (const written of Object.keys(logins))
    await createMirrorTransport({ ...deps, proxyEnv: {} }, `http://${written}@${at}/a`)('x', 0, 1)
  t.alike(seen, Object.values(logins))
})

test('the advice after a 407 fits what was given and what the proxy offers', async (t) => {
  for (const [challenge, login, advice] of [
    ['Basic realm="x"', '', 'give the proxy as'],
    ['NTLM, Basic realm="x"', 'ana:secret@', 'check the user and password'],
    ['Negotiate, NTLM', 'ana:secret@', 'does not offer Basic']
  ] as const) {
    const { at } = await startProxy(t, { challenge })
    for (const outcome of await dialAll({ all_proxy: login + at }))
      t.ok(outcome.includes(advice) && !outcome.includes('secret'), outcome)
  }
})

test('nothing goes around a proxy that fails or refuses', async (t) => {
  const methods: unknown[] = []
  const server = createServer(binary).on('request', ({ method }) => methods.push(method))
  const port = Number((await listen(t, server)).split(':')[1])
  const reached = async (env: Environment) => {
    const [peer] = await dialAll(env, 'http', port)
    return [...(peer === 'ok' ? ['peer'] : []), ...methods.splice(0)].join(' ')
  }
  const forbids = await listen(
    t,
    createServer((_, response) => response.writeHead(403).end())
  )
  const asksLogin = (await startProxy(t, { challenge: 'Basic' })).at
  for (const at of [forbids, asksLogin, `127.0.0.1:${closedPort}`]) {
    t.is(await reached({ ALL_PROXY: at }), '', at)
    t.is(await reached({ http_proxy: at, https_proxy: at }), '', at)
  }
  t.is(await reached({ ALL_PROXY: 'socks5://127.0.0.1' }), 'peer GET POST', 'SOCKS is ignored')
  t.is(await reached({ ALL_PROXY: (await startProxy(t)).at }), 'peer', 'a working proxy is used')
})

test('a private authority is trusted for servers and for a proxy', async (t) => {
  if (skipWithout(t, 'openssl')) return
  const args = `req -x509 -newkey ed25519 -nodes -subj /CN=hub.test -keyout - -addext subjectAltName=DNS:hub.test,IP:127.0.0.1`
  const pem = execFileSync('openssl', args.split(' '), { stdio: 'pipe' })
  const home = await t.tmp()
  const file = join(home, 'with-key.pem')
  writeFileSync(file, pem)
  const origin = createTlsServer({ key: pem, cert: pem }, binary)
  const { at } = await startProxy(t, { origin })
  const service = dialEnvironment(home, { proxy: at, noProxy: null })
  for (const outcome of (await dialAll(service, 'https')).slice(1))
    t.ok(outcome.endsWith('set NODE_EXTRA_CA_CERTS'), outcome)
  const warnings: string[] = []
  const shell = { SSL_CERT_FILE: file, CURL_CA_BUNDLE: join(home, 'missing') }
  const saved = await privateAuthorities(shell, (warning) => void warnings.push(warning))
  writeFileSync(authorityPath(home), saved!)
  t.absent(readFileSync(authorityPath(home), 'utf8').includes('KEY'))
  t.is(warnings.length, 1)
  t.alike(await dialAll(service, 'https'), ['ok', 'ok', 'ok'])
  const other = sendRequest(new URL('https://other.test'), { headers: {}, env: service, signal })
  await t.exception(other, /ALTNAME/)

  const tlsProxy = createTlsServer({ key: pem, cert: pem }, binary).on('connect', (_, socket) => {
    socket.write('HTTP/1.1 200 OK\r\n\r\n')
    origin.emit('connection', socket)
  })
  const ALL_PROXY = `https://${await listen(t, tlsProxy)}`
  t.ok((await dialAll({ ALL_PROXY })).every((outcome) => outcome.includes('SELF_SIGNED')))
  for (const scheme of ['http', 'https'])
    t.alike(await dialAll({ ALL_PROXY, NODE_EXTRA_CA_CERTS: file }, scheme), ['ok', 'ok', 'ok'])
})

test('requests share a connection, but not across proxies', async (t) => {
  const ports = new Set<unknown>()
  const server = createServer(({ socket }, response) => {
    ports.add(socket.remotePort)
    response.end('direct')
  })
  const url = new URL(`http://${await listen(t, server)}`)
  const get = async (env: Environment) =>
    await text(await sendRequest(url, { headers: {}, env, signal }))
  t.alike([await get({}), await get({}), ports.size], ['direct', 'direct', 1])
  t.is(await get({ http_proxy: (await startProxy(t)).at }), '\0')
})

test('which proxy applies', (t) => {
  for (const [url, env, host] of [
    ['https://a.test', { ALL_PROXY: 'all.test', HTTPS_PROXY: 'own.test' }, 'own.test'],
    ['http://a.test', { ALL_PROXY: 'all.test', HTTPS_PROXY: 'own.test' }, 'all.test'],
    ['http://a.test', { ALL_PROXY: 'all.test', NO_PROXY: 'a.test' }, undefined],
    ['http://a.test', { ALL_PROXY: 'socks5://all.test' }, undefined],
    ['http://localhost:9093', { HTTP_PROXY: 'own.test' }, undefined]
  ] as const)
    t.is(proxyFor(new URL(url), env)?.host, host, JSON.stringify(env))
})

test("a service reaches each address as setup's shell does, or setup warns", (t) => {
  const urls = [
    'https://a.test',
    'http://b.test:8080',
    'https://c.lan.test',
    'http://[2001:db8::1]'
  ]
  const hosts = (env: Environment) => urls.map((url) => proxyFor(new URL(url), env)?.host)
  const names = ['HTTPS_PROXY', 'http_proxy', 'ALL_PROXY', 'NO_PROXY']
  for (let choice = 1; choice < 3 ** names.length; choice++) {
    const values = [
      ['', 'p.test', 'q.test'],
      ['', '.lan.test', 'b.test']
    ]
    const shell = Object.fromEntries(
      names.map((name, i) => [name, values[Number(i === 3)]![Math.floor(choice / 3 ** i) % 3]])
    )
    let hasWarned = false
    const { proxy, noProxy = null } = proxySettings([...urls, '/srv/mirror'], shell, () => {
      hasWarned = true
    })
    const service = proxy === undefined ? {} : dialEnvironment('/none', { proxy, noProxy })
    t.is(hosts(service).join() !== hosts(shell).join(), hasWarned, JSON.stringify(shell))
  }
})
