/** The state copy that a shadow runs on. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'brittle'
import {
  inlineOtaJson,
  serve,
  ShadowFixture,
  skip,
  stateful
} from '../../support/host/shadow-fixture.ts'

const slow = { skip, timeout: 180_000 }

/** Wraps `code` as a snapshot hook with `from` and `to` in scope. */
function hook(code: string): string {
  const prelude = 'const { OTA_STATE_DIR: from, OTA_STATE_COPY: to } = process.env'
  return `const fs = require('fs'); ${prelude}; ${code}`
}

test('the shadow runs on the result of the rehearsed migration', slow, async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  const listsState = `${serve} console.log(require('fs').readdirSync(process.env.OTA_STATE_DIR).join())`
  await fixture.install('old', { from: { 'app.js': serve, 'ota.json': inlineOtaJson(stateful) } })
  await fixture.install('app', {
    from: { 'app.js': listsState, 'ota.json': inlineOtaJson(stateful) }
  })
  const from = await fixture.live('old', { users: 'alice' })
  const plain = await fixture.shadow('app', { from, egress: 'off' })
  t.is(plain.report?.output, 'users\n')
  const calls: string[] = []
  const state = {
    rehearse: async (op: number, release: string, _from: unknown, copy: string) => {
      calls.push(release, readFileSync(join(copy, 'users'), 'utf8'))
      const made = fixture.home.rehearsed(op)
      mkdirSync(made)
      writeFileSync(join(made, 'migrated'), '')
      return await Promise.resolve({ tag: 'rehearsed', op } as const)
    }
  }
  const moved = await fixture.shadow('app', { from, egress: 'off' }, { state })
  t.is(moved.report?.output, 'migrated\n')
  t.alike(calls, ['app', 'alice'])
  t.alike(moved.report?.written, [], 'the live state is unchanged')
})

test(
  'a snapshot hook copies the state, and its failure makes the snapshot unavailable',
  slow,
  async (t) => {
    const folder = await t.tmp()
    const copies = hook(
      "fs.copyFileSync(from + '/users', to + '/users'); fs.writeFileSync(to + '/by', 'hook')"
    )
    const cases: readonly [string, string, string][] = [
      ['good', copies, ''],
      ['fails', hook('process.exit(1)'), 'the snapshot hook failed: exited with code 1'],
      ['later', hook('process.exit(75)'), 'the snapshot hook failed: retry'],
      ['writes', hook("fs.writeFileSync(from + '/users', 'x')"), 'the snapshot hook failed']
    ]
    for (const [name, code, reason] of cases) {
      const fixture = await ShadowFixture.open(join(folder, name))
      const more = { ...stateful, state: { ...stateful.state, snapshot: ['node', 'snap.js'] } }
      const files = { 'app.js': serve, 'snap.js': code, 'ota.json': inlineOtaJson(more) }
      await fixture.install('old', { from: files })
      const from = await fixture.live('old', { users: 'alice' })
      const live = fixture.home.places('old', from.gen).state
      if (process.getuid?.() === 0) execFileSync('chown', ['-R', '65534:65534', live])
      const rehearsal = fixture.rehearsal()
      const event = await rehearsal.perform({ tag: 'snapshot', op: 1, release: 'old', from })
      t.is(event?.tag, reason === '' ? 'snapshot-taken' : 'unavailable', name)
      const logged = fixture.logged.find((entry) => entry.event === 'snapshot-unavailable')
      t.ok(String(logged?.facts['why'] ?? '').startsWith(reason), String(logged?.facts['why']))
      const copy = join(fixture.home.snapshots(1), 'copy/state')
      t.is(existsSync(join(copy, 'by')), reason === '')
      t.is(readFileSync(join(live, 'users'), 'utf8'), 'alice')
    }
  }
)

test('a cancelled snapshot is removed once it completes', async (t) => {
  const fixture = await ShadowFixture.open(await t.tmp())
  await fixture.install('old', { from: { 'app.js': serve, 'ota.json': inlineOtaJson(stateful) } })
  const from = await fixture.live('old', { users: 'alice' })
  const rehearsal = fixture.rehearsal()
  const request = { release: 'old', from }
  const answers = await Promise.all([
    rehearsal.perform({ tag: 'snapshot', op: 1, ...request }),
    rehearsal.perform({ tag: 'end-shadow', op: 1 }),
    rehearsal.perform({ tag: 'snapshot', op: 2, ...request }),
    rehearsal.perform({ tag: 'snapshot', op: 2, ...request })
  ])
  const snapped = { tag: 'snapshot-taken', op: 2 }
  t.alike(answers, [{ tag: 'snapshot-taken', op: 1 }, null, snapped, snapped], 'repeats run once')
  t.alike(
    readdirSync(join(fixture.home.path, 'snapshots')),
    ['2'],
    'each operation has its own folder'
  )
  t.is(fixture.logged.filter(({ event }) => event === 'snapshot').length, 2)
  const late = { tag: 'shadow', op: 1, ...request, shadow: 'require', egress: 'off' } as const
  const event = await rehearsal.perform(late)
  t.is(event?.tag === 'shadowed' ? event.shadow : '', 'unavailable', 'without its copy')
  await rehearsal.end(null)
  t.absent(existsSync(join(fixture.home.path, 'snapshots')))
})
