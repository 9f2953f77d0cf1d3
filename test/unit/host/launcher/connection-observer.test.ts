/** Passive HTTP measurement of a relayed connection. */
import test from 'brittle'
import { ConnectionObserver } from '../../../../lib/host/launcher/measure/connection-observer.ts'
import { OutcomeBuffer } from '../../../../lib/host/launcher/measure/outcomes.ts'
import { RequestMeter } from '../../../../lib/host/launcher/measure/request-meter.ts'
import { latencyBoundMs, latencyBucket } from '../../../../lib/core/records/measurement.ts'

/** `>` starts bytes of the client and `<` bytes of the app. A number advances the time. */
type Step =
  | `>${string}`
  | `<${string}`
  | number
  | 'appEnded'
  | 'appFailed'
  | 'clientEnded'
  | 'clientClosed'
  | 'stop'

const get = '>GET / HTTP/1.1\r\nHost: x\r\n\r\n'
const post = '>POST / HTTP/1.1\r\nContent-Length: 4\r\n\r\n'
const upgrade = '>GET / HTTP/1.1\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n'
const connect = '>CONNECT a.test:443 HTTP/1.1\r\n\r\n'
const head = '>HEAD / HTTP/1.1\r\n\r\n'
const chunked = '<HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n'
const switched = '<HTTP/1.1 101 X\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n'
const reply = (status: number, body = 'ok', lines = ''): Step =>
  `<HTTP/1.1 ${status} X\r\n${lines}Content-Length: 2\r\n\r\n${body}`

function observe(
  steps: readonly Step[],
  size = Infinity,
  meter: RequestMeter = new RequestMeter(new OutcomeBuffer())
): RequestMeter {
  const observer = new ConnectionObserver(meter, 'web')
  let nowMs = 0
  for (const step of steps) {
    if (typeof step === 'number') nowMs += step
    else if (/^[<>]/.test(step)) {
      const bytes = Buffer.from(step.slice(1), 'latin1')
      for (let at = 0; at < bytes.length; at += size) {
        observer[step[0] === '>' ? 'fromClient' : 'fromApp'](bytes.subarray(at, at + size), nowMs)
      }
    } else observer[step as 'appEnded'](nowMs)
  }
  observer.stop()
  return meter
}

/** Expected: requests, server errors, resets, aborts. */
const cases: readonly (readonly [string, string, ...Step[]])[] = [
  ['pipelining', '3 1 0 0', get, get, get, reply(200), reply(503), reply(404), 'appEnded'],
  ['HEAD', '2 1 0 0', head, get, reply(200, ''), reply(500)],
  ['HEAD without a length', '2 1 0 0', head, get, '<HTTP/1.1 200 OK\r\n\r\n', reply(500)],
  ['304', '2 1 0 0', get, reply(304, ''), get, reply(500)],
  ['100 Continue', '1 1 0 0', post, '<HTTP/1.1 100 Continue\r\n\r\n', '>body', reply(500)],
  ['early response', '2 0 0 0', post, reply(413), '>body', get, reply(200)],
  ['chunks', '2 0 0 0', get, chunked, '<c\r\nHTTP/1.1 500\r\n0\r\nA: b\r\n\r\n', get, reply(200)],
  ['close-delimited', '1 0 0 0', get, '<HTTP/1.0 200 OK\r\n\r\nbody', 'appEnded'],
  ['close-delimited, reset', '1 0 1 0', get, '<HTTP/1.0 200 OK\r\n\r\nbody', 'appFailed'],
  [
    'bare line feeds',
    '1 1 0 0',
    '>GET / HTTP/1.0\nA: b\n\n',
    '<HTTP/1.0 500 X\nA: b\n\n',
    'appEnded'
  ],
  ['upgrade', '1 0 0 0', upgrade, switched, get, reply(500), 'appFailed'],
  ['early tunnel bytes', '1 0 0 0', `${upgrade}\x81\x00`, switched, 'appFailed'],
  ['declined upgrade', '2 1 0 0', `${upgrade}${get.slice(1)}`, reply(200), reply(500)],
  ['CONNECT', '1 0 0 0', connect, '<HTTP/1.1 200 OK\r\n\r\n', get, reply(500), 'appFailed'],
  ['declined CONNECT', '2 1 0 0', connect, reply(407), get, reply(500)],
  ['dropped', '1 0 1 0', get, 'appEnded', 'appFailed', 'clientClosed'],
  ['truncated', '1 0 1 0', get, reply(200, 'o'), 'appEnded'],
  ['truncated error', '1 1 0 0', get, reply(500, 'o'), 'appEnded'],
  ['invalid response', '1 0 1 0', get, '<nonsense\r\n'],
  ['announced close', '1 0 0 0', get, get, reply(200, 'ok', 'Connection: close\r\n'), 'appEnded'],
  ['idle timeout', '1 0 0 0', get, reply(200), reply(408), 'appEnded'],
  ['client abort', '0 0 0 1', get, 'clientEnded', 'appEnded', 'clientClosed'],
  ['half-closed client', '1 0 0 0', get, 'clientEnded', reply(200), 'appEnded'],
  ['client leaves a stream', '1 0 0 0', get, chunked, 1e7, 'clientEnded', 'appEnded'],
  ['stalled upload', '0 0 0 1', post, 30_000, 'appEnded'],
  ['drain', '0 0 0 0', get, 'stop', 'appFailed'],
  ['invalid request', '0 0 0 0', '>\x00\x01', reply(400), 'appEnded'],
  ['endless head', '0 0 0 0', get, `<HTTP/1.1 200 OK\r\nA: ${'a'.repeat(270_000)}`, 'appEnded'],
  [
    'endless pipeline',
    '128 0 0 0',
    ...Array<Step>(200).fill(get),
    ...Array<Step>(200).fill(reply(200))
  ]
]

test('counts do not depend on how the bytes are fragmented', (t) => {
  for (const [name, expected, ...steps] of cases) {
    for (const size of name === 'endless head' ? [1_000] : [Infinity, 7, 1]) {
      const { counts, unmeasured } = observe(steps, size)
      const actual = [counts.requests, counts.serverErrors, counts.resets, counts.aborted].join(' ')
      t.is(unmeasured ?? actual, expected, `${name}, ${size} bytes at a time`)
    }
  }
})

test('latency leaves out uploads, bodies and earlier requests, but includes hangs', (t) => {
  t.is(observe([post, 900, '>body', 20, chunked, 5_000, '<0\r\n\r\n']).counts.latencySumMs, 20)
  t.is(observe([get, get, 20, reply(200), 20, reply(200)]).counts.latency[latencyBucket(20)], 2)
  t.is(observe([get, 20, 'clientClosed']).counts.latencySumMs, 0)
  t.is(observe([get, 5_000, 'clientClosed']).counts.latencySumMs, 5_000)
  t.alike(
    [0, 1, 1.9, 1e9].map((ms) => latencyBoundMs(latencyBucket(ms))),
    [0.125, 1, 2, Infinity]
  )
})

test('other protocols are not measured, unless the app also speaks HTTP', (t) => {
  const tls = observe(['>\x16\x03\x01', '<\x16\x03\x03'])
  t.is(tls.unmeasured, 'tls')
  t.is(observe([get, reply(200)], Infinity, tls).unmeasured, null)
  t.is(observe(['>GET key\r\n', '<$-1\r\n']).unmeasured, 'not-http')
  t.is(observe(['<220 mail.test\r\n']).unmeasured, 'not-http')
})

test('damaged conversations never throw or count more failures than requests', (t) => {
  let state = 1
  const below = (limit: number): number => (state = (state * 48_271) % 2_147_483_647) % limit
  const noise = ['', '\r', '\n', ':', ' ', '\0', '\r\n\r\n', 'A:\r\n'.repeat(40), 'f'.repeat(20)]
  const damage = (step: Step): Step => {
    if (typeof step === 'number' || !/^[<>]/.test(step) || below(3) > 0) return step
    const at = 1 + below(step.length)
    return (step.slice(0, at) + noise[below(noise.length)] + step.slice(at + below(3))) as Step
  }
  const runs = Array.from({ length: 3_000 }, () => {
    const [, , ...steps] = cases[below(cases.length - 2)]!
    return observe([...steps.map(damage), 'appEnded'], 1 + below(80)).counts
  })
  t.ok(runs.every(({ requests, serverErrors, resets }) => serverErrors + resets <= requests))
})

const isLocal = (lines: string, version = '1.1', status = 200): boolean =>
  observe([`>GET / HTTP/${version}\r\n${lines}\r\n\r\n`, reply(status)]).counts.local === 1

test('a client on this machine is told from a proxy on it', (t) => {
  for (const host of ['localhost', '127.0.0.1:8080', '[::1]:80']) t.ok(isLocal(`Host: ${host}`))
  t.absent(isLocal('Host: localhost.example'), 'a public host')
  t.absent(isLocal('Host: 127.0.0.1:8080\r\nX-Forwarded-For: 192.0.2.1'), 'a forwarding header')
  t.absent(isLocal('Host: 127.0.0.1:8080', '1.0'), 'the default of nginx')
  t.absent(isLocal('Host: localhost', '1.1', 404), 'only successes count')
})
