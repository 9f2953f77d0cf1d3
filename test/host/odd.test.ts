import { statSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { startTime } from '../../lib/host/launcher/pids.ts'
import { ask } from './load.ts'
import { later, Rig, type Change } from './rig.ts'

const [one, two] = ['1'.repeat(52), '2'.repeat(52)]

async function rig(t: TestContext): Promise<Rig> {
  const opened = await Rig.open(await t.tmp())
  t.teardown(async () => await opened.close())
  return opened
}

/** Version `one` in charge, and the app that misbehaves installed as `two`. */
async function beside(t: TestContext, way: string, change: Change = {}): Promise<Rig> {
  const opened = await rig(t)
  await opened.install(one, 'steady', { start: ['node', 'server.mjs', 'one'] })
  await opened.serve('a', one)
  await opened.install(two, 'odd', { start: ['node', 'server.mjs', way], ...change })
  return opened
}

test('a version that exits, hangs, is sick or never takes charge is said to be so', async (t) => {
  const expected = {
    exits: 'exited',
    hangs: 'start-timeout',
    sick: 'start-timeout',
    'never-primary': 'takeover-timeout',
    closes: 'takeover-timeout'
  } as const
  for (const [way, tag] of Object.entries(expected)) {
    const at = await beside(t, way)
    await at.start('b', two, 'wait')
    if (tag === 'takeover-timeout') {
      await at.told('healthy', 'b')
      await at.do({ tag: 'takeover', slot: 'b' })
    }
    await at.told(tag, 'b')
    t.is(await ask(await at.port()), 'one', `${way}: the old version serves`)
    await at.close()
  }
})

test('a flood and a line of a megabyte change nothing for anybody else', async (t) => {
  for (const way of ['long-line', 'flood', 'floods-on']) {
    const at = await beside(t, way)
    await at.start('b', two, 'wait')
    if (way !== 'floods-on') await at.told('healthy', 'b')
    while (((await at.view()).slots.b?.dropped ?? 0) === 0) await later(20)
    const { slots } = await at.view()
    t.pass(`${way}: ${slots.b?.dropped} lines dropped`)
    const metrics = Object.keys(slots.b?.word?.metrics ?? {})
    t.ok(metrics.length <= 64)
    const heard = at.readings.filter(({ release }) => release === two).map(({ name }) => name)
    t.ok(
      metrics.every((name) => heard.includes(name)),
      `${heard.length} readings reached the daemon`
    )
    t.is(await ask(await at.port()), 'one')
    await at.close()
  }
})

test('what ignores every request to end is killed, with all it started', async (t) => {
  const deaf = await beside(t, 'deaf')
  await deaf.start('b', two, 'wait')
  await deaf.told('healthy', 'b')
  const pid = await deaf.pid('b')
  await deaf.do({ tag: 'end', slot: 'b', drain: false })
  await deaf.told('ended', 'b')
  t.is(startTime(pid), null)
  await deaf.close()
  const strays = await beside(t, 'strays')
  await strays.start('b', two, 'wait')
  await strays.told('healthy', 'b')
  const stray = Number((await strays.view()).slots.b?.word?.status)
  t.ok(startTime(stray) !== null)
  process.kill(await strays.pid('b'), 'SIGKILL')
  await strays.told('exited', 'b')
  while (startTime(stray) !== null) await later(10)
  t.is(startTime(stray), null, 'what it left in its group')
})

test('an app that keeps its lock when told to release it is found out', async (t) => {
  const at = await rig(t)
  await at.install(one, 'odd', { start: ['node', 'server.mjs', 'keeps-the-lock'] })
  await at.serve('a', one)
  await at.do({ tag: 'release', slot: 'a' })
  await at.told('release-timeout', 'a')
  t.pass('ten seconds, then it is known')
})

test('a missed watchdog is told, and ends a committed app so that it starts anew', async (t) => {
  const at = await rig(t)
  const probe = { alive: 0.1, http: undefined, expect: undefined }
  const health = { probe, watchdog: 0.3 }
  await at.install(one, 'odd', { start: ['node', 'server.mjs', 'silent'], health })
  await at.start('a', one)
  await at.told('watchdog', 'a')
  const first = await at.pid('a')
  await at.do({ tag: 'keep', slot: 'a', restart: true })
  await at.do({ tag: 'end', slot: 'a', drain: false })
  await at.told('ended', 'a')
  await at.do({ tag: 'start', slot: 'a', release: one, gen: '0-1', restart: true, mode: 'live' })
  await at.told('watchdog', 'a')
  await at.told('exited', 'a')
  await at.told('healthy', 'a')
  // It stays silent, so it may be between two lives when we look.
  const now = async (): Promise<number | null> => (await at.view()).slots.a?.pid ?? null
  while ([null, first].includes(await now())) await later(5)
  t.pass('another process')
})

test('however much an app prints, its log stays small', async (t) => {
  const at = await beside(t, 'prints')
  await at.start('b', two, 'wait')
  await at.told('healthy', 'b')
  const folder = join(at.home.path, 'log')
  for (;;) {
    if (readdirSync(folder).includes('app.log.2')) break
    await later(50)
  }
  // A rotation may rename a file between the listing and the stat.
  const sizes = readdirSync(folder).map(
    (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0
  )
  t.ok(sizes.every((size) => size <= 4 * 1_048_576) && sizes.length <= 4, sizes.join(' '))
})
