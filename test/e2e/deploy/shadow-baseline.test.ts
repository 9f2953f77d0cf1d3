/** Distinguishes a broken release from one that merely cannot run in the sandbox. */
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import { readShadowReport, formatShadowReport } from '../../../lib/host/deploy/shadow/report.ts'
import { inlineOtaJson, serve, ShadowFixture, skip } from '../../support/host/shadow-fixture.ts'

const slow = { skip, timeout: 180_000 }
const database = "require('net').connect(6390, '127.0.0.1')"
const statePath = "process.env.OTA_STATE_DIR + '/data'"

async function install(folder: string, old: string, next: string, ota: object = {}) {
  const fixture = await ShadowFixture.open(folder)
  const from = await fixture.live('old', { data: 'one' })
  const live = fixture.home.places('old', from.gen).state
  if (process.getuid?.() === 0) execFileSync('chown', ['-R', '1000:1000', live])
  const local = { env: { LIVE: live } }
  await fixture.install('old', { from: { 'app.js': old, 'ota.json': inlineOtaJson(ota) }, local })
  await fixture.install('next', { from: { 'app.js': next, 'ota.json': inlineOtaJson(ota) }, local })
  return { fixture, from, data: () => readFileSync(join(live, 'data'), 'utf8') }
}

test('a failure that the jail may have caused is inconclusive', slow, async (t) => {
  const retries = `setInterval(() => ${database}.on('error', () => {}), 50)`
  const degraded = serve.replace("r.end('ok')", 'r.writeHead(503).end()')
  const undeclared = "require('net').connect(5432, 'db.invalid')"
  const fixedPath = `require('fs').appendFileSync(process.env.LIVE + '/data', 'x'); ${serve}`
  const cases = [
    ['exits', database, database, {}],
    ['newly needs a database', serve, database, {}],
    ['retries', retries, retries, { startTimeout: 1 }],
    ['answers 503', degraded, degraded, { startTimeout: 1 }],
    ['undeclared host', undeclared, undeclared, {}],
    ['fixed state path', fixedPath, fixedPath, {}]
  ] as const
  const done = cases.map(async ([name, old, next, ota]) => {
    const { fixture, from, data } = await install(await t.tmp(), old, next, ota)
    const { event, report } = await fixture.shadow('next', { from })
    t.is(event?.tag === 'shadowed' && event.shadow, 'unavailable', name)
    t.ok(report && formatShadowReport(report)[0]?.startsWith('shadow inconclusive'), name)
    t.is(data(), 'one')
  })
  await Promise.all(done)
})

test(
  'an app that waits for its database ends its shadow early, without a fault',
  slow,
  async (t) => {
    const retries = `setInterval(() => ${database}.on('error', () => {}), 500)`
    // The test would time out first.
    const { fixture, from } = await install(await t.tmp(), retries, retries, { startTimeout: 600 })
    const { report } = await fixture.shadow('next', { from })
    t.is(report?.inconclusive, true)
    t.is(report?.why[0], 'the app has a dependency outside the jail, such as its database')
  }
)

test('a broken release fails, even if it damages its copy of the state', slow, async (t) => {
  const old = `require('fs').readFileSync(${statePath}); ${serve}`
  const next = `require('fs').rmSync(${statePath}); process.exit(3)`
  const { fixture, from } = await install(await t.tmp(), old, next, {
    state: { class: 'external' }
  })
  const { event } = await fixture.shadow('next', { from })
  t.alike(event, { tag: 'failed', op: 1, reason: 'exit' })
  t.alike(fixture.events, [], 'the baseline is not announced as ready')
})

test('an app that appends to its state passes on a copy', slow, async (t) => {
  const appends = `require('fs').appendFileSync(${statePath}, 'two'); ${serve}`
  const ota = { state: { class: 'append-only' } }
  const { fixture, from, data } = await install(await t.tmp(), serve, appends, ota)
  t.is((await fixture.shadow('next', { from })).report?.shadow, 'pass')
  t.is(data(), 'one')
  await fixture.live('old', { CORESTORE: '' })
  t.ok((await fixture.shadow('next', { from })).report?.inconclusive, 'a corestore is never copied')
})

test('a skipped shadow leaves a report, which is validated when read', async (t) => {
  const { fixture, from } = await install(await t.tmp(), serve, serve, {
    state: { class: 'external' }
  })
  execFileSync('ln', ['data', 'link'], { cwd: fixture.home.places('old', from.gen).state })
  await fixture.rehearsal().perform({ tag: 'snapshot', op: 1, release: 'next', from })
  const read = async () => await readShadowReport(fixture.disk, fixture.home.path, 'next')
  const report = await read()
  t.ok(report && /^shadow skipped.*hard links/.test(formatShadowReport(report).join(' ')))
  const change = async (fields: object) => {
    const path = join(fixture.home.path, 'daemon/shadow/next.json')
    writeFileSync(path, JSON.stringify({ ...report, ...fields }))
    return await read()
  }
  t.alike(await change({ inconclusive: undefined, probe: undefined }), report, 'older format')
  t.alike(await change({ added: true }), report, 'newer format')
  for (const damage of [{ meters: null }, { why: 'text' }, { seen: {} }, { v: 2 }]) {
    t.is(await change(damage), null)
  }
})
