/** The byte and hold proxies under a real launcher. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'brittle'
import { RawClient } from '../../../support/host/proxies.ts'
import { openRig } from '../../../support/host/launcher-rig.ts'

const [one, two] = ['1'.repeat(52), '2'.repeat(52)]
const get = 'GET / HTTP/1.1\r\nHost: x\r\n\r\n'

test('an app that requires the PROXY protocol passes its probe and sees the client', async (t) => {
  const rig = await openRig(t)
  const listen = [{ name: 'http', default: '127.0.0.1:0', proxyProtocol: 'v1' }]
  await rig.install(one, 'good', { listen })
  const app = String.raw`require('net').createServer((c) => c.on('error', () => {}).once('data',
    (d) => c.end(/^PROXY /.test(d) ? 'HTTP/1.1 200 OK\r\n\r\n' + d : ''))
  ).listen(process.argv[2], '127.0.0.1')`
  await writeFile(join(rig.home.tree(one), 'server.js'), app)
  await rig.serve('a', one)
  const port = await rig.port()
  const answer = await new RawClient(t, port, '', '127.0.0.7').all()
  t.ok(new RegExp(`PROXY TCP4 127.0.0.7 127.0.0.1 \\d+ ${port}\r\n$`).test(answer))
})

test('the trusted proxies of a release reach the hold proxy', async (t) => {
  const rig = await openRig(t)
  const install = async (...trustedProxies: string[]) =>
    await rig.install(one, 'good', { handover: { proxy: 'hold', trustedProxies } })
  for (const entry of ['lb.test', '192.0.2.256', '192.0.2.0/33', '192.0.2', '1::2::3', '::/129'])
    await t.exception(install(entry), /expected an IP address/)
  await install('127.0.0.7', '2001:db8::/32')
  const app = `require('http').createServer((q, r) => r.end('<' + q.headers['x-forwarded-proto'] + '>'))
    .listen(process.argv[2], '127.0.0.1')`
  await writeFile(join(rig.home.tree(one), 'server.js'), app)
  await rig.serve('a', one)
  const request = 'GET / HTTP/1.0\r\nX-Forwarded-Proto: https\r\n\r\n'
  t.ok(await new RawClient(t, await rig.port(), request, '127.0.0.7').receives('<https>'))
  t.ok(await new RawClient(t, await rig.port(), request, '127.0.0.8').receives('<http>'))
})

test('an endless response is cut at the stall limit; held clients reach a bytes release', async (t) => {
  const rig = await openRig(t)
  const handover = { class: 'exclusive', proxy: 'hold', drainMax: undefined, maxPause: 1 }
  await rig.install(one, 'good', { handover })
  await rig.install(two, 'good')
  const app = `require('http').createServer((_, r) => r.write('part'))
    .listen(process.argv[2], '127.0.0.1')`
  await writeFile(join(rig.home.tree(one), 'server.js'), app)
  await rig.serve('a', one)
  const port = await rig.port()
  t.ok(await new RawClient(t, port, get).receives('part'))
  await rig.perform({ tag: 'route', slot: null })
  const waiting = new RawClient(t, port, get)
  const startMs = performance.now()
  await rig.perform({ tag: 'end', slot: 'a', drain: true })
  await rig.waitFor('ended', 'a')
  t.ok(performance.now() - startMs < 30_000, 'before the default drainMax')
  t.is((await rig.view()).hold?.lost, 1)
  await rig.serve('b', two)
  t.ok(await waiting.receives('good'))
})
