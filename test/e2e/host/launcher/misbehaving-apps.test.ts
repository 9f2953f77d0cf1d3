/** The launcher with apps that hang, flood or ignore the control protocol. */
import { statSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { httpGet } from '../../../support/host/http-load.ts'
import { openRig, type LauncherRig } from '../../../support/host/launcher-rig.ts'

const [v1, v2] = ['1'.repeat(52), '2'.repeat(52)]

/** Serves `v1`. */
async function served(t: TestContext): Promise<LauncherRig> {
  const opened = await openRig(t)
  await opened.install(v1, 'steady', { start: ['node', 'server.mjs', 'one'] })
  await opened.serve('a', v1)
  return opened
}

/** Starts the misbehaving app as `v2`. */
async function startFaulty(host: LauncherRig, mode: string): Promise<void> {
  await host.install(v2, 'odd', { start: ['node', 'server.mjs', mode] })
  await host.start('b', v2, 'wait')
}

async function endFaulty(host: LauncherRig): Promise<void> {
  await host.perform({ tag: 'end', slot: 'b', drain: false })
  await host.waitFor('ended', 'b')
}

test('an exit, a hang, bad health and a failed takeover are each reported', async (t) => {
  const expected = {
    exits: 'exited',
    hangs: 'start-timeout',
    sick: 'start-timeout',
    'never-primary': 'takeover-timeout',
    closes: 'takeover-timeout'
  } as const
  const host = await served(t)
  for (const [mode, tag] of Object.entries(expected)) {
    await startFaulty(host, mode)
    if (tag === 'takeover-timeout') {
      await host.waitFor('healthy', 'b')
      await host.processes.perform({ tag: 'takeover', slot: 'b' })
    }
    await host.waitFor(tag, 'b')
    t.is(await httpGet(await host.port()), 'one', `${mode}: the old version serves`)
    await endFaulty(host)
  }
})

test('control stream floods and huge lines do not affect the active version', async (t) => {
  const host = await served(t)
  for (const mode of ['long-line', 'flood', 'floods-on']) {
    await startFaulty(host, mode)
    if (mode !== 'floods-on') await host.waitFor('healthy', 'b')
    while (((await host.view()).slots.b?.dropped ?? 0) === 0) await sleep(20)
    const { slots } = await host.view()
    t.pass(`${mode}: ${slots.b?.dropped} lines dropped`)
    const metrics = Object.keys(slots.b?.word?.metrics ?? {})
    t.ok(metrics.length <= 64)
    const received = host.readings.filter(({ release }) => release === v2).map(({ name }) => name)
    t.ok(
      metrics.every((name) => received.includes(name)),
      `${received.length} readings reached the daemon`
    )
    t.is(await httpGet(await host.port()), 'one')
    await endFaulty(host)
  }
})

test('an app that ignores stop requests is killed with its children', async (t) => {
  const host = await served(t)
  await startFaulty(host, 'deaf')
  await host.waitFor('healthy', 'b')
  const pid = await host.pid('b')
  await endFaulty(host)
  t.is(startTime(pid), null)
  await startFaulty(host, 'strays')
  await host.waitFor('healthy', 'b')
  const stray = Number((await host.view()).slots.b?.word?.status)
  t.ok(startTime(stray) !== null)
  process.kill(await host.pid('b'), 'SIGKILL')
  await host.waitFor('exited', 'b')
  while (startTime(stray) !== null) await sleep(10)
  t.is(startTime(stray), null, 'the rest of its process group is killed')
})

test('an app that does not release its lock times out', async (t) => {
  const host = await openRig(t)
  await host.install(v1, 'odd', { start: ['node', 'server.mjs', 'keeps-the-lock'] })
  await host.serve('a', v1)
  await host.processes.perform({ tag: 'release', slot: 'a' })
  await host.waitFor('release-timeout', 'a')
  t.pass('the timeout was reported')
})

test('a missed watchdog is reported and restarts a committed app', async (t) => {
  const host = await openRig(t)
  const probe = { alive: 0.1, http: undefined, expect: undefined }
  const health = { probe, watchdog: 0.3 }
  await host.install(v1, 'odd', { start: ['node', 'server.mjs', 'silent'], health })
  await host.start('a', v1)
  await host.waitFor('watchdog', 'a')
  const first = await host.pid('a')
  await host.perform({ tag: 'keep', slot: 'a', restart: true })
  await host.perform({ tag: 'end', slot: 'a', drain: false })
  await host.waitFor('ended', 'a')
  await host.perform({
    tag: 'start',
    slot: 'a',
    release: v1,
    gen: '0-1',
    restart: true,
    mode: 'live'
  })
  await host.waitFor('watchdog', 'a')
  await host.waitFor('exited', 'a')
  await host.waitFor('healthy', 'a')
  // The app keeps missing its watchdog, so it may be between restarts.
  const now = async (): Promise<number | null> => (await host.view()).slots.a?.pid ?? null
  while ([null, first].includes(await now())) await sleep(5)
  t.pass('another process')
})

test('the app log is rotated and bounded', async (t) => {
  const host = await openRig(t)
  await startFaulty(host, 'prints')
  await host.waitFor('healthy', 'b')
  const folder = join(host.home.path, 'log')
  for (;;) {
    if (readdirSync(folder).includes('app.log.2')) break
    await sleep(50)
  }
  // A rotation may rename a file between the listing and the stat.
  const sizes = readdirSync(folder).map(
    (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0
  )
  t.ok(sizes.every((size) => size <= 4 * 1_048_576) && sizes.length <= 4, sizes.join(' '))
})
