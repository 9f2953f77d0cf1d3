/** Consecutive migrations of a running app. */
import test from 'brittle'
import { Conductor } from './conductor.ts'
import { skip } from './state-lab.ts'
import { ask, daemon, home, local, upgraded } from './state-live.ts'

test('real state goes through three versions, with a restart in between', { skip }, async (t) => {
  const path = await home(t)
  const first = await Conductor.open(path, { local })
  t.is(await upgraded(first, 'stateful1'), 'stateful1')
  for (const id of ['ada', 'bob', 'eve']) await ask(first, `/${id}`, `I am ${id}`)
  t.is(await ask(first, '/schema'), '1')
  await first.close()
  const testDaemon = await daemon(t, path)
  t.is(await upgraded(testDaemon, 'stateful2'), 'stateful2')
  t.is(await ask(testDaemon, '/schema'), '2')
  t.is(await ask(testDaemon, '/ids'), 'ada bob eve')
  await ask(testDaemon, '/joe', 'I am joe')
  t.is(await upgraded(testDaemon, 'stateful3'), 'stateful3')
  t.is(await ask(testDaemon, '/schema'), '3')
  t.is(await ask(testDaemon, '/ids'), 'ada bob eve joe')
  t.is(await ask(testDaemon, '/ada'), 'I am ada')
})
