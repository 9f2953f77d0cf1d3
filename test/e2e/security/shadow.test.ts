/** Shadow runs detect undeclared network access and writes to live state. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { reasonCode } from '../../../lib/core/cutover/failure-reasons.ts'
import { findJail } from '../../../lib/host/sandbox/jail/jail.ts'
import { formatDestination } from '../../../lib/host/sandbox/egress/destination.ts'
import { formatShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { loadSyscalls } from '../../../lib/host/sandbox/egress/monitor.ts'
import { inlineOtaJson, serve, ShadowFixture, skip } from '../../support/host/shadow-fixture.ts'

const slow = { skip, timeout: 180_000 }
const full = { skip: skip || (await loadSyscalls()) === null, timeout: 180_000 }

test('S71 rejects and lists new, undeclared destinations', full, async (t) => {
  const harness = await ShadowFixture.open(await t.tmp())
  const old = { PHONE_KIND: 'named', PHONE_TARGET: 'updates.example.test' }
  await harness.install('old', { from: 'phoning', local: { env: old } })
  const from = await harness.live('old', {})
  const first = await harness.shadow('old')
  t.is(first.report?.phoneHome, 'fail', 'a first install has no baseline')
  await harness.install('same', { from: 'phoning', local: { env: old } })
  const same = await harness.shadow('same', { from })
  t.alike(same.event, { tag: 'shadowed', op: 2, shadow: 'pass', egress: 'pass' })
  const other = { PHONE_KIND: 'named', PHONE_TARGET: 'collector.other.test' }
  await harness.install('other', { from: 'phoning', local: { env: other } })
  const named = await harness.shadow('other', { from })
  t.alike(named.event, { tag: 'shadowed', op: 3, shadow: 'pass', egress: 'pass' }, 'a variable')
  const lookup = "require('net').connect(443, 'tracker.test').on('error', () => {});"
  await harness.install('new', { from: { 'ota.json': inlineOtaJson(), 'app.js': serve + lookup } })
  const asked = await harness.shadow('new', { from })
  t.alike(asked.event, { tag: 'shadowed', op: 4, shadow: 'pass', egress: 'fail' }, 'a question')
  const found = await harness.shadow('other', { from, egress: 'require' })
  t.alike(found.event, { tag: 'failed', op: 5, reason: 'phone-home' })
  t.is(reasonCode('phone-home'), 'EGRESS')
  t.alike(found.report?.unexpected.map(formatDestination), [
    'dns collector.other.test',
    'tcp collector.other.test:443'
  ])
  const lines = found.report === null ? [] : formatShadowReport(found.report)
  t.ok(lines.includes('undeclared: tcp collector.other.test:443'), 'shown in the report')
})

test('S71 the egress check is unavailable without a sandbox', async (t) => {
  const harness = await ShadowFixture.open(await t.tmp())
  await harness.install('app', { from: 'phoning' })
  const none = await findJail({ path: '/nowhere' })
  for (const egress of ['prefer', 'require'] as const) {
    const { event } = await harness.shadow(
      'app',
      { egress },
      {
        jail: async () => await Promise.resolve(none)
      }
    )
    t.is(event?.tag, 'shadowed')
    t.is(event?.tag === 'shadowed' ? event.egress : '', 'unavailable')
  }
})

/** Source of an app that runs `action` once listening, with the live state path in `live`. */
const writer = (action: string): string => `
  const fs = require('fs')
  const live = process.env.LIVE
  require('http').createServer((q, r) => r.end('ok')).listen(8138, '127.0.0.1', () => {
    try { ${action} } catch (error) { console.log(error.message) }
  })`

const ota = JSON.stringify({
  ota: 1,
  name: 'writer',
  start: ['node', 'app.js'],
  startTimeout: 60,
  listen: [{ name: 'http', proto: 'tcp', default: '127.0.0.1:8138' }],
  health: { probe: { http: 'http:/' }, interval: 0.2, badFor: 30 },
  state: { class: 'snapshot', schema: 1, from: [1] },
  check: { run: ['node', 'check.js'] },
  shadow: { window: 1 }
})

test('S72 writes to live state hit a decoy and fail the candidate', slow, async (t) => {
  const folder = await t.tmp()
  const actions: readonly [string, string, readonly string[]][] = [
    [
      'changes',
      "const f = fs.openSync(live + '/users', 'r+'); fs.writeSync(f, 'mallory')",
      ['users']
    ],
    ['makes', "fs.writeFileSync(live + '/new', 'x')", ['new']],
    ['removes', "fs.unlinkSync(live + '/users')", ['users']],
    ['renames', "fs.renameSync(live + '/users', live + '/moved')", ['moved', 'users']],
    ['truncates', "fs.truncateSync(live + '/users')", ['users']],
    [
      'hides',
      `const f = live + '/users'; const s = fs.statSync(f); fs.writeFileSync(f, Buffer.alloc(5))
        fs.utimesSync(f, s.atime, s.mtime)`,
      ['users']
    ],
    ['reads', "fs.readFileSync(live + '/users'); fs.readdirSync(live)", []],
    ['copy', "fs.writeFileSync(process.env.OTA_STATE_DIR + '/users', 'bob')", []]
  ]
  const done = actions.map(async ([name, action, paths]) => {
    const harness = await ShadowFixture.open(join(folder, name))
    const plain = { 'app.js': writer(''), 'ota.json': ota }
    await harness.install('old', { from: plain })
    const from = await harness.live('old', { users: 'alice' })
    const live = harness.home.places('old', from.gen).state
    const before = statSync(join(live, 'users'), { bigint: true }).ctimeNs
    const env = { LIVE: live }
    await harness.install('app', { from: { ...plain, 'app.js': writer(action) }, local: { env } })
    const { event, report } = await harness.shadow('app', { from, egress: 'off' })
    t.alike(report?.written, paths, `${name}: ${report?.output}`)
    const bad = { tag: 'failed', op: 1, reason: 'shadow-write' }
    const good = { tag: 'shadowed', op: 1, shadow: 'pass', egress: 'off' }
    t.alike(event, paths.length === 0 ? good : bad)
    t.is(reasonCode('shadow-write'), 'SHADOW_WRITE')
    const events = harness.logged.filter((entry) => entry.event === 'shadow-write')
    t.is(events.length, paths.length === 0 ? 0 : 1, 'the attempt is logged')
    t.is(readFileSync(join(live, 'users'), 'utf8'), 'alice')
    t.alike(readdirSync(live), ['users'])
    t.is(statSync(join(live, 'users'), { bigint: true }).ctimeNs, before, 'never touched')
  })
  await Promise.all(done)
})

test('S72 append-only state is mounted read-only', slow, async (t) => {
  const harness = await ShadowFixture.open(await t.tmp())
  const tries = `if (process.env.OTA_STATE_RO !== '1') process.exit(9)
    console.log(fs.readFileSync(process.env.OTA_STATE_DIR + '/users', 'utf8'))
    fs.appendFileSync(process.env.OTA_STATE_DIR + '/users', 'mallory')`
  const only = ota.replace('"snapshot"', '"append-only"').replace(/"check":\{[^}]*\},/, '')
  await harness.install('old', { from: { 'app.js': writer(''), 'ota.json': only } })
  const from = await harness.live('old', { users: 'alice' })
  const live = harness.home.places('old', from.gen).state
  if (process.getuid?.() === 0) {
    const { event } = await harness.shadow('old', { from, egress: 'off' })
    t.is(
      event?.tag === 'shadowed' ? event.shadow : '',
      'unavailable',
      'the sandbox never runs as root'
    )
    execFileSync('chown', ['-R', '1000:1000', live])
  }
  await harness.install('app', { from: { 'app.js': writer(tries), 'ota.json': only } })
  const { report } = await harness.shadow('app', { from, egress: 'off' })
  t.is(report?.state?.how, 'live')
  t.ok(report?.output.startsWith('alice'), report?.output)
  t.ok(/EROFS|EACCES/.test(report?.output ?? ''), report?.output)
  t.is(readFileSync(join(live, 'users'), 'utf8'), 'alice')
})
