/** Only trusted proxies may describe the original request to the app. */
import * as net from 'node:net'
import test, { type TestContext } from 'brittle'
import { TrustedProxies } from '../../../../lib/host/launcher/http-proxy/message.ts'
import { holdFor, RawClient } from '../../../support/host/proxies.ts'
import { until } from '../../../support/wait.ts'

const claims = [
  'X-Forwarded-Proto: claim',
  'x-forwarded-protocol: claim',
  'X-Forwarded-Ssl: claim',
  'X-Forwarded-Host: claim',
  'X-Forwarded-Port: claim',
  'X-Forwarded-Prefix: claim',
  'Forwarded: proto=claim',
  'X-Real-IP: claim',
  'Client-IP: claim',
  'X-Url-Scheme: claim',
  'Front-End-Https: claim'
]
const lines = `${claims.join('\r\n')}\r\nX-Forwarded-For: claim\r\n`
const otherSpellings = 'X_Forwarded_Proto: hidden\r\nX.Real.IP: hidden\r\n'
const requests = {
  plain: `GET / HTTP/1.1\r\nHost: x\r\n${lines}X_Other: 1\r\n\r\n`,
  'HTTP/1.0': `GET / HTTP/1.0\r\n${lines}${otherSpellings}X_Other: 1\r\n\r\n`,
  upgrade: `GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, X-Forwarded-Proto\r\nUpgrade: websocket\r\n${lines}X_Other: 1\r\n\r\n`,
  trailers: `PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n${lines}\r\n0\r\nX-Forwarded-Proto: hidden\r\nX_Other: 1\r\n\r\n`
}

/** What the app receives of a request from the address `from`. */
async function seenBy(
  t: TestContext,
  request: string,
  from: string,
  trusted?: readonly string[]
): Promise<string> {
  let seen = ''
  const app = net.createServer((socket) => socket.on('data', (bytes) => (seen += String(bytes))))
  const { port } = await holdFor(t, app, undefined, trusted)
  const client = new RawClient(t, port, request, from)
  await until(() => (seen.includes('X_Other') && seen.endsWith('\r\n\r\n')) || client.text !== '')
  return seen
}

for (const [name, request] of Object.entries(requests)) {
  test(`forwarding headers of a ${name} request`, async (t) => {
    const replaced = await seenBy(t, request, '127.0.0.8', ['127.0.0.7'])
    t.absent(/claim|hidden/.test(replaced), replaced)
    t.ok(replaced.includes('\r\nX-Forwarded-For: 127.0.0.8\r\nX-Forwarded-Proto: http\r\n'))
    for (const trusted of [undefined, ['127.0.0.7']]) {
      const kept = await seenBy(t, request, '127.0.0.7', trusted)
      t.ok(kept.includes(`${claims.join('\r\n')}\r\nX-Forwarded-For: claim, 127.0.0.7\r\n`))
      t.absent(/hidden|Proto: http/.test(kept))
    }
  })
}

test('by default, only loopback and private addresses are trusted', (t) => {
  const local = [
    '127.0.0.1',
    '::1',
    '10.1.2.3',
    '172.31.0.1',
    '192.168.1.1',
    '100.64.0.1',
    'fd00::1'
  ]
  const others = ['203.0.113.1', '172.32.0.1', '2001:db8::1', 'fe80::1%eth0', 'unknown']
  const trustedOf = (entries?: readonly string[]): string[] =>
    [...local, ...others].filter((address) => new TrustedProxies(entries).includes(address))
  t.alike(trustedOf(), local)
  t.alike(trustedOf([]), [])
  t.alike(trustedOf(['private', '203.0.113.0/24']), [...local, '203.0.113.1'])
  t.alike(trustedOf(['2001:db8::/32', '10.0.0.0/', '10.0.0.0/33', 'a.test']), ['2001:db8::1'])
})
