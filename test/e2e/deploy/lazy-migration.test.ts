// Lazy migration while the new version serves, and state digests after a migration.
import test from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { TestDaemon } from '../../support/host/test-daemon.ts'
import { StateFixture, skip, release2 } from '../../support/host/state-fixture.ts'
import {
  requestApp,
  local,
  tryUpgrade,
  launchedHome,
  openDaemon
} from '../../support/host/test-host.ts'

const options = { skip }
const users = { ada: 'Ada', bob: 'Bob', eve: 'Eve', joe: 'Joe' }

test('a new version serves while its state migrates lazily', options, async (t) => {
  const path = await launchedHome(t)
  const first = await TestDaemon.open(path, { local })
  await tryUpgrade(first, 'stateful1')
  for (const [id, name] of Object.entries(users)) await requestApp(first, `/${id}`, name)
  t.is(await tryUpgrade(first, 'lazy'), 'lazy')
  t.alike(
    [await requestApp(first, '/schema'), await requestApp(first, '/left')],
    ['2', '4'],
    'nothing is moved'
  )
  t.is(await requestApp(first, '/ids'), 'ada bob eve joe', 'all data is served')
  t.is(await requestApp(first, '/eve'), 'Eve')
  await requestApp(first, '/max', 'Max')
  t.is(await requestApp(first, '/left'), '3', 'a record migrates on access')

  const { slots } = await first.deployer.view()
  const pid = [slots.a, slots.b].find((slot) => slot?.pid)?.pid ?? 0
  process.kill(pid, 'SIGKILL')
  await first.close()
  const testDaemon = await openDaemon(t, path)
  const answered = async (): Promise<string> =>
    await requestApp(testDaemon, '/left').catch(() => '')
  for (let left = ''; left !== '3'; left = await answered()) {
    await sleep(20)
  }
  t.pass('a crash in between changes nothing')
  for (let left = 3; left > 0; left--) await requestApp(testDaemon, '/move', '')
  t.is(await requestApp(testDaemon, '/left'), '0')
  t.is(await requestApp(testDaemon, '/ids'), 'ada bob eve joe max')
  t.is(await requestApp(testDaemon, '/joe'), 'Joe')
})

test('equal state has one digest on all nodes after a migration', options, async (t) => {
  const digestOf = async (known: Readonly<Record<string, string>>, app = 'stateful-2') => {
    const fixture = await StateFixture.open(t)
    const from = await fixture.installFirst(known)
    await fixture.place(release2, app)
    await fixture.prepare(2, release2, from)
    const made = await fixture.state.perform({ tag: 'migrate', op: 2, release: release2, from })
    return made.tag === 'sealed' ? await fixture.home.gens.digestOf(made.gen) : null
  }
  const digest = await digestOf(users)
  t.ok(/^[0-9a-f]{64}$/.test(digest ?? ''))
  const backwards = Object.fromEntries(Object.entries(users).toReversed())
  t.is(await digestOf(backwards), digest, 'independent of write order')
  t.not(await digestOf({ ...users, joe: 'joe' }), digest, 'sensitive to content')
})
