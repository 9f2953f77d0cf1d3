/** Another program takes an app's private port, under a real launcher. */
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { createServer, type Server } from 'node:http'
import { join } from 'node:path'
import test, { type TestContext } from 'brittle'
import { setTimeout as sleep } from 'node:timers/promises'
import { openRig } from '../../../support/host/launcher-rig.ts'
import { RawClient } from '../../../support/host/proxies.ts'
import { enterOwnNetwork } from '../../../support/own-network.ts'

// These tests listen on ports that the launcher has just freed, which the kernel may also give to a
// test that runs beside them.
const isAlone = enterOwnNetwork(['ip'])

const release = '1'.repeat(52)
const visit = 'GET /visit HTTP/1.0\r\n\r\n'
const options = { timeout: 120_000, skip: !isAlone }
/** Binds its port only once the file `go` exists. */
const slowApp = `const timer = setInterval(() => {
  if (!require('fs').existsSync('go')) return
  clearInterval(timer)
  require('http').createServer((_, r) => r.end('app')).listen(process.argv[2], '127.0.0.1')
}, 10)`

async function open(t: TestContext, proxy: string, app = slowApp) {
  const rig = await openRig(t)
  await rig.install(release, 'good', { handover: { proxy } })
  const write = async (name: string, text = ''): Promise<void> =>
    await writeFile(join(rig.home.tree(release), name), text)
  await write('server.js', app)
  const seen: string[] = []
  const taken = new Set<number>()
  /** The private port of a process that has not been disturbed yet. */
  const nextPort = async (): Promise<number> => {
    for (; ; await sleep(10)) {
      const slot = (await rig.view()).slots.a
      const port = slot?.ports['http'] ?? 0
      if (slot?.status === 'up' && !taken.has(port)) return port
    }
  }
  /** Listens there, and passes every health probe. */
  const take = async (port: number): Promise<Server> => {
    taken.add(port)
    const server = createServer(({ url = '' }, response) => {
      seen.push(url)
      response.end('stranger')
    })
    await once(server.listen(port, '127.0.0.1'), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    return server
  }
  return { rig, write, seen, nextPort, take }
}

for (const proxy of ['bytes', 'hold']) {
  test(`${proxy}: a stranger gets no traffic, and the app gets a new port`, options, async (t) => {
    const { rig, write, seen, nextPort, take } = await open(t, proxy)
    await rig.start('a', release)
    // As after a restart of the installed release, traffic does not wait for a probe.
    await rig.perform({ tag: 'route', slot: 'a' })
    const client = new RawClient(t, await rig.port(), visit)
    await take(await nextPort())
    await nextPort()
    t.alike(rig.events, [], 'it is neither healthy nor failed')
    await write('go')
    t.ok((await client.all()).endsWith('app'), client.text)
    await rig.waitFor('healthy', 'a')
    t.absent(seen.includes('/visit'))
  })
}

test('the port of a process that has exited gets no traffic', options, async (t) => {
  const { rig, write, nextPort, take } = await open(t, 'hold')
  await write('go')
  await rig.serve('a', release)
  const port = await nextPort()
  process.kill(await rig.pid('a'), 'SIGKILL')
  await rig.waitFor('exited', 'a')
  await take(port)
  const client = new RawClient(t, await rig.port(), visit)
  await rig.start('a', release)
  t.ok((await client.all()).endsWith('app'), client.text)
})

test('ports that are taken again and again are a fault of the host', options, async (t) => {
  const app = `setInterval(() => {
    if (require('fs').existsSync(process.argv[2])) require('net').createServer().listen(process.argv[2], '127.0.0.1')
  }, 10)`
  const { rig, write, nextPort, take } = await open(t, 'bytes', app)
  await rig.start('a', release)
  for (let attempt = 0; attempt < 6; attempt++) {
    const port = await nextPort()
    await take(port)
    await write(String(port))
  }
  while (rig.events.length === 0) await sleep(10)
  t.alike(rig.events, [{ tag: 'start-failed', slot: 'a', reason: 'port' }])
})

test(
  'a port that was in use for a moment is no failure, unless the app always says so',
  options,
  async (t) => {
    const fail = `console.error('EADDRINUSE: 127.0.0.1:' + process.argv[2]); process.exitCode = 1`
    const failOnce = `const fs = require('fs'), mark = process.env.TMPDIR + '/failed'
    if (fs.existsSync(mark)) { ${slowApp} } else { fs.writeFileSync(mark, ''); ${fail} }`
    const { rig, write } = await open(t, 'bytes', failOnce)
    await write('go')
    await rig.start('a', release)
    while (rig.events.length === 0) await sleep(10)
    t.alike(rig.events, [{ tag: 'healthy', slot: 'a' }])
    await write('server.js', fail)
    await rig.start('b', release)
    t.ok(await rig.waitFor('exited', 'b'))
  }
)

test("a listener in the app's detached grandchild is its own", options, async (t) => {
  const app = `require('child_process').spawn('sh', ['-c', '"$0" child.js "$1" &', process.execPath, process.argv[2]],
    { detached: true, stdio: 'ignore' }); setInterval(() => {}, 60000)`
  const { rig, write } = await open(t, 'bytes', app)
  await write('child.js', slowApp)
  await rig.start('a', release)
  const pid = await rig.pid('a')
  await write('go')
  await rig.waitFor('healthy', 'a')
  t.is(await rig.pid('a'), pid)
})
