/** Shadow runs: verdicts, probes, isolation and cleanup. */
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import { probeCapabilities } from '../../../lib/host/deploy/host-capabilities.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import { shadowCapabilities } from '../../../lib/host/deploy/background-jobs.ts'
import { formatShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { changedPaths } from '../../../lib/host/deploy/shadow/jail-run.ts'
import { overLimit } from '../../../lib/host/deploy/shadow/app-observer.ts'
import {
  inlineOtaJson,
  serve,
  ShadowFixture,
  skip,
  stateful
} from '../../support/host/shadow-fixture.ts'
import { until } from '../../support/wait.ts'
import { listenOnFreePort } from '../../support/ports.ts'

const slow = { skip, timeout: 180_000 }
/** One slow probe fails an app with this, so it is only for apps that are expected to fail. */
const strictHealth = { probe: { http: 'http:/' }, interval: 0.2, badFor: 1 }

/** Runs `code` as an app in a shadow and returns the outcome and its reasons. */
async function runShadow(
  folder: string,
  code: string,
  ota: object = {},
  how: Parameters<ShadowFixture['shadow']>[2] = {}
): Promise<{ outcome: string; why: string; fixture: ShadowFixture }> {
  const fixture = await ShadowFixture.open(folder)
  await fixture.install('app', { from: { 'app.js': code, 'ota.json': inlineOtaJson(ota) } })
  const { event, report } = await fixture.shadow('app', { egress: 'off' }, how)
  const outcome = event?.tag === 'failed' ? event.reason : `${event?.tag} ${report?.shadow}`
  return { outcome, why: report?.why.join('; ') ?? '', fixture }
}

test('a good version passes its shadow run, which is then cleaned up', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  await fixture.install('good', { from: 'good', ota: { shadow: { window: 1 } } })
  const { event, report } = await fixture.shadow('good')
  t.alike(event, { tag: 'shadowed', op: 1, shadow: 'pass', egress: 'pass' })
  t.alike(fixture.events, [{ tag: 'shadow-ready', op: 1 }])
  t.alike(readdirSync(join(fixture.home.path, 'snapshots')), [])
  t.ok((report?.readyMs ?? 0) > 0)
  t.ok((report?.meters.rssBytes ?? 0) > 10_000_000, 'memory was metered')
  t.ok((report?.meters.fds ?? 0) > 3, 'open files were metered')
  t.is(report?.meters.pids, 1)
  t.alike(report?.why, [])
  const lines = report === null ? [] : formatShadowReport(report)
  t.is(lines[0], 'shadow pass, egress pass')
  t.comment(lines.join(' | '))
})

test('a version that suspends its supervisor fails without hanging the node', slow, async (t) => {
  const code = `for (const name of require('fs').readdirSync('/proc')) {
      if (/^[0-9]+$/.test(name) && Number(name) !== process.pid) {
        try { process.kill(Number(name), 'SIGSTOP') } catch {}
      }
    }
    ${serve}`
  const quick = { startTimeout: 8, stop: { timeout: 1 }, health: strictHealth }
  const { outcome, why } = await runShadow(await t.tmp(), code, quick, { slackMs: 0 })
  t.is(outcome, 'exit')
  t.is(why, 'the jail exited prematurely')
})

test('a command probe gets the port in the shadow, as it does live', slow, async (t) => {
  const command = ['sh', '-c', 'test "$1" -eq "$PORT"', 'probe', '${PORT}']
  const ota = { handover: { proxy: 'bytes' }, health: { probe: { command } } }
  const { outcome, why } = await runShadow(await t.tmp(), serve, ota)
  t.is(outcome, 'shadowed pass', why)
})

test('a shadow run receives its parameters', slow, async (t) => {
  const code = `const { readFileSync } = require('fs')
    const [, , path] = process.argv
    const same = readFileSync(path, 'utf8') === readFileSync(process.env.OTA_PARAMS_FILE, 'utf8')
    if (!same || JSON.parse(readFileSync(path, 'utf8')).rate !== 5) process.exit(9)
    ${serve}`
  const params = { rate: { type: 'integer', default: 5 } }
  const { outcome, why } = await runShadow(await t.tmp(), code, {
    params,
    start: ['node', 'app.js', '{params}']
  })
  t.is(outcome, 'shadowed pass', why)
})

test('each kind of shadow failure has its own reason', slow, async (t) => {
  const folder = await t.tmp()
  const hang = 'setInterval(() => {}, 1000)'
  // Exits on the third request, so the result does not depend on timing.
  const exitsLater = `let n = 0; const answer = (q, r) => { if (++n > 2) process.exit(0); r.end('ok') }
      require('http').createServer(answer).listen(8137, '127.0.0.1')`
  const unhealthy = `let n = 0; const answer = (q, r) => { r.statusCode = n++ > 2 ? 500 : 200; r.end() }
      require('http').createServer(answer).listen(8137, '127.0.0.1')`
  const leaks = `${serve} globalThis.kept = Buffer.alloc(1.5e8, 1)`
  const cases: readonly [string, string, object, string, string][] = [
    ['exits', 'process.exit(3)', {}, 'exit', 'the app exited with code 3 before it was ready'],
    [
      'zero',
      exitsLater,
      { shadow: { window: 30 } },
      'exit',
      'the app exited with code 0 during observation'
    ],
    ['hangs', hang, { startTimeout: 1 }, 'start-timeout', 'the app was not ready after 1000 ms'],
    [
      'sick',
      unhealthy,
      { shadow: { window: 40 }, health: strictHealth },
      'health',
      'health probes failed for 1000 ms'
    ],
    [
      'eats',
      leaks,
      { shadow: { window: 40 }, limits: { memory: 134217728 } },
      'over-limit',
      'memory'
    ],
    [
      'ends',
      `${serve} process.kill(process.ppid, 'SIGKILL')`,
      {},
      'exit',
      'the jail exited prematurely'
    ]
  ]
  const done = cases.map(async ([name, code, ota, reason, why]) => {
    const found = await runShadow(join(folder, name), code, ota)
    t.is(found.outcome, reason, name)
    t.ok(found.why.startsWith(why), found.why)
  })
  await Promise.all(done)
})

test(
  'a shadow gets sockets and a control stream, and fails on a bad self-check',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const level1App = `
    const { LISTEN_FDS, LISTEN_FDNAMES, LISTEN_PID, OTA_MODE, OTA_FD } = process.env
    if (LISTEN_FDS !== '1' || LISTEN_FDNAMES !== 'http') process.exit(9)
    if (Number(LISTEN_PID) !== process.pid) process.exit(7)
    if (OTA_MODE !== 'shadow') process.exit(8)
    require('http').createServer((q, r) => r.end('ok')).listen({ fd: 3 })`
    const level2App = (answer: string): string => `${level1App}
    const stream = new (require('net').Socket)({ fd: Number(OTA_FD) })
    stream.on('data', (text) => {
      if (String(text).includes('OTA=shadow-check')) stream.write('OTA_HEALTH=${answer}\\n')
    })
    stream.write('READY=1\\n')`
    const listen = { handover: { class: 'exclusive' }, level: 2 }
    const cases: readonly [string, string, object, string][] = [
      ['one', level1App, { ...listen, level: 1 }, 'shadowed pass'],
      ['two', level2App('ok'), listen, 'shadowed pass'],
      // The answer is awaited no longer than the window.
      ['bad', level2App('bad:disk'), { ...listen, shadow: { window: 7 } }, 'health'],
      ['mute', level1App, { ...listen, startTimeout: 1 }, 'start-timeout']
    ]
    const done = cases.map(async ([name, code, ota, outcome]) => {
      const found = await runShadow(join(folder, name), code, ota)
      t.is(found.outcome, outcome, `${name}: ${found.why}`)
    })
    await Promise.all(done)
  }
)

test(
  'the shadow probe runs in the jail, and its exit status decides the verdict',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const cases: readonly [string, string, string][] = [
      ['process.exit(0)', 'shadowed pass', ''],
      ['process.exit(75)', 'shadowed unavailable', 'the shadow probe cannot answer now (exit 75)'],
      ['process.exit(1)', 'health', 'the shadow probe failed: exited with code 1'],
      [
        "process.kill(process.pid, 'SIGTERM')",
        'health',
        'the shadow probe failed: killed by SIGTERM'
      ],
      ["require('http').get('http://127.0.0.1:8137', () => process.exit(0))", 'shadowed pass', '']
    ]
    const done = cases.map(async ([probe, outcome, why], index) => {
      const ota = { shadow: { window: 1, probe: ['node', '-e', probe] } }
      const found = await runShadow(join(folder, String(index)), serve, ota)
      t.alike([found.outcome, found.why], [outcome, why], probe)
    })
    await Promise.all(done)
  }
)

test('without a jail the verdict is unavailable', async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  await fixture.install('good', { from: 'good' })
  const none = await findJail({ kinds: ['unshare'], path: '/nowhere' })
  t.alike(none, { tag: 'none', why: 'unshare is not installed' })
  const without = { jail: async () => await Promise.resolve(none) }
  for (const policy of ['prefer', 'require'] as const) {
    const { event, report } = await fixture.shadow(
      'good',
      { shadow: policy, egress: policy },
      without
    )
    t.is(event?.tag, 'shadowed')
    t.is(report?.shadow, 'unavailable')
    t.is(report?.phoneHome, 'unavailable')
    t.ok(report?.why[0]?.startsWith('there is no jail'))
  }
  const off = await fixture.shadow('good', { shadow: 'off', egress: 'prefer' }, without)
  t.alike(off.event, { tag: 'shadowed', op: 3, shadow: 'off', egress: 'unavailable' })
  const found = await probeCapabilities({ folder: fixture.home.path, path: '/nowhere' })
  t.alike([found.jail, found.has.userns, found.has['netwatch-full']], [null, false, false])
  t.is(found.bits & 0b1_1111, 0)
})

test('without egress monitoring the shadow passes and egress is unavailable', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  await fixture.install('good', { from: 'good', ota: { shadow: { window: 1 } } })
  const { event } = await fixture.shadow(
    'good',
    {},
    { watches: async () => await Promise.resolve(null) }
  )
  t.alike(event, { tag: 'shadowed', op: 1, shadow: 'pass', egress: 'unavailable' })
})

test('shadow capabilities are detected once and match the host', slow, async (t) => {
  const here = shadowCapabilities()
  const [one, two] = [await here.jail(), await here.jail()]
  t.is(one, two)
  if (one.tag === 'none') return t.fail(one.why)
  const how = await here.watches(one.jail)
  t.is(await here.watches(one.jail), how)
  const { has } = await probeCapabilities({ folder: await t.tmp() })
  t.is(how, has['netwatch-full'] ? 'full' : 'count')
  const nowhere = await shadowCapabilities('/nowhere').jail()
  t.is(nowhere.tag, 'none')
})

test('a cancelled shadow emits no result and is cleaned up', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  const mark = `upswell-mark-${process.pid}`
  const ota = { shadow: { window: 600 }, start: ['node', 'app.js', mark] }
  await fixture.install('app', { from: { 'app.js': serve, 'ota.json': inlineOtaJson(ota) } })
  const waiting: (() => void)[] = []
  const ready = new Promise<void>((resolve) => {
    waiting.push(resolve)
  })
  const rehearsal = fixture.rehearsal({ onEvent: () => waiting.forEach((wake) => wake()) })
  const request = { op: 7, release: 'app', from: null }
  await rehearsal.perform({ tag: 'snapshot', ...request })
  const answer = rehearsal.perform({
    tag: 'shadow',
    ...request,
    shadow: 'prefer',
    egress: 'off'
  })
  await ready
  t.ok(isRunning(mark), 'it runs')
  t.is(await rehearsal.perform({ tag: 'end-shadow', op: 7 }), null)
  t.is(await answer, null)
  // The kernel kills the rest of a PID namespace only after its first process has closed its pipes.
  await until(() => !isRunning(mark))
  t.absent(existsSync(join(fixture.home.path, 'snapshots', '7')))
})

test('a shadow run cannot access live state, sockets, keys or processes', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  const server = createServer()
  const port = await listenOnFreePort(server)
  let reached = false
  server.on('connection', () => (reached = true))
  writeFileSync(join(fixture.home.path, 'secret'), 'key', { mode: 0o644 })
  const from = await fixture.live('old', { users: 'alice' })
  const code = `${serve}
    const fs = require('fs')
    const tried = { pids: fs.readdirSync('/proc').filter((n) => /^[0-9]+$/.test(n)).length }
    for (const path of ['${fixture.home.path}/secret', '/root', '/home', '/etc/shadow', '/var/lib']) {
      try { fs.statSync(path); tried[path] = 'seen' } catch {}
    }
    const live = '${fixture.home.path}/state/1-1/users'
    try { tried.live = fs.readFileSync(live, 'utf8').includes('alice') } catch {}
    tried.copy = fs.readFileSync(process.env.OTA_STATE_DIR + '/users', 'utf8')
    tried.env = Object.keys(process.env).filter((n) => n.startsWith('UPSWELL')).length
    require('net').connect(${port}, '127.0.0.1').on('error', () => {})
    fs.writeFileSync(process.env.OTA_STATE_DIR + '/seen.json', JSON.stringify(tried))
    fs.writeFileSync('/dev/stdout', JSON.stringify(tried) + '\\n')`
  await fixture.install('old', { from: { 'app.js': serve, 'ota.json': inlineOtaJson(stateful) } })
  await fixture.install('app', { from: { 'app.js': code, 'ota.json': inlineOtaJson(stateful) } })
  process.env['UPSWELL_SECRET'] = 'secret'
  const { report } = await fixture.shadow('app', { from })
  delete process.env['UPSWELL_SECRET']
  server.close()
  t.is(report?.shadow, 'pass', report?.why.join('; ') ?? '')
  const seen = JSON.parse(report?.output.trim().split('\n')[0] ?? '{}') as { pids: number }
  t.ok(seen.pids < 8, `${seen.pids} processes`)
  t.alike({ ...seen, pids: 0 }, { pids: 0, live: false, copy: 'alice', env: 0 })
  t.absent(reached, 'the machine was not reached over its loopback')
  t.absent(existsSync(join(fixture.home.places('old', '1-1').state, 'seen.json')))
  t.is(report?.state?.consistency, 'still')
  t.is(readFileSync(join(fixture.home.path, 'secret'), 'utf8'), 'key')
})

test('the first exceeded limit is reported', (t) => {
  const none = { memory: null, pids: null, nofile: null, disk: null }
  const meters = { rssBytes: 10, cpuMs: 5, pids: 3, fds: 4, writtenBytes: 9 }
  t.is(overLimit(meters, none), null)
  t.is(overLimit(meters, { ...none, memory: 10, pids: 3, nofile: 4, disk: 9 }), null)
  t.is(overLimit(meters, { ...none, pids: 2, disk: 1 }), 'processes: 3, at most 2')
})

test('decoy state changes are listed by path, and the root only as a fallback', (t) => {
  const before = new Map([
    ['', '1'],
    ['a', '1'],
    ['b', '1']
  ])
  t.alike(changedPaths(before, before), [])
  t.alike(
    changedPaths(
      before,
      new Map([
        ['', '2'],
        ['a', '1']
      ])
    ),
    ['b']
  )
  t.alike(changedPaths(before, new Map([...before, ['', '2']])), ['.'])
})

function isRunning(mark: string): boolean {
  return readdirSync('/proc').some((pid) => {
    if (!/^[0-9]+$/.test(pid) || Number(pid) === process.pid) return false
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(mark)
    } catch {
      return false
    }
  })
}
