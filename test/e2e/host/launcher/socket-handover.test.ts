/** Passing listening sockets between app versions and the relay. */
import { readdirSync, readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { startTime } from '../../../../lib/host/launcher/process/pid-files.ts'
import { httpGet, startLoad } from '../../../support/host/http-load.ts'
import { openRig, type LauncherRig, type OtaOverrides } from '../../../support/host/launcher-rig.ts'

const [v1, v2] = ['1'.repeat(52), '2'.repeat(52)]

/** Serves `v1` of the level 2 app, with `v2` installed. */
async function served(t: TestContext, change: OtaOverrides = {}): Promise<LauncherRig> {
  const opened = await openRig(t)
  for (const [release, name] of [
    [v1, 'one'],
    [v2, 'two']
  ] as const) {
    await opened.install(release, 'steady', { start: ['node', 'server.mjs', name], ...change })
  }
  await opened.serve('a', v1)
  return opened
}

function request(path: string): string {
  return `GET ${path} HTTP/1.1\r\nhost: x\r\n\r\n`
}

function countFds(pid: number): number {
  return readdirSync(`/proc/${pid}/fd`).length
}

test('a socket passes from one process to the next, and no request is lost', async (t) => {
  const host = await served(t)
  const load = startLoad(await host.port(), 5)
  await load.answered('one')
  await host.overlap('b', v2)
  await load.answered('two')
  await host.perform({ tag: 'end', slot: 'a', drain: true })
  await host.waitFor('ended', 'a')
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.ok((load.answers.get('one') ?? 0) > 0 && (load.answers.get('two') ?? 0) > 0)
})

test('an unfinished request gets UPGRADED with the incarnation number', async (t) => {
  const host = await served(t, { env: { WORK_MS: '600000', DRAIN_MS: '500' } })
  const socket = connect(await host.port(), '127.0.0.1')
  let received = ''
  const healthy = new Promise<void>((resolve) => {
    socket.setEncoding('latin1').on('data', (text: string) => {
      received += text
      if (received.endsWith('ok')) resolve()
    })
  })
  // One write, so the first response proves that the second request was received.
  socket.write(request('/healthz') + request('/'))
  await healthy
  const before = (await host.view()).slots.a?.inc ?? 0
  await host.overlap('b', v2)
  const ended = new Promise((resolve) => socket.once('close', resolve))
  await host.perform({ tag: 'end', slot: 'a', drain: true })
  await ended
  const [, status, incarnation, body] =
    /(503) .*ota-upgraded: (\d+)\r\n.*\r\n\r\n(.*)$/s.exec(received) ?? []
  t.alike([status, Number(incarnation)], ['503', before], received)
  t.alike(JSON.parse(body ?? '{}'), { code: 'UPGRADED', incarnation: before })
  t.ok(((await host.view()).slots.b?.inc ?? 0) > before, 'the incarnation increases')
})

test('the launcher rolls back without a daemon, with a new incarnation', async (t) => {
  const host = await served(t)
  const port = await host.port()
  await host.overlap('b', v2)
  await host.perform({ tag: 'arm', on: 'b', to: 'a' })
  const before = (await host.view()).slots
  const killed = before.b?.pid ?? 0
  await host.disconnect()
  process.kill(killed, 'SIGKILL')
  for (;;) if ((await httpGet(port).catch(String)) === 'one') break
  await host.connect()
  const { slots, armed } = await host.view()
  t.is(slots.a?.pid, before.a?.pid, 'the process that was warm')
  t.is(slots.a?.word?.state, 'primary')
  t.ok((slots.a?.inc ?? 0) > (before.b?.inc ?? 0), 'the incarnation increases')
  t.is(Number(readFileSync(join(host.home.path, 'inc'), 'utf8')), slots.a?.inc)
  t.is(armed, null)
})

test('a new daemon sees the status that the app reported earlier', async (t) => {
  const host = await served(t)
  const pid = await host.pid('a')
  await host.disconnect()
  await host.connect()
  const { word } = (await host.view()).slots.a ?? {}
  t.ok(word?.ready)
  t.is(word?.state, 'primary')
  await host.waitFor('healthy', 'a')
  await host.perform({ tag: 'release', slot: 'a' })
  await host.waitFor('released', 'a')
  await host.perform({ tag: 'resume', slot: 'a' })
  await host.waitFor('primary', 'a')
  t.is(await httpGet(await host.port()), 'one')
  t.is(await host.pid('a'), pid)
})

test('an app with no spare sockets left exits on resume', async (t) => {
  const listen = [{ name: 'http', default: '127.0.0.1:0', spares: 1 }]
  const host = await served(t, { listen })
  for (const round of [0, 1]) {
    await host.perform({ tag: 'release', slot: 'a' })
    await host.waitFor('released', 'a')
    await host.perform({ tag: 'resume', slot: 'a' })
    if (round === 0) await host.waitFor('primary', 'a')
    else await host.waitFor('exited', 'a')
  }
  t.pass('only a new start can serve again')
})

test('a socket-activated program of level 1 is handed its socket, unchanged', async (t) => {
  const host = await openRig(t)
  for (const [release, name] of [
    [v1, 'one'],
    [v2, 'two']
  ] as const) {
    await host.install(release, 'activated', { start: ['node', 'server.js', name] })
  }
  await host.serve('a', v1)
  const load = startLoad(await host.port(), 5)
  await host.start('b', v2)
  await host.waitFor('healthy', 'b')
  await host.perform({ tag: 'takeover', slot: 'b' })
  await host.waitFor('primary', 'b')
  await load.answered('one')
  await load.answered('two')
  await host.perform({ tag: 'end', slot: 'a', drain: true })
  await host.waitFor('ended', 'a')
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.ok((load.answers.get('one') ?? 0) > 0 && (load.answers.get('two') ?? 0) > 0)
})

test('twenty hand-overs leave no descriptor and no process behind', async (t) => {
  const host = await served(t)
  const launcher = host.launcher.pid ?? 0
  const round = async (to: 'a' | 'b', release: string): Promise<void> => {
    await host.overlap(to, release)
    const from = to === 'a' ? 'b' : 'a'
    await host.perform({ tag: 'end', slot: from, drain: true })
    await host.waitFor('ended', from)
  }
  await round('b', v2)
  const before = countFds(launcher)
  const pids: number[] = []
  for (let count = 0; count < 20; count++) {
    const to = count % 2 === 0 ? 'a' : 'b'
    await round(to, to === 'a' ? v1 : v2)
    pids.push(await host.pid(to))
  }
  // A leak makes these loops time out.
  while (countFds(launcher) > before) await sleep(50)
  while (pids.slice(0, -1).some((pid) => startTime(pid) !== null)) await sleep(50)
  t.is(await httpGet(await host.port()), 'two')
})

test('the app keeps serving through twenty daemon reconnects', async (t) => {
  const host = await served(t)
  const [pid, load] = [await host.pid('a'), startLoad(await host.port(), 5)]
  for (let count = 0; count < 20; count++) {
    await host.disconnect()
    await host.connect()
  }
  await load.stop()
  t.comment(`${load.sent()} requests`)
  t.is(load.lost(), 0)
  t.is(await host.pid('a'), pid)
})

test('the same socket goes from the relay to the app and back', async (t) => {
  const host = await openRig(t)
  await host.install(v1, 'good')
  await host.install(v2, 'steady', { start: ['node', 'server.mjs', 'two'] })
  await host.serve('a', v1)
  const port = await host.port()
  // No keep-alive: the relay does not parse requests and would cut a busy connection.
  const load = startLoad(port, 5, false)
  await host.start('b', v2, 'wait')
  await host.waitFor('healthy', 'b')
  await host.perform({ tag: 'takeover', slot: 'b' })
  await host.waitFor('primary', 'b')
  await host.perform({ tag: 'route', slot: 'b' })
  await host.perform({ tag: 'end', slot: 'a', drain: true })
  await host.waitFor('ended', 'a')
  t.is(await httpGet(port), 'two')
  await host.start('a', v1)
  await host.waitFor('healthy', 'a')
  await host.perform({ tag: 'route', slot: 'a' })
  await host.perform({ tag: 'release', slot: 'b' })
  await host.waitFor('released', 'b')
  await host.perform({ tag: 'end', slot: 'b', drain: true })
  await host.waitFor('ended', 'b')
  t.is(await httpGet(port), 'good')
  await load.stop()
  t.comment(`${load.sent()} requests, ${[...load.answers].join(' ')}`)
  t.is(load.lost(), 0)
  t.is(await host.port(), port)
})

const behind = { app: 'good', change: { start: ['node', 'server.js', '${PORT}', 'two'] } }
const before = { app: 'steady', change: { start: ['node', 'server.mjs', 'two'] } }

for (const { app, change } of [behind, before]) {
  test(`a connection without a request yet is passed on, and kept (to ${app})`, async (t) => {
    await passesOn(t, app, change)
  })
}

/** Hands an idle connection from a version behind the relay to `app`. */
async function passesOn(t: TestContext, app: string, change: OtaOverrides): Promise<void> {
  const host = await openRig(t)
  await host.install(v1, 'good')
  await host.install(v2, app, change)
  await host.serve('a', v1)
  const client = connect({ port: await host.port(), host: '127.0.0.1' })
  t.teardown(() => client.destroy())
  let received = ''
  client.setEncoding('utf8').on('data', (text: string) => (received += text))
  while ((await host.view()).traffic.a.open === 0) await sleep(10)
  await host.serve('b', v2)
  // The route must be in effect when the drain first looks at the connection.
  await host.view()
  await host.perform({ tag: 'end', slot: 'a', drain: true })
  await host.waitFor('ended', 'a')
  for (const count of [1, 2]) {
    client.write('GET / HTTP/1.1\r\nHost: x\r\n\r\n')
    while (received.split('\r\n\r\ntwo').length <= count) await sleep(10)
  }
  t.is(client.destroyed, false)
  t.is((await host.view()).traffic.a.lost, 0)
}

test('connections wait while no version is serving', async (t) => {
  const host = await served(t)
  const port = await host.port()
  await host.perform({ tag: 'release', slot: 'a' })
  await host.waitFor('released', 'a')
  const waiting = [1, 2, 3].map(async () => await httpGet(port))
  const socket = connect(port, '127.0.0.1')
  await new Promise((resolve) => socket.once('connect', resolve))
  await host.perform({ tag: 'resume', slot: 'a' })
  t.alike(await Promise.all(waiting), ['one', 'one', 'one'])
  socket.destroy()
})
