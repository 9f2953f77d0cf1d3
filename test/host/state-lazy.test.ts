// Lazy migration while the new version serves, and state digests after a migration.
import test from 'brittle'
import { Conductor } from './conductor.ts'
import { Lab, skip, two } from './state-lab.ts'
import { ask, daemon, home, local, upgraded } from './state-live.ts'

const options = { skip }
const users = { ada: 'Ada', bob: 'Bob', eve: 'Eve', joe: 'Joe' }

test('a new version serves while its state migrates lazily', options, async (t) => {
  const path = await home(t)
  const first = await Conductor.open(path, { local })
  await upgraded(first, 'stateful1')
  for (const [id, name] of Object.entries(users)) await ask(first, `/${id}`, name)
  t.is(await upgraded(first, 'lazy'), 'lazy')
  t.alike([await ask(first, '/schema'), await ask(first, '/left')], ['2', '4'], 'nothing is moved')
  t.is(await ask(first, '/ids'), 'ada bob eve joe', 'and all is served')
  t.is(await ask(first, '/eve'), 'Eve')
  await ask(first, '/max', 'Max')
  t.is(await ask(first, '/left'), '3', 'a record migrates on access')

  const { slots } = await first.machine.view()
  const pid = [slots.a, slots.b].find((slot) => slot?.pid)?.pid ?? 0
  process.kill(pid, 'SIGKILL')
  await first.close()
  const conductor = await daemon(t, path)
  const answered = async (): Promise<string> => await ask(conductor, '/left').catch(() => '')
  for (let left = ''; left !== '3'; left = await answered()) {
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
  t.pass('a crash in between changes nothing')
  for (let left = 3; left > 0; left--) await ask(conductor, '/move', '')
  t.is(await ask(conductor, '/left'), '0')
  t.is(await ask(conductor, '/ids'), 'ada bob eve joe max')
  t.is(await ask(conductor, '/joe'), 'Joe')
})

test('equal state has one digest on all nodes after a migration', options, async (t) => {
  const digestOf = async (known: Readonly<Record<string, string>>, app = 'stateful-2') => {
    const fixture = await Lab.open(t)
    const from = await fixture.first(known)
    await fixture.place(two, app)
    await fixture.prepare(2, two, from)
    const made = await fixture.state.perform({ tag: 'migrate', op: 2, release: two, from })
    return made.tag === 'sealed' ? await fixture.home.gens.digestOf(made.gen) : null
  }
  const digest = await digestOf(users)
  t.ok(/^[0-9a-f]{64}$/.test(digest ?? ''))
  const backwards = Object.fromEntries(Object.entries(users).toReversed())
  t.is(await digestOf(backwards), digest, 'independent of write order')
  t.not(await digestOf({ ...users, joe: 'joe' }), digest, 'sensitive to content')
})
