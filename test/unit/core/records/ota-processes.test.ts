import test from 'brittle'
import { fromText } from '../../../../lib/core/base/bytes.ts'
import { decodeOtaJson } from '../../../../lib/core/records/ota-json/decode.ts'
import { hookCommands } from '../../../../lib/core/records/ota-json/hook-commands.ts'
import { nextDueMs } from '../../../../lib/core/records/ota-json/schedule.ts'
import { mergeRunSpec, noLocalApp } from '../../../../lib/host/deploy/spec/runspec.ts'
import { decodeAppFile, encodeAppFile } from '../../../../lib/host/launcher/fallback-start.ts'
import { parseSpawnOrder } from '../../../../lib/host/launcher/requests.ts'

const start = ['job']
const decode = (processes: object, more: object = {}) =>
  decodeOtaJson(
    fromText(
      JSON.stringify({ ota: 1, name: 'a', start, state: { class: 'none' }, processes, ...more })
    )
  )

test('a schedule runs on one server and in UTC, unless the file says otherwise', (t) => {
  const ota = decode({
    worker: { start, count: 2 },
    report: { start, schedule: '0 3 * * *' },
    clean: { start, schedule: '@daily', tz: 'Europe/Berlin', servers: 'all' }
  })
  const nowMs = Date.UTC(2030, 6, 1, 12)
  t.alike(
    ota.processes?.map(({ servers, schedule }) => [
      servers,
      schedule && nextDueMs(schedule, nowMs)
    ]),
    [
      ['all', null],
      ['one', Date.UTC(2030, 6, 2, 3)],
      ['all', Date.UTC(2030, 6, 1, 22)]
    ]
  )
  t.alike(hookCommands(ota)[0], { name: 'process worker', run: start }, 'signers review it')
})

test('a daily run comes once on the days when the clocks change', (t) => {
  const schedule = { cron: '30 2 * * *', tz: 'Europe/Berlin' }
  for (const dayMs of [Date.UTC(2030, 2, 30, 22), Date.UTC(2030, 9, 26, 22)]) {
    const first = nextDueMs(schedule, dayMs) ?? NaN
    t.ok(first - dayMs < 5 * 3_600_000)
    t.ok((nextDueMs(schedule, first) ?? NaN) - first > 22 * 3_600_000)
  }
})

test('mistakes are refused with their place', async (t) => {
  const cases: [object, RegExp, object?][] = [
    [{ web: { start } }, /processes\.web: "web" is the name of the process of "start"/],
    [{ 'A b': { start } }, /invalid process name/],
    [{ a: {} }, /processes\.a\.start: is missing/],
    [{ a: { start: ['job', '${PORT}'] } }, /unknown placeholder/],
    [{ a: { start, count: 0 } }, /expected 1 to 64/],
    [{ a: { start, schedule: '0 3 * *' } }, /five fields/],
    [{ a: { start, schedule: '* * * * * *' } }, /five fields/],
    [{ a: { start, schedule: '2030-01-01T03:00:00' } }, /five fields/],
    [{ a: { start, schedule: '61 3 * * *' } }, /not a cron schedule/],
    [{ a: { start, schedule: '@reboot' } }, /not a cron schedule/],
    [{ a: { start, schedule: '0 0 30 2 *' } }, /never comes/],
    [{ a: { start, schedule: '@daily', tz: 'Mars/Base' } }, /not a time zone/],
    [{ a: { start, schedule: '@daily', count: 2 } }, /cannot be used with "schedule"/],
    [{ a: { start, tz: 'UTC' } }, /requires "schedule"/],
    [{ a: { start, user: 'root' } }, /needs "image"/],
    [{ a: { start, env: { LD_PRELOAD: 'x' } } }, /reserved/],
    [{ a: { start } }, /"processes" needs a program/, { start: undefined }]
  ]
  for (const [processes, message, more] of cases)
    await t.exception(() => decode(processes, more), message)
})

test("a process overrides the release's settings, but not the operator's limits", (t) => {
  const own = { stop: { timeout: 600 }, limits: { memory: 2 ** 31, pids: 50 } }
  const shared = { stop: { signal: 'SIGINT' }, limits: { memory: 2 ** 28, pids: 10, nofile: 99 } }
  const ota = decode({ a: { start }, b: { start, ...own } }, shared)
  const local = { ...noLocalApp, limits: { ...noLocalApp.limits, memory: 2 ** 30 } }
  const { processes = [] } = mergeRunSpec({ release: 'r', ota }, local)
  t.alike(
    processes.map(({ signal, stopTimeoutMs, limits }) => [signal, stopTimeoutMs, limits]),
    [
      ['SIGINT', 30_000, { memory: 2 ** 28, pids: 10, nofile: 99, disk: null }],
      ['SIGINT', 600_000, { memory: 2 ** 30, pids: 50, nofile: 99, disk: null }]
    ]
  )
})

test('the launcher stores the processes for a start without a daemon', (t) => {
  const run = { release: 'r', gen: '0-0', cwd: '/', argv: start }
  const worker = { name: 'a', count: 2, runs: 'always', overlaps: true, graceMs: 5, run }
  const order = parseSpawnOrder({ ...run, processes: [worker] })
  const text = encodeAppFile({ order, listens: [], ending: { drain: null, graceMs: 1 } })
  t.is(order.processes?.length, 1)
  t.alike(decodeAppFile(text).order, order)
})

const probed = (probe: object) => decode({ worker: { start, health: { probe } } })

const probeOf = (probe: object) =>
  mergeRunSpec({ release: 'r', ota: probed(probe) }, noLocalApp).processes?.[0]?.health?.probe

test('a process can have a probe of each kind, which older nodes do not know', async (t) => {
  t.alike(probeOf({ tcp: '9394' }), { tag: 'tcp', listen: '127.0.0.1:9394' })
  t.alike(probeOf({ http: '80:/up' }), {
    tag: 'http',
    listen: '127.0.0.1:80',
    path: '/up',
    expect: 200
  })
  t.alike(probeOf({ alive: 5 }), { tag: 'alive', aliveMs: 5_000 })
  const ota = probed({ command: ['ping'] })
  t.alike(hookCommands(ota)[1], { name: 'process worker health', run: ['ping'] })
  for (const tcp of ['http', '0', '65536'])
    await t.exception(() => probed({ tcp }), /not a port number/)
  await t.exception(() => decode({ job: { start, schedule: '@daily', health: {} } }), /schedule/)
  await t.exception(() => decode({ worker: { start, health: { watchdog: 5 } } }), /watchdog/)
  const isolated = { image: { isolated: true } }
  await t.exception(
    () => decode({ worker: { start, health: { probe: { tcp: '80' } } } }, isolated),
    /cannot reach/
  )
})
