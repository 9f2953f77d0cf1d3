/** Failure messages of the HTTP health probe. */
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import test from 'brittle'
import { probeFailure } from '../../../lib/deploy/app/health-probe.ts'
import { realClock } from '../../../lib/host/system/clock.ts'

test('a failed HTTP probe returns the answer it got', async (t) => {
  const server = createServer(({ url, socket }, response) => {
    if (url === '/down') response.writeHead(503).end('no database')
    if (url === '/redis') socket.end('-ERR unknown command\r\n')
    if (url === '/closed') socket.end()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const web = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const at = { cwd: '/', env: {}, addresses: { web }, startedMs: 0 }
  const expect = async (path: string, answer: string, timeoutMs = 10_000) => {
    const probe = { tag: 'http', listen: 'web', path, expect: 200 } as const
    t.is(await probeFailure(realClock(), probe, at, timeoutMs), `GET ${web}${path}: ${answer}`)
  }
  await expect('/down', 'HTTP 503, expected 200: no database')
  await expect('/redis', 'not an HTTP response: -ERR unknown command')
  await expect('/closed', 'connection closed without an answer')
  await expect('/hangs', 'no answer within 20 ms', 20)
  await once(server.close(), 'close')
  await expect('/', 'connect ECONNREFUSED')
})
