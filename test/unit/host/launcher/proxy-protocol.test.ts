/** PROXY protocol headers and their configuration. */
import test from 'brittle'
import { Listeners } from '../../../../lib/host/deploy/supervisor/listeners.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { proxyHeader } from '../../../../lib/host/launcher/sockets/proxy-protocol.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import type { RunSpec } from '../../../../lib/host/deploy/spec/runspec-format.ts'
import type { LauncherClient } from '../../../../lib/host/launcher/client.ts'
import type { ProxyProtocol } from '../../../../lib/core/records/ota-json/probes.ts'

function header(version: ProxyProtocol, from: string | undefined, to: string): string | undefined {
  const bytes = proxyHeader(version, { address: from, port: 258 }, { address: to, port: 80 })
  return bytes?.toString(version === 'v1' ? 'latin1' : 'hex')
}

function specOf(proxy: string, address: string, proxyProtocol?: unknown): RunSpec {
  const listen = [{ name: 'db', default: address, proxyProtocol }]
  const file = {
    ota: 1,
    name: 'a',
    start: ['a'],
    state: { class: 'none' },
    listen,
    handover: { proxy }
  }
  const ota = decodeOtaJson(Buffer.from(JSON.stringify(file)))
  return mergeRunSpec({ release: 'r', ota }, noLocalApp)
}

/** Whether the daemon warns. */
async function warns(spec: RunSpec): Promise<boolean> {
  const events: string[] = []
  const request = () => Promise.resolve({ addr: spec.listen[0]?.address })
  await new Listeners(
    { request } as unknown as LauncherClient,
    (event) => void events.push(event)
  ).open(spec)
  return events.includes('client-address-hidden')
}

test('PROXY protocol headers for IPv4, IPv6 and dual-stack sockets', (t) => {
  t.is(
    header('v1', '::ffff:127.0.0.7', '::ffff:127.0.0.1'),
    'PROXY TCP4 127.0.0.7 127.0.0.1 258 80\r\n'
  )
  t.is(header('v1', 'fe80::1%lo', '::1'), 'PROXY TCP6 fe80::1 ::1 258 80\r\n')
  const start = '0d0a0d0a000d0a515549540a21'
  t.is(header('v2', '127.0.0.7', '127.0.0.1'), `${start}11000c7f0000077f00000101020050`)
  const addresses = `20010db8${'a0b'.padStart(24, '0')}${'1'.padStart(32, '0')}`
  t.is(header('v2', '2001:db8::a0b', '::1'), `${start}210024${addresses}01020050`)
  t.is(header('v1', undefined, '::1'), undefined)
})

test('proxyProtocol needs a known version and the byte proxy', async (t) => {
  await t.exception(() => specOf('bytes', '[::]:1', true), /proxyProtocol/)
  await t.exception(() => specOf('hold', '[::]:1', 'v1'), /needs proxy "bytes"/)
  await t.exception(() => specOf('off', '[::]:1', 'v1'), /needs proxy "bytes"/)
})

test('the node warns only when the byte proxy hides remote clients', async (t) => {
  for (const host of ['0.0.0.0', '[::]']) t.ok(await warns(specOf('bytes', `${host}:1`)))
  for (const host of ['127.0.0.1', '[::1]', 'localhost'])
    t.absent(await warns(specOf('bytes', `${host}:1`)))
  t.absent(await warns(specOf('bytes', '0.0.0.0:1', 'v2')))
  t.absent(await warns(specOf('hold', '0.0.0.0:1')))
})
