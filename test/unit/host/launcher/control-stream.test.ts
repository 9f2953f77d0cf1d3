/** Parsing and rate limiting of the app control stream. */
import test from 'brittle'
import * as fc from 'fast-check'
import {
  applyAppMessage,
  ControlLines,
  emptyAppReport,
  isSendable,
  lineBytesMax,
  linesPerSecondMax,
  metricsPerSecondMax,
  parseAppMessage,
  parseLine,
  urgentPerSecondMax,
  type AppReport
} from '../../../../lib/host/launcher/process/control-stream.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function parseAll(text: string, nowMs = 0): readonly string[] {
  return new ControlLines().push(bytes(text), nowMs).map(({ key, value }) => `${key}=${value}`)
}

function statusAfter(...lines: readonly string[]): AppReport {
  let appStatus = emptyAppReport
  for (const line of lines) {
    const parsed = parseLine(bytes(line))
    const message = parsed === null ? null : parseAppMessage(parsed)
    if (message !== null) appStatus = applyAppMessage(appStatus, message)
  }
  return appStatus
}

test('lines are parsed regardless of chunk boundaries', async (t) => {
  t.alike(parseAll('READY=1\nSTATUS=hello world=2\n'), ['READY=1', 'STATUS=hello world=2'])
  t.alike(parseAll('READY=1'), [], 'a partial line is buffered')
  const lines = new ControlLines()
  t.alike(lines.push(bytes('REA'), 0), [])
  t.alike(lines.push(bytes('DY=1\nX'), 0), [{ key: 'READY', value: '1' }])
  const text = 'READY=1\nSTATUS=grün ☂\n\nOTA_STATE=primary\nOTA_METRIC=a:1\n'
  const whole = parseAll(text)
  await fc.assert(
    fc.property(fc.array(fc.integer({ min: 1, max: 9 })), (cuts) => {
      const parts = new ControlLines()
      const found: string[] = []
      const raw = bytes(text)
      let from = 0
      for (const cut of [...cuts, raw.byteLength]) {
        for (const { key, value } of parts.push(raw.subarray(from, from + cut), 0)) {
          found.push(`${key}=${value}`)
        }
        from += cut
      }
      return from < raw.byteLength || JSON.stringify(found) === JSON.stringify(whole)
    })
  )
})

test('malformed lines are dropped and counted, and parsing continues', (t) => {
  const lines = new ControlLines()
  const broken = ['=1', 'ready=1', 'READY', 'A B=1', ' READY=1', 'RÉADY=1']
  const found = lines.push(bytes([...broken, 'READY=1', ''].join('\n')), 0)
  t.alike(found, [{ key: 'READY', value: '1' }])
  t.is(lines.dropped, broken.length)
  t.is(parseLine(Uint8Array.of(0x41, 0x3d, 0xff, 0xfe)), null, 'invalid UTF-8')
  t.is(
    parseLine(bytes('STATUS=a\u0007b\u001b[31mc\rd'))?.value,
    'ab[31mcd',
    'no control characters'
  )
})

test('an oversized line is dropped', (t) => {
  const lines = new ControlLines()
  const part = bytes('STATUS=' + 'x'.repeat(65_529))
  for (let count = 0; count < 16; count++) t.alike(lines.push(part, 0), [])
  t.alike(lines.push(bytes('\nREADY=1\n'), 0), [{ key: 'READY', value: '1' }])
  t.is(lines.dropped, 1)
  const edge = 'S=' + 'x'.repeat(lineBytesMax - 2)
  t.is(new ControlLines().push(bytes(edge + '\n'), 0).length, 1, 'exactly at the limit')
  t.is(new ControlLines().push(bytes(edge + 'x\n'), 0).length, 0)
})

test('lines and metrics have separate rate limits', (t) => {
  const lines = new ControlLines()
  const flood = bytes('STATUS=x\n'.repeat(5_000))
  t.is(lines.push(flood, 0).length, linesPerSecondMax)
  t.is(lines.push(flood, 999).length, 0)
  t.is(lines.push(flood, 1_000).length, linesPerSecondMax)
  t.is(lines.dropped, 3 * 5_000 - 2 * linesPerSecondMax)
  const metrics = new ControlLines()
  t.is(metrics.push(bytes('OTA_METRIC=a:1\n'.repeat(100)), 0).length, metricsPerSecondMax)
  t.is(metrics.push(bytes('READY=1\n'), 1).length, 1, 'other lines still pass')
})

test('urgent messages pass during a flood', (t) => {
  const lines = new ControlLines()
  lines.push(bytes('STATUS=x\n'.repeat(5_000)), 0)
  t.is(lines.push(bytes('STATUS=y\n'), 1).length, 0)
  t.alike(
    lines.push(bytes('WATCHDOG=1\nOTA_STATE=primary\n'), 2).map(({ key }) => key),
    ['WATCHDOG', 'OTA_STATE']
  )
  const more = lines.push(bytes('WATCHDOG=1\n'.repeat(5_000)), 3).length
  t.is(more, urgentPerSecondMax - 2, 'they have their own limit')
})

test('arbitrary bytes yield only valid values (fuzz)', async (t) => {
  const line = fc.oneof(
    fc.string(),
    fc.constantFrom('READY=1', 'OTA_STATE=primary', 'OTA_METRIC=a:1e3', 'OTA_SUPPORTS=a,b'),
    fc.string().map((text) => `OTA_HEALTH=${text}`),
    fc.string().map((text) => `OTA_METRIC=${text}`)
  )
  const chunk = fc.oneof(
    fc.uint8Array({ maxLength: 200 }),
    fc.array(line, { maxLength: 20 }).map((some) => bytes(some.join('\n') + '\n'))
  )
  let read = 0
  await fc.assert(
    fc.property(fc.array(chunk, { maxLength: 20 }), fc.nat(), (chunks, stepMs) => {
      const lines = new ControlLines()
      let appStatus = emptyAppReport
      for (const [index, part] of chunks.entries()) {
        for (const parsed of lines.push(part, index * (stepMs % 2_000))) {
          read++
          if (!/^[A-Z0-9_]+$/.test(parsed.key) || /\p{Cc}/u.test(parsed.value)) return false
          const message = parseAppMessage(parsed)
          if (message !== null) appStatus = applyAppMessage(appStatus, message)
        }
      }
      const { priority, metrics, status } = appStatus
      const inRange = priority === null || (priority >= 0 && priority <= 100)
      return inRange && Object.values(metrics).every(Number.isFinite) && status.length <= 256
    }),
    { numRuns: 400 }
  )
  t.comment(`${read} lines read`)
  t.ok(read > 100)
})

test('messages must match exactly, and unknown values are ignored', (t) => {
  t.alike(statusAfter('READY=1', 'READY=0', 'OTA_STATE=primary', 'OTA_STATE=boss').state, 'primary')
  t.ok(statusAfter('READY=1').ready)
  t.absent(statusAfter('READY=yes').ready)
  t.is(statusAfter('OTA_HEALTH=bad:disk').bad, 'disk')
  t.is(statusAfter('OTA_HEALTH=bad').bad, '')
  t.is(statusAfter('OTA_HEALTH=bad:x', 'OTA_HEALTH=fine').bad, 'x', 'an unknown value is ignored')
  t.is(statusAfter('OTA_HEALTH=bad:x', 'OTA_HEALTH=ok').bad, null)
  t.alike(statusAfter('OTA_METRIC=a:1.5', 'OTA_METRIC=b:-2e3', 'OTA_METRIC=c:NaN').metrics, {
    a: 1.5,
    b: -2_000
  })
  t.alike(statusAfter('OTA_COUNTER=height:12', 'OTA_COUNTER=height:-1').counters, { height: 12 })
  t.is(statusAfter('OTA_COUNTER=h:9007199254740993').counters['h'], undefined, 'not exact')
  t.is(statusAfter('OTA_PRIORITY=100').priority, 100)
  t.is(statusAfter('OTA_PRIORITY=101').priority, null)
  t.alike(statusAfter('OTA_SUPPORTS=mesh-2,mesh-3,mesh-2').supports, ['mesh-2', 'mesh-3'])
  t.alike(statusAfter('OTA_SUPPORTS=a b').supports, [])
  t.alike(statusAfter('OTA_PARAMS=bad:range').params, { bad: 'range' })
  t.alike(statusAfter('MAINPID=1', 'OTHER=2'), emptyAppReport)
})

test('the number of metric names is bounded', (t) => {
  const lines = Array.from({ length: 500 }, (_, index) => `OTA_METRIC=m${index}:1`)
  t.is(Object.keys(statusAfter(...lines).metrics).length, 64)
  t.alike(statusAfter('OTA_METRIC=__proto__:1').metrics, {})
})

test('only single-line OTA commands can be sent to an app', (t) => {
  for (const line of ['OTA=release', 'OTA=params:/home/x/params', 'OTA=era-active:mesh-2']) {
    t.ok(isSendable(line), line)
  }
  const invalid = [
    'READY=1',
    'OTA=a\nOTA=b',
    'OTA=',
    'OTA=X',
    'OTA=a:\u0000',
    `OTA=a:${'x'.repeat(5e3)}`
  ]
  for (const line of invalid) t.absent(isSendable(line))
})
