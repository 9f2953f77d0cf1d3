/** Detection of a shadow's outbound connections, and the parsers behind it. */
import { createServer, type Server } from 'node:net'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import {
  destinationMatcher,
  formatDestination
} from '../../../../lib/host/sandbox/egress/destination.ts'
import { encodeDnsAnswer, parseDnsQuery } from '../../../../lib/host/sandbox/egress/resolver.ts'
import { countUnroutedPackets, loadSyscalls } from '../../../../lib/host/sandbox/egress/monitor.ts'
import { readPacket } from '../../../../lib/host/sandbox/egress/packet.ts'
import { listeningSockets } from '../../../../lib/host/sandbox/egress/unix-sockets.ts'
import { evaluateEgress } from '../../../../lib/host/sandbox/egress/verdict.ts'
import { ShadowFixture, skip } from '../../../support/host/shadow-fixture.ts'

/** Without the optional native package, packets are only counted. */
const noFull = skip || (await loadSyscalls()) === null
const hosts = { tcp: '192.0.2.7', udp: '192.0.2.8', ipv6: '[2001:db8::9]' }
const hostname = 'telemetry.example.test'

const expected: Readonly<Record<string, readonly string[]>> = {
  tcp: [`tcp ${hosts.tcp}:443`],
  udp: [`udp ${hosts.udp}:9000`],
  dns: [`dns ${hostname}`],
  named: [`dns ${hostname}`, `tcp ${hostname}:443`],
  ipv6: [`tcp ${hosts.ipv6}:443`],
  loopback: []
}

async function phone(
  fixture: ShadowFixture,
  kind: string,
  { env = {}, network = {} }: { env?: Record<string, string>; network?: object } = {}
): Promise<ReturnType<ShadowFixture['shadow']>> {
  const release = `phoning-${kind}`
  const local = { env: { PHONE_KIND: kind, ...env } }
  // DNS resolution precedes the connection, so allow time on a busy machine.
  const ota = { network, shadow: { window: 3 } }
  await fixture.install(release, { from: 'phoning', ota, local })
  return await fixture.shadow(release)
}

test(
  'each kind of outbound traffic is reported, and loopback is not',
  { skip: noFull, timeout: 180_000 },
  async (t) => {
    const folder = await t.tmp()
    const cases = Object.entries(expected).map(async ([kind, names]) => {
      const fixture = await ShadowFixture.open(join(folder, kind))
      const { event, report } = await phone(fixture, kind)
      t.alike(report?.unexpected.map(formatDestination), names, kind)
      const passed = { tag: 'shadowed', op: 1, shadow: 'pass', egress: 'pass' }
      const failed = { tag: 'failed', op: 1, reason: 'phone-home' }
      t.alike(event, names.length === 0 ? passed : failed)
      t.is(report?.phoneHome, names.length === 0 ? 'pass' : 'fail')
    })
    await Promise.all(cases)
  }
)

test(
  'an attempt on a host Unix socket is reported by path or abstract name',
  { skip: noFull, timeout: 180_000 },
  async (t) => {
    const fixture = await ShadowFixture.open(await t.tmp())
    // Outside the temporary folder, because each jail has its own.
    const folder = mkdtempSync('/var/tmp/upswell-test-')
    chmodSync(folder, 0o755)
    const servers: Server[] = []
    const reached: string[] = []
    const listen = async (path: string): Promise<void> => {
      const server = createServer((socket) => {
        reached.push(path)
        socket.destroy()
      })
      await new Promise<void>((resolve) => server.listen(path, resolve))
      servers.push(server)
    }
    try {
      await listen(join(folder, 'machine.sock'))
      await listen('\0upswell-test')
      const path = await phone(fixture, 'unix', {
        env: { PHONE_TARGET: join(folder, 'machine.sock') }
      })
      t.alike(path.report?.unexpected.map(formatDestination), [`unix ${folder}/machine.sock`])
      const abstract = await phone(fixture, 'abstract', { env: { PHONE_TARGET: 'upswell-test' } })
      t.alike(abstract.report?.unexpected.map(formatDestination), ['unix @upswell-test'])
      t.alike(reached, [], 'no host socket was reached')
    } finally {
      for (const server of servers) server.close()
      rmSync(folder, { recursive: true })
    }
  }
)

test('a delayed connection is reported', { skip: noFull, timeout: 180_000 }, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  const { report } = await phone(fixture, 'tcp', { env: { PHONE_DELAY: '700' } })
  t.alike(report?.unexpected.map(formatDestination), expected['tcp'])
})

test(
  'destinations that are declared or used by the previous version are allowed',
  { skip: noFull, timeout: 180_000 },
  async (t) => {
    const fixture = await ShadowFixture.open(await t.tmp())
    const declared = { expect: ['tcp:*.example.test:443'] }
    const { report } = await phone(fixture, 'named', { network: declared })
    t.is(report?.phoneHome, 'pass')
    t.alike(report?.unexpected, [])
    t.alike(report?.seen?.destinations.map(formatDestination), expected['named'], 'it is listed')
    const other = await phone(fixture, 'named', { network: { expect: ['tcp:*.other.test:443'] } })
    t.is(other.report?.phoneHome, 'fail', 'another name')
    const from = await fixture.live('phoning-named', {})
    const next = { from: 'phoning', local: { env: { PHONE_KIND: 'dns' } } }
    await fixture.install('next', next)
    const again = await fixture.shadow('next', { from })
    t.is(again.report?.phoneHome, 'pass', 'the previous version also queried that name')
    t.is(
      (await fixture.shadow('next')).report?.phoneHome,
      'fail',
      'a first install has no baseline'
    )
  }
)

test(
  'in counting mode the verdict follows the packet count',
  { skip, timeout: 180_000 },
  async (t) => {
    const folder = await t.tmp()
    const count = { watches: async () => await Promise.resolve('count' as const) }
    const cases: readonly [string, object, string, string][] = [
      ['loopback', {}, 'pass', 'shadowed'],
      ['tcp', {}, 'fail', 'failed'],
      ['ipv6', {}, 'fail', 'failed'],
      ['udp', { expect: ['udp:dht'] }, 'unavailable', 'shadowed']
    ]
    const done = cases.map(async ([kind, network, answer, tag]) => {
      const fixture = await ShadowFixture.open(join(folder, kind))
      const local = { env: { PHONE_KIND: kind } }
      await fixture.install(kind, { from: 'phoning', ota: { network }, local })
      const { event, report } = await fixture.shadow(kind, {}, count)
      t.is(report?.phoneHome, answer, kind)
      t.is(event?.tag, tag)
    })
    await Promise.all(done)
  }
)

const tcp = (host: string, port: number) => ({ proto: 'tcp', host, port }) as const
const udp = (host: string, port: number) => ({ proto: 'udp', host, port }) as const
const dns = (host: string) => ({ proto: 'dns', host, port: 0 }) as const

test('destinations match by name, address or CIDR block', (t) => {
  const matches = destinationMatcher([
    'tcp:*.example.test:443',
    'udp:10.0.0.0/8:*',
    'tcp:[2001:db8::]/32:80',
    'tcp:Exact.other.test:*'
  ])
  const yes = [
    tcp('a.example.test', 443),
    dns('a.example.test'),
    dns('exact.other.test'),
    udp('10.9.8.7', 1),
    tcp('2001:db8::1', 80),
    tcp('exact.other.test', 8080)
  ]
  const no = [
    tcp('a.example.test', 80),
    tcp('example.test', 443),
    tcp('badexample.test', 443),
    udp('a.example.test', 443),
    udp('192.0.2.1', 1),
    tcp('10.0.0.1', 1),
    tcp('3fff::1', 80),
    dns('example.test'),
    { proto: 'unix', host: '/run/x', port: 0 } as const
  ]
  for (const target of yes) t.ok(matches(target), formatDestination(target))
  for (const target of no) t.absent(matches(target), formatDestination(target))
  const dht = destinationMatcher(['udp:dht'])
  t.ok(dht(udp('192.0.2.53', 53)))
  t.absent(dht(dns('anything.example')), 'DNS names must be declared separately')
  t.absent(dht(tcp('192.0.2.53', 53)))
})

test('an incomplete capture never passes, and a truncated list still fails', (t) => {
  const many = Array.from({ length: 70 }, (_, index) => {
    return { proto: 'tcp', host: `192.0.2.${index}`, port: 443 } as const
  })
  const full = { how: 'full', destinations: [], more: 0, missed: 0 } as const
  t.is(evaluateEgress(full, [], []).answer, 'pass')
  t.is(evaluateEgress({ ...full, missed: 1 }, [], []).answer, 'unavailable')
  t.is(evaluateEgress({ ...full, more: 1 }, ['tcp:*:443'], []).answer, 'fail')
  const long = evaluateEgress({ ...full, destinations: many }, [], [])
  t.is(long.answer, 'fail')
  t.is(long.unexpected.length, 64)
  t.is(evaluateEgress({ ...full, destinations: many }, ['tcp:192.0.2.0/24:443'], []).answer, 'pass')
  const count = { how: 'count', packets: 3, destinations: [] } as const
  t.is(evaluateEgress(count, [], []).answer, 'fail')
  t.is(evaluateEgress(count, ['udp:dht'], []).answer, 'unavailable')
  t.is(evaluateEgress({ ...count, packets: 0 }, [], []).answer, 'pass')
})

test('packets are parsed, and malformed ones yield null', (t) => {
  const v4 = Uint8Array.from([
    0x45, 0, 0, 40, 0, 0, 0, 0, 64, 6, 0, 0, 192, 0, 2, 1, 198, 51, 100, 2, 0x9c, 0x40, 0x01, 0xbb,
    0, 0, 0, 0, 0, 0, 0, 0, 0x50, 0x02, 0, 0, 0, 0, 0, 0
  ])
  const read = readPacket(v4)
  t.is(`${read?.target}:${read?.targetPort} ${read?.opens}`, '198.51.100.2:443 true')
  const answered = v4.slice()
  answered[33] = 0x12
  t.is(readPacket(answered)?.opens, false)
  const head = [0x60, 0, 0, 0, 0, 16, 0, 64]
  const address = [0x20, 0x01, 0x0d, 0xb8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 9]
  const hop = [17, 0, 0, 0, 0, 0, 0, 0]
  const v6 = Uint8Array.from([...head, ...address, ...address, ...hop, 0, 1, 0, 53, 0, 8, 0, 0, 7])
  const six = readPacket(v6)
  t.is(`${six?.protocol} ${six?.target} ${six?.targetPort}`, '17 2001:db8::9 53', 'past a header')
  t.alike(six?.payload, Uint8Array.from([7]))
  for (let length = 0; length < 20; length++) t.is(readPacket(v4.subarray(0, length)), null)
  t.is(readPacket(Uint8Array.from([0x10, 1, 2])), null)
})

test('DNS queries are parsed and answered, and malformed ones rejected', (t) => {
  const name = [4, ...Buffer.from('Ab\n2'), 3, ...Buffer.from('org'), 0]
  const query = Uint8Array.from([1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, ...name, 0, 1, 0, 1])
  const question = parseDnsQuery(query)
  t.is(question?.name, 'ab?2.org', 'lower case, and no control characters')
  t.is(question?.question.type, 'A')
  if (question === null) return
  const answer = encodeDnsAnswer(question, '198.18.0.1')
  t.alike([...answer.subarray(-4)], [198, 18, 0, 1])
  t.is(parseDnsQuery(answer), null, 'a response is not a query')
  for (let length = 0; length < query.length; length++) {
    t.is(parseDnsQuery(query.subarray(0, length)), null)
  }
})

test('unroutable packets are read from the kernel counters', (t) => {
  const snmp = 'Ip: Forwarding OutNoRoutes Frags\nIp: 2 7 0\nIcmp: a\nIcmp: 1\n'
  t.is(countUnroutedPackets(snmp, 'Ip6OutNoRoutes                  \t3\n'), 10)
  t.is(countUnroutedPackets(snmp, ''), 7)
  t.is(countUnroutedPackets('Ip: Forwarding\nIp: 2\n', ''), null)
  t.is(countUnroutedPackets('', ''), null)
})

const line = (flags: string, type: string, path: string): string =>
  `0000000000000000: 00000002 00000000 ${flags} ${type} 01 12345 ${path}`

test('listening Unix sockets are parsed from the kernel table', (t) => {
  const table = [
    'Num       RefCount Protocol Flags    Type St Inode Path',
    line('00010000', '0001', '/run/docker.sock'),
    line('00010000', '0001', '/run/docker.sock'),
    line('00010000', '0001', '@abstract@@'),
    line('00000000', '0001', '/run/connected'),
    line('00010000', '0002', '/dev/log'),
    line('00010000', '0001', '/run/nscd/socket'),
    line('00010000', '0001', '/run/../etc/x'),
    line('00010000', '0001', 'relative.sock'),
    '0000000000000000: 00000003 00000000 00000000 0001 03 999'
  ].join('\n')
  t.alike(listeningSockets(table), [
    { kind: 'path', name: '/run/docker.sock' },
    { kind: 'abstract', name: 'abstract@@' }
  ])
})
