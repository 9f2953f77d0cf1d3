// A daemon that starts has to do before it can act on news, and they come all the same.
import { mkdir } from 'node:fs/promises'
import { createServer as createApp } from 'node:http'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { join } from 'node:path'
import test from 'brittle'
import type { Event } from '../../lib/cutover/events.ts'
import { noLocalApp, makeRunSpec, readOtaJson, writeRunSpec } from '../../lib/host/app/runspec.ts'
import { realClock } from '../../lib/host/clock.ts'
import { realDisk } from '../../lib/host/disk.ts'
import { socketPath } from '../../lib/host/launcher/socket-path.ts'
import { Machine } from '../../lib/host/machine.ts'
import type { LauncherEvent, LauncherView } from '../../lib/host/launcher/config.ts'
import { Home } from '../../lib/host/files/home.ts'
import { onLines, sendLine } from '../../lib/host/launcher/lines.ts'
import { makeTree } from './rig.ts'

const facts = { platform: 'linux', arch: 'x64', node: '20.20.2', daemon: '0.1.0' }
const counts = { connections: 0, open: 0, lost: 0 }

/** What a launcher says that runs one process of `release`. */
function viewOf(release: string, port: number): LauncherView {
  const started = { release, tree: release, gen: '0-1', pid: 1, ports: { http: port } }
  const life = { restart: true, exits: [], live: true, inc: 1, word: null, dropped: 0 }
  const a = { ...started, ...life, status: 'up', level: 0 } as const
  const slots = { a, b: null }
  const traffic = { a: counts, b: counts }
  const rest = { routed: 'a', armed: null, listens: {}, traffic, refused: 0 } as const
  return { pid: 1, daemonStarts: 2, slots, ...rest }
}

test('news that come while a daemon starts are taken in their order', async (t) => {
  const app = createApp((_, response) => response.end('ok')).listen(0, '127.0.0.1')
  t.teardown(() => app.close())
  await new Promise((resolve) => app.once('listening', resolve))
  const { port } = app.address() as AddressInfo
  const path = join(await t.tmp(), 'home')
  await mkdir(path, { mode: 0o700 })
  const home = new Home(realDisk(), path)
  await home.prepare()
  await makeTree(home.tree('r'), 'good')
  const ota = await readOtaJson(realDisk(), home.tree('r'))
  await writeRunSpec(
    realDisk(),
    home.runSpec('r'),
    makeRunSpec({ release: 'r', ota }, noLocalApp, facts)
  )

  let daemon: Socket | null = null
  const tell = (event: LauncherEvent): void => {
    if (daemon !== null) sendLine(daemon, event)
  }
  const launcher = createServer((socket) => {
    daemon = socket
    onLines(socket, ({ id }) => {
      sendLine(socket, { id, ok: true, ...viewOf('r', port) })
      const how = { code: 1, signal: null, restarting: true, oom: null }
      tell({ ev: 1, slot: 'a', what: 'exited', ...how })
    })
  })
  t.teardown(() => launcher.close())
  await new Promise<void>((resolve) => {
    launcher.listen(socketPath(home.run, 'launcher.sock'), resolve)
  })

  const disk = realDisk()
  const remove = disk.remove.bind(disk)
  // The last thing it does before it is open.
  disk.remove = async (name) => {
    await remove(name)
    if (name !== join(path, 'snapshots')) return
    tell({ ev: 2, slot: 'a', what: 'started', pid: 2, ports: { http: port } })
    // Long enough for the news to arrive; if they do not, this test shows less, and passes.
    for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve))
  }
  const machine = new Machine(realClock(), disk, () => undefined, {
    home: path,
    local: () => noLocalApp,
    facts,
    release: () => null,
    onLost: () => undefined
  })
  t.teardown(async () => await machine.close(), { order: -1 })
  await machine.ready()
  const tags: Event['tag'][] = []
  await new Promise<void>((resolve) => {
    machine.onEvent(({ tag }) => {
      tags.push(tag)
      // One that was well before its exit has to be asked anew.
      if (tag === 'healthy' && tags.includes('exited')) resolve()
    })
  })
  t.ok(tags.indexOf('exited') < tags.lastIndexOf('healthy'), tags.join(', '))
})
